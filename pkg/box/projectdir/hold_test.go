package projectdir

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestAHoldBeginsAndEndsOnTheDisk(t *testing.T) {
	set := func(before string, h project.Hold) func(string) func() error {
		return func(dir string) func() error {
			l := Local{Root: dir, Group: "shop"}
			fsynctest.Write(t, l.Path(), before)
			return func() error { return l.SetHold(h) }
		}
	}
	fsynctest.Check(t, set("held.json=old", project.Hold{Services: []string{"db"}}),
		fsynctest.Step{Call: "fsync */shop/.held.json.*", Files: "*/.held.json.* */held.json=old", Failed: "*/held.json=old"},
		fsynctest.Step{Call: "fsync */shop", Files: "*/held.json"},
	)
	fsynctest.Check(t, set("held.json=old", project.Hold{}), fsynctest.Step{Call: "fsync */shop", Files: "none"})
}
