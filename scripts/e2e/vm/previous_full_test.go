//go:build full

package vm_test

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/scripts/update/lab"
)

// TestThePreviousReleaseUpdatesItself has a node of that release, with a cluster, a changed /etc and a container,
// take this version from its repository by a delta, and then roll back.
func TestThePreviousReleaseUpdatesItself(t *testing.T) {
	t.Parallel()
	const earlier, later = version.Previous, "1.0"
	l := lab.New(t, "../../..")
	n := l.Start(l.ReleasedDisk(earlier))
	t.Log(l.Add(later, earlier, nil))
	n.Blessed(earlier)
	n.Run("nodectl init --subnet 10.0.2.0/24 --name first; nodectl label first role=web; echo mine >/etc/note")
	n.AddData()
	intact := func() {
		t.Helper()
		n.CheckData()
		n.Await("nodectl nodes", `first .* healthy +voter .*role=web`)
		n.Want("cat /etc/note; systemctl --failed --no-legend --plain", "^mine$")
	}
	intact()

	l.Promote(later)
	n.Blessed(later)
	n.Await("updatectl history", `(?s)from a delta.*1\.0 +completed`)
	intact()
	n.Run("kvctl put /later written-later; box create --name later app true")

	n.Reboot("updatectl rollback")
	n.Blessed(earlier)
	intact()
	n.Want("kvctl get /later; box ps -a", "(?s)written-later.*later")
	n.Await("updatectl status", `1\.0 was rejected`)
}
