//go:build full

package catalog

import (
	"fmt"
	"testing"

	"github.com/corebox-os/corebox/pkg/control/rollout"
)

func TestANodeCanBeInTheMostGroups(t *testing.T) {
	f := newFleet(t, 1)
	c := f.open() // it remembers the configs that it has planned
	for i := range rollout.MaxGroups {
		f.must(c.Refresh(t.Context()))
		status, err := f.roll(c, c.Draft(fmt.Sprint("g", i), file(fmt.Sprint("/etc/g", i), "1")))
		f.must(err)
		if status.Summary() != "revision 1 is on 1 of 1 nodes" {
			t.Fatalf("group %d: %s", i, status.Summary())
		}
	}
	_, err := f.set("extra", "", file("/etc/extra", "1"))
	f.refused(err, "a cluster may have 256 groups")
	f.expect("g0", "", file("/etc/g0", "2"), "revision 2 is on 1 of 1 nodes")
}
