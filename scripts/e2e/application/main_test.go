// Package application tests workloads on clusters whose nodes run the image's systemd.
package application

import (
	"fmt"
	"regexp"
	"slices"
	"testing"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

func TestMain(m *testing.M) { lab.Main(m) }

// floating is the address that moves with a lock.
const floating = lab.Subnet + "100"

// awaitHolder waits until one node other than the given ones runs the units of a lock, and returns it.
func awaitHolder(l *lab.Lab, lock string, not ...*lab.Node) (holder *lab.Node) {
	l.T.Helper()
	others := slices.DeleteFunc(slices.Clone(l.Nodes), func(n *lab.Node) bool { return slices.Contains(not, n) })
	l.Await("another node holds the lock "+lock, func() error {
		output, err := others[0].Try("nodectl locks")
		for _, n := range others {
			if regexp.MustCompile(`(?m)^` + lock + ` +` + n.Name + ` +active`).MatchString(output) {
				holder = n
				return nil
			}
		}
		return fmt.Errorf("%s (%v)", output, err)
	})
	return holder
}
