package bootdisk_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/bootdisk"
)

// A depth says how many states a replay checks.
type depth struct {
	prefixes           bool
	samples, fsckEvery int
}

// quick suits the replays that repeat the long writes of TestDegradedPowerAtAnyWrite.
func quick() depth { return depth{samples: 1, fsckEvery: 100} }

// survivors returns distinct sets of writes that a power cut may leave of those between two flushes.
// Of up to 6 writes these are all subsets; of more, some random subsets and perhaps every prefix.
func survivors(writes []write, random *rand.Rand, d depth) [][]write {
	subset := func(keep func(i int) bool) (kept []write) {
		for i, w := range writes {
			if keep(i) {
				kept = append(kept, w)
			}
		}
		return kept
	}
	var all [][]write
	if len(writes) <= 6 {
		for mask := 1; mask < 1<<len(writes); mask++ {
			all = append(all, subset(func(i int) bool { return mask>>i&1 == 1 }))
		}
		return all
	}
	for i := range writes {
		if d.prefixes || i == len(writes)-1 {
			all = append(all, writes[:i+1])
		}
	}
	for range d.samples {
		share := random.Float64()
		kept := subset(func(int) bool { return random.Float64() < share })
		if len(kept) > 0 && !slices.ContainsFunc(all, func(seen []write) bool { return reflect.DeepEqual(seen, kept) }) {
			all = append(all, kept)
		}
	}
	return all
}

// effective drops the writes that change nothing, which would only repeat states.
func effective(t *testing.T, m *memory, writes []write) []write {
	m = m.clone()
	return slices.DeleteFunc(slices.Clone(writes), func(w write) bool {
		old := make([]byte, len(w.data))
		_, err := m.ReadAt(old, w.at)
		require.NoError(t, err)
		m.apply(w)
		return bytes.Equal(old, w.data)
	})
}

// TestDegradedPowerAtAnyWrite replays the sector writes of two updates, a new bootloader, a rollback and
// a rejection: partitions, GPT and ESP.
func TestDegradedPowerAtAnyWrite(t *testing.T) {
	if states := replay(newNode(t, newReleases(t), 512, "1"), life, depth{true, 24, 50}); states < 1000 {
		t.Errorf("only %d states were checked", states)
	}
}

const life = `boot 1; bless; begin 2; stage 2; activate; boot 2; bless; loader 2;
	activate; deactivate; activate; boot 1; bless;
	begin 3; tear-gpt; stage 3; activate; boot 3; reject; boot 1; activate; boot 3 3 3 1; bless`

func replay(n *node, script string, d depth) (states int) {
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // the heap is tiny, and each step reads the FAT anew
	t, random := n.t, rand.New(rand.NewPCG(1, 2))
	var where string
	defer func() { t.Logf("%d states; the last was %s", states, where) }()
	for i, step := range strings.Split(script, ";") {
		step = strings.TrimSpace(step)
		durable, before, argumentsBefore := n.memory.clone(), n.state(), n.arguments()
		n = n.with(n.memory.clone()).run(step)
		if len(n.memory.pending) > 0 {
			t.Fatalf("%s returned before its writes were flushed", step)
		}
		if strings.HasPrefix(step, "boot") { // the firmware's writes are in TestSystemdBoot and TestGRUB
			continue
		}
		after, argumentsAfter := n.state(), n.arguments()
		for flush, writes := range n.memory.flushed {
			for _, kept := range survivors(effective(t, durable, writes), random, d) {
				where = fmt.Sprintf("in step %d (%s), with %d writes after flush %d", i+1, step, len(kept), flush)
				cut := n.with(durable.clone().apply(kept...))
				s := cut.state()
				if s != before && s != after {
					t.Fatalf("the state %+v is neither %+v nor %+v", s, before, after)
				}
				a := cut.arguments()
				if !reflect.DeepEqual(a, argumentsBefore) && !reflect.DeepEqual(a, argumentsAfter) {
					t.Fatalf("the arguments %+v are neither %+v nor %+v", a, argumentsBefore, argumentsAfter)
				}
				cut.run("boot " + s.Next).checkFiles()
				cut.checkArguments(a)
				cut.with(cut.memory.clone()).checkFallback()
				cut.complete(max("2", after.Running.Version, after.Other.Version))
				if states++; states%d.fsckEvery == 0 {
					cut.fsck()
				}
			}
			durable.apply(writes...)
		}
	}
	return states
}

// checkFiles compares what a boot does not verify: the UKI and the bootloader.
func (n *node) checkFiles() {
	n.t.Helper()
	_, r, err := n.disk().Source()
	require.NoError(n.t, err)
	uki, err := io.ReadAll(r)
	require.NoError(n.t, err)
	if !bytes.Equal(uki, n.releases[n.running].UKI) {
		n.t.Fatalf("the UKI of version %s is damaged", n.running)
	}
	loader, err := n.files().ReadFile("EFI/BOOT/BOOTX64.EFI", 1<<20)
	require.NoError(n.t, err)
	if !bytes.Equal(loader, n.releases["1"].Loader) && !bytes.Equal(loader, n.releases["2"].Loader) {
		n.t.Fatal("the bootloader is damaged")
	}
}

// checkFallback lets a trial fail, and every boot after it.
func (n *node) checkFallback() {
	n.t.Helper()
	if s := n.state(); s.Running.Status == bootdisk.Trial {
		n.simulate()
		n.simulate()
		n.run("boot" + strings.Repeat(" "+s.Other.Version, 4)).checkFiles()
	}
}

// complete finishes an update to a version, as the updater would after a reboot.
func (n *node) complete(version string) {
	n.t.Helper()
	if n.run("bless"); n.running != version {
		if n.state().Other.Version != version {
			n.run("stage " + version)
		}
		n.run("activate; boot " + version + "; bless")
	}
	n.run("loader 2; state good good " + version).checkFiles()
}
