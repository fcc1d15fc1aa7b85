//go:build soak

package vm_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/update/lab"
)

// TestUpdatePowerCuts cuts the power 20 times in the course of two updates. For each: eight
// times on the way to a staged slot, once in the reboot, and once as the new version is blessed.
func TestUpdatePowerCuts(t *testing.T) {
	l := lab.New(t, "../../..")
	n := l.Start(l.Disk("1"))
	n.Blessed("1")
	n.AddData()
	random := rand.New(rand.NewPCG(need.Seed(t), 1))
	cut := func() {
		n.PowerCut()
		if err := n.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for round := range 2 {
		old, version := fmt.Sprint(round+1), fmt.Sprint(round+2)
		l.Add(version, []string{old, ""}[round], nil) // a delta, then a full payload
		n.Run("updatectl lock")                       // so that it cannot finish before its cuts
		l.Promote(version)
		n.Run("updatectl check")
		for i := range 8 {
			if i%2 == 1 { // in the next boot, as the file systems and the boot counter are written
				if err := n.AfterWrites(t.Context(), 1+random.IntN(20), `Started .*updated\.service`); err != nil {
					t.Fatal(err)
				}
				cut()
				continue
			}
			if i > 0 {
				n.Expect(`Started .*updated\.service`)
			}
			writes, err := n.Writes()
			if err == nil {
				err = n.AfterWrites(t.Context(), writes+1+random.IntN(60), `Finished .*corebox-bless\.service`)
			}
			if err != nil {
				t.Fatal(err)
			}
			cut()
		}
		n.Blessed(old)
		t.Log(n.Run("updatectl status"))
		n.Run("updatectl unlock")
		n.Expect(`Stopp(ing|ed) .*corebox-shutdown`)
		cut()
		n.Expect(`Starting .*corebox-bless\.service`)
		cut()
		n.Blessed(version)
		n.CheckData()
	}
	t.Log(n.Await("updatectl history", `3 +completed`))
}
