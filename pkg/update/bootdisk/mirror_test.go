package bootdisk_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/bootdisk"
)

// A pair is a mirror. Its node runs from the first disk.
type pair struct {
	*node
	second  *memory // nil while it is missing
	problem error
}

func newPair(first *node) *pair {
	p := &pair{second: first.memory.clone()}
	p.on(first).run("boot 1; bless")
	return p
}

func (p *pair) on(first *node) *pair {
	p.node = first
	first.prepare = func(d *bootdisk.Disk) {
		if p.second == nil {
			d.SetPeer(nil, nil)
			return
		}
		d.SetPeer(p.second, func(err error) { p.problem = err })
	}
	return p
}

// startFrom boots one of two disks as init does, until that asks for no reboot.
func (p *pair) startFrom(first, second *memory) *pair {
	p.t.Helper()
	started := (&pair{second: second}).on(p.with(first))
	for range 3 {
		got := started.simulate()
		started.running, started.commandLine = got.Version, got.CommandLine
		started.checkFiles()
		reboot, err := started.disk().CatchUp()
		require.NoError(p.t, err)
		if !reboot {
			return started
		}
	}
	p.t.Fatal("the node reboots for ever")
	return nil
}

// future lists what a disk would boot by itself if no boot were blessed.
func (p *pair) future(disk *memory) (boots []string) {
	alone := p.with(disk.clone())
	for range 5 {
		started := alone.simulate()
		boots = append(boots, started.Version+" "+started.CommandLine)
	}
	return boots
}

func (p *pair) checkEqual(when string) {
	p.t.Helper()
	first, second := p.future(p.memory), p.future(p.second)
	if p.problem != nil || !reflect.DeepEqual(first, second) {
		p.t.Fatalf("%s: %v; the disks boot\n%q and\n%q", when, p.problem, first, second)
	}
}

const mirroredLife = `stage 2; activate; boot 2; bless; loader 2; propose a=1; boot 2; keep;
	activate; deactivate; stage 3; activate; boot 3; reject; boot 2; bless`

// TestMirrorPowerAtAnyWrite cuts the power while the second disk repeats a change. The first has
// finished it by then; TestDegradedPowerAtAnyWrite has the cuts before.
func TestMirrorPowerAtAnyWrite(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	all, random := newReleases(t), rand.New(rand.NewPCG(1, 2))
	for _, first := range []*node{newNode(t, all, 4096, "1"), newBIOSNode(t, all, "1")} {
		p, states := newPair(first), 0
		for step := range strings.SplitSeq(mirroredLife, ";") {
			durable := p.second.clone()
			p.second = durable.clone()
			p.run(step)
			if strings.Contains(step, "boot") {
				continue
			}
			p.checkEqual(step)
			for _, writes := range p.second.flushed {
				for _, kept := range survivors(effective(t, durable, writes), random, quick()) {
					if states++; states%3 == 0 {
						p.checkCut(durable.clone().apply(kept...), fmt.Sprintf("%s, state %d", step, states))
					}
				}
				durable.apply(writes...)
			}
		}
		if states < 100 {
			t.Errorf("only %d states were made", states)
		}
	}
}

// checkCut starts from a second disk that a power cut has left behind.
func (p *pair) checkCut(cut *memory, where string) {
	p.t.Helper()
	p.startFrom(cut.clone(), nil)
	want := p.with(p.memory.clone()).simulate().Version
	started := p.startFrom(cut, p.memory.clone())
	if started.running != want {
		p.t.Fatalf("%s: the second disk boots %s, and the first %s", where, started.running, want)
	}
	started.run("bless")
	started.checkEqual(where)
}

