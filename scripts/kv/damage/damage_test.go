//go:build full

package damage

import (
	"fmt"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
	"github.com/corebox-os/corebox/scripts/kv/cluster"
)

func TestMain(m *testing.M) {
	if err := cluster.Enter(); err != nil {
		_, _ = fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

func TestOneMember(t *testing.T) {
	sequence.Run(t, sequence.Size{Seeds: 2, Steps: 80}, start(single, newTally(t)))
}
func TestThreeMembers(t *testing.T) {
	sequence.Run(t, sequence.Size{Seeds: 1, Steps: 60}, start(three, newTally(t)))
}
func TestVoterAndLearner(t *testing.T) {
	sequence.Run(t, sequence.Size{Seeds: 1, Steps: 40}, start(two, newTally(t)))
}
func TestGrownStore(t *testing.T) {
	sequence.Run(t, sequence.Size{Seeds: 1, Steps: 40}, start(four, newTally(t)))
}
func TestMixedReleases(t *testing.T) {
	sequence.Run(t, sequence.Size{Seeds: 1, Steps: 40}, start(mixed, newTally(t)))
}

// TestKnownSequences has one sequence for each fault that a release has had.
func TestKnownSequences(t *testing.T) {
	for name, known := range map[string]struct {
		shape shape
		steps string
	}{
		"a flipped value stops the export":      {single, "defrag 0\ndamage 0 db flip 0.5\nexport 0"},
		"a zeroed page, then a restart":         {single, "defrag 0\nrestart 0 kill db zero 0.5\nheal"},
		"a zeroed page in a defragmentation":    {single, "defrag 0\ndamage 0 db zero 0.5\ndefrag 0"},
		"a list of version 2 ends early":        {single, "defrag 0\ndamage 0 db flip 0.9\nlist 0 v2"},
		"the last write is damaged in the log":  {single, "put 0 7 900\nrestart 0 kill log flip 1"},
		"a snapshot of a damaged database":      {single, "defrag 0\ndamage 0 db flip 0.5\nbackup 0\nverify"},
		"the newest snapshot is truncated":      {single, "put 0 7 900\nbackup 0\nspoil snapshot truncate 1 0.5\nverify"},
		"a kill leaves a gap in the backups":    {single, "crash 0 1"},
		"another program fills the disk":        {single, "full 0 db"},
		"nothing expires on a full target":      {single, "full-target"},
		"a member of three is full and damaged": {three, "full-and-damaged 1 0.5"},
		"a member of three has read errors":     {three, "restart 2 kill db unreadable 0\nheal"},
		"a damaged member of three is replaced": {three, "defrag 1\ndamage 1 db flip 0.5\nlist 1 v3\nheal"},
		"only a learner has the value":          {two, "rot 0 1 7 read"},
		"all are damaged at different keys":     {three, "rot 0 3 7 read\nrot 0 3 50 swap\nrot 0 3 90 restart"},
		"a second database does not fit":        {three, "tight 2 7 db"},
		"it does not fit after a new ID":        {three, "tight 2 7 log"},
		"a read error does not repeat":          {single, "hiccup 0 stay\nhiccup 0 restart"},
		"a healed founder gets a new disk":      {four, "restart 0 kill log truncate 0.1\nreplace 0"},
		"a learner's voter gets a new disk":     {two, "replace 0\nput 1 7 900"},
		"the others run an earlier release":     {mixed, "rot 0 1 7 read\nswitch 1\nrot 0 2 50 read\nswitch 0\nrot 2 1 90 read"},
	} {
		t.Run(name, func(t *testing.T) { sequence.Replay(t, start(known.shape, newTally(t)), known.steps) })
	}
}

// Next hurts one member at a time, except in the step "rot". After a fault it prefers the steps that may meet it.
func (w *world) Next(random *rand.Rand) string {
	pick := func(words ...string) string { return words[random.IntN(len(words))] }
	place := func() string {
		return pick("1", fmt.Sprintf("%.4f", random.Float64()), fmt.Sprintf("%.4f", random.Float64()))
	}
	member, key, size := random.IntN(len(w.members)), random.IntN(keyCount), 500+random.IntN(3)*random.IntN(3000)
	if w.hurt != nil && random.IntN(2) == 0 {
		member = w.hurt.number
	}
	fault := func() string {
		return pick("db", "db", "db", "db", "log", "log", "log", "end", "manifest") + " " + pick("flip", "flip", "zero", "zero", "truncate", "unreadable") + " " + place()
	}
	meets, spoils, checks := 1, 1, 1
	if w.last == "damage" {
		meets = 8
	}
	if w.last == "backup" {
		spoils, checks = 12, 12
	}
	if w.last == "spoil" {
		checks = 24
	}
	when := func(isPossible bool, weight int) int {
		if isPossible {
			return weight
		}
		return 0
	}
	rotting := 1 + random.IntN(w.size)
	choices := []struct {
		weight int
		step   string
	}{
		{12, fmt.Sprint("put ", member, " ", key, " ", size)},
		{4, fmt.Sprint("fill ", member, " ", key, " ", size)},
		{3, fmt.Sprint("delete ", member, " ", key)},
		{3, fmt.Sprint("swap ", member, " ", key)},
		{meets, fmt.Sprint("sweep ", member, " ", pick("delete", "swap"))},
		{2, fmt.Sprint("get ", member, " ", key)},
		{4 * meets, fmt.Sprint("list ", member, " ", pick("v3", "v2"))},
		{2 * meets, fmt.Sprint("export ", member)},
		{meets, fmt.Sprint("watch ", member)},
		{4 * meets, fmt.Sprint(pick("compact", "defrag", "hash"), " ", member)},
		{5 * meets, fmt.Sprint("backup ", member)},
		{2 * checks, "verify"},
		{2, fmt.Sprint("restart ", member, " ", pick("kill", "stop"))},
		{3, fmt.Sprint("crash ", member, " ", key)},
		{4, fmt.Sprint("restart ", member, " ", pick("kill", "kill", "stop"), " ", fault())},
		{7, fmt.Sprint("damage ", member, " ", fault())},
		{3 * spoils, fmt.Sprint("spoil ", pick("snapshot", "snapshot", "log"), " ", pick("flip", "zero", "truncate", "unreadable"), " ", place(), " ", place())},
		{2, fmt.Sprint("full ", member, " ", pick("db", "log"))},
		{when(w.size > 2, 1), fmt.Sprint("full-and-damaged ", member, " ", place())},
		{1, "full-target"},
		{5, "heal"},
		{when(w.size > 1, 8), fmt.Sprint("rot ", member, " ", rotting, " ", key, " ", pick("read", "swap", "restart", "crash"))},
		{when(w.size > 1, 2), fmt.Sprint("tight ", member, " ", key, " db")},
		{when(w.size > 2, 1), fmt.Sprint("tight ", member, " ", key, " log")},
		{3, fmt.Sprint("hiccup ", member, " ", pick("stay", "restart"))},
		{when(w.size > 2, 5), fmt.Sprint("replace ", member*random.IntN(2))}, // mostly the founder
		{when(w.size == 2, 3), "replace 0"},
		{when(w.isMixed, 6*meets), fmt.Sprint("switch ", member)},
	}
	var steps []string
	for _, c := range choices {
		for range c.weight {
			steps = append(steps, c.step)
		}
	}
	return pick(steps...)
}
