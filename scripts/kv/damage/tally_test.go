//go:build full

package damage

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// A tally counts the faults that have taken effect, by "PLACE KIND": bytes have changed, a read has
// failed, or a member has found a disk full.
type tally map[string]int

// newTally returns one that is logged when the test ends.
func newTally(t *testing.T) tally {
	faults := tally{}
	t.Cleanup(func() { t.Log("faults that took effect:", faults) })
	return faults
}

// placeOf names what a file is a part of.
func (w *world) placeOf(path string) string {
	switch {
	case filepath.Dir(filepath.Dir(path)) == w.target:
		return "backups"
	case filepath.Base(filepath.Dir(path)) == "log":
		return "log"
	}
	return filepath.Base(path)
}

// trace is where strace writes the reads of a place.
func (w *world) trace(place string) string { return filepath.Join(w.dir, "trace-"+place) }

func count(path, text string) int {
	data, _ := os.ReadFile(path) // without the file, there are none
	return bytes.Count(data, []byte(text))
}

func (w *world) failedReads(place string) int { return count(w.trace(place), "(INJECTED)") }

// countFaults looks at what strace and the members have written.
func (w *world) countFaults() {
	for _, place := range []string{"db", "db.manifest", "log", "backups"} {
		w.faults[place+" unreadable"] += w.failedReads(place)
	}
	for _, m := range w.members {
		w.faults["db full"] += count(m.log, "the database's disk is full")
		w.faults["db full in a repair"] += count(m.log, "emptying the damaged database")
		w.faults["log full"] += count(m.log, "the WAL's disk is full")
		w.faults["backups full"] += count(m.log, "is nearly full: backups leave")
	}
}

// TestEveryFaultTakesEffect tests the generator: a step that harms nothing would pass every check.
func TestEveryFaultTakesEffect(t *testing.T) {
	steps := map[string]string{"db full": "full 0 db", "log full": "full 0 log", "backups full": "full-target"}
	for _, kind := range []string{"flip", "zero", "truncate", "unreadable"} {
		steps["db "+kind] = fmt.Sprint("defrag 0\ndamage 0 db ", kind, " 0.5")
		steps["log "+kind] = fmt.Sprint("restart 0 kill log ", kind, " 0.3")
		steps["backups "+kind] = fmt.Sprint("spoil snapshot ", kind, " 1 0.5")
	}
	for fault, steps := range steps {
		t.Run(fault, func(t *testing.T) {
			faults := tally{}
			t.Cleanup(func() { require.NotZero(t, faults[fault]) }) // after the world's, which counts
			sequence.Replay(t, start(single, faults), steps)
		})
	}
}