// TestStaleDiskCatchesUp boots a disk that has missed the end of a life, with power cuts in its copy.
func TestStaleDiskCatchesUp(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	all, random := newReleases(t), rand.New(rand.NewPCG(3, 4))
	for _, missed := range []string{
		"bless",
		"stage 2; activate",
		updated,
		updated + "propose a=1; boot 2; keep; bless",
		updated + "stage 3; activate; boot 3; bless",
		updated + "stage 3; activate; boot 3; bless; begin 1",
		onTrial + "reject; boot 1; bless",
	} {
		for _, first := range []*node{newNode(t, all, 512, "1"), newBIOSNode(t, all, "1")} {
			p := newPair(first)
			stale := p.second.clone()
			p.second = nil
			p.run(missed)
			want := p.with(p.memory.clone()).simulate()

			current := p.memory.clone()
			started := p.startFrom(stale.clone(), current)
			if started.commandLine != want.CommandLine || len(current.writes()) > 0 {
				t.Fatalf("after %q it runs %q, want %q; %d writes to the newer disk", missed, started.commandLine, want.CommandLine, len(current.writes()))
			}
			for _, writes := range started.memory.flushed {
				for _, kept := range survivors(effective(t, stale, writes), random, quick()) {
					if random.IntN(12) == 0 {
						p.checkCut(stale.clone().apply(kept...), missed)
					}
				}
				stale.apply(writes...)
			}
			started.run("bless").fsck()
			started.checkEqual(missed)
		}
	}
}

func TestOlderSlotsNeverReplaceNewerOnes(t *testing.T) {
	p := newPair(newNode(t, newReleases(t), 512, "1"))
	stale := p.second.clone()
	p.run(updated)
	current := p.memory.clone()
	behind := (&pair{second: current}).on(p.with(stale))
	behind.run("boot 1" + strings.Repeat("; bless", 10)) // without CatchUp, as in a rescue boot
	if len(current.writes()) > 0 || behind.problem == nil {
		t.Errorf("%d writes to the newer disk, and the problem is %v", len(current.writes()), behind.problem)
	}
}

func TestFailingSecondDiskStopsNoUpdate(t *testing.T) {
	p := newPair(newNode(t, newReleases(t), 512, "1"))
	p.second.corrupt = func(data []byte) { data[0]++ }
	p.run(updated + "state good good 2")
	if p.problem == nil {
		t.Error("no problem is reported")
	}
}

func TestMirrorCopiesAndRemovesOtherFiles(t *testing.T) {
	p := newPair(newNode(t, newReleases(t), 512, "1"))
	second := p.with(p.second)
	second.run("write loader/keys/auto/db.auth withdrawn; write loader/random-seed own; write EFI/vendor/tool own")
	second.run("write EFI/BOOT/shim own")
	p.run("write loader/loader.conf timeout 5; write loader/random-seed other; write EFI/extra/a copied; bless")
	for name, want := range map[string]string{
		"loader/loader.conf": "timeout 5", "loader/random-seed": "own", "loader/keys/auto/db.auth": "",
		"EFI/vendor/tool": "own", "EFI/BOOT/shim": "own", "EFI/extra/a": "copied",
	} {
		got, err := second.files().ReadFile(name, 100)
		if string(got) != want || errors.Is(err, os.ErrNotExist) != (want == "") {
			t.Errorf("%s is %q, %v", name, got, err)
		}
	}
	second.fsck()
}

func TestDamagedSlotIsNotCopied(t *testing.T) {
	all := newReleases(t)
	uki := all["2"].UKI
	for part, sector := range map[string][]byte{"root": all["2"].Root[:512], "kernel": uki[len(uki)-512:]} {
		p := newPair(newNode(t, all, 512, "1"))
		stale := p.second
		p.second = nil
		p.run(updated)
		for _, w := range p.memory.writes() {
			if bytes.HasPrefix(w.data, sector) {
				p.memory.apply(write{w.at, []byte("rot")})
			}
		}
		behind := (&pair{second: p.memory}).on(p.with(stale))
		behind.run("boot 1")
		if reboot, err := behind.disk().CatchUp(); reboot || err == nil {
			t.Errorf("a damaged %s: got %t, %v", part, reboot, err)
		}
		for _, boot := range p.future(stale) {
			if !strings.HasPrefix(boot, "1 ") {
				t.Errorf("after the copy of a damaged %s, the other disk boots %s", part, boot)
			}
		}
	}
}

func TestNewerDiskTakesNothingFromAStaleOne(t *testing.T) {
	p := newPair(newNode(t, newReleases(t), 512, "1"))
	stale := p.second.clone()
	p.run(updated)
	if started := p.startFrom(p.memory.clone(), stale); started.running != "2" || started.state().Running.Status != bootdisk.Good {
		t.Errorf("it runs %s: %+v", started.running, started.state())
	}
}
