package replica

import (
	"os"
	"path/filepath"
	"testing"
)

func TestWhoseEntriesOutlastASilence(t *testing.T) {
	for name, test := range map[string]struct {
		gotSnapshot bool
		elections   int
		kept        bool
	}{
		"away":                  {false, 2 * patience, false},
		"busy after a snapshot": {true, 2 * patience, true},
		"gone after a snapshot": {true, patienceCatchingUp + 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 1, 3)
			c.settle()
			leader := c.members[c.members[1].replica.Status().Lead]
			slow := c.members[leader.id%3+1]
			file, err := os.Create(filepath.Join(t.TempDir(), "overflow"))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = file.Close() })
			leader.replica.memory.file = file
			leader.replica.LimitOverflow(1 << 20)
			deliverAll := func() {
				for len(c.network) > 0 {
					c.deliver()
				}
			}
			write := func() {
				c.propose("entry")
				deliverAll()
				leader.store()
				if err := leader.replica.Stored(uint64(len(leader.stored))+1, 0, c.confState()); err != nil {
					t.Fatal(err)
				}
			}
			deliverAll()
			slow.down = true
			write()
			write()
			if leader.replica.Overflow() == 0 {
				t.Fatal("the entries have not left memory")
			}
			if test.gotSnapshot {
				leader.replica.SnapshotSent(slow.id, true)
			}
			for range test.elections * 10 {
				c.tick()
				deliverAll()
			}
			write()
			if kept := leader.replica.Overflow() > 0; kept != test.kept {
				t.Errorf("the entries are kept: %t", kept)
			}
		})
	}
}
