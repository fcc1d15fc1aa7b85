package gate

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/pkg/update/internal/lock"
)

// A stage is how far version 2 has come on a disk that was installed with version 1.
type stage int

const (
	absent stage = iota
	activated
	booted
	blessed
)

func (h *host) withDisk(s stage) Node {
	release := func(version string) disktest.Release {
		dir := h.t.TempDir()
		must(h.t, disktest.MakeSlot(dir, version))
		r, err := disktest.ReadSlot(dir)
		must(h.t, err)
		return r
	}
	image := filepath.Join(h.root, "disk")
	must(h.t, release("1").WriteImage(image))
	running := "1"
	n := h.node()
	n.Disk = func() (*bootdisk.Disk, error) { return bootdisk.OpenImage(image, running) }
	use := func(do func(*bootdisk.Disk) error) {
		disk, err := n.Disk()
		must(h.t, err)
		must(h.t, do(disk))
		must(h.t, disk.Close())
	}
	if s >= activated {
		use(release("2").Stage)
		use((*bootdisk.Disk).Activate)
	}
	if s >= booted {
		var err error
		running, err = disktest.Boot(image)
		must(h.t, err)
	}
	if s == blessed {
		use((*bootdisk.Disk).Bless)
	}
	return n
}

func TestOnlyANewVersionIsGivenUp(t *testing.T) {
	for s, want := range map[stage]struct {
		reboot bool
		next   string
	}{absent: {false, "1"}, activated: {false, "2"}, booted: {true, "1"}, blessed: {false, "2"}} {
		for _, hangs := range []bool{false, true} {
			h := newHost(t)
			n := h.withDisk(s)
			var reboot bool
			if hangs {
				reboot = n.watch(t.Context(), time.Minute) != nil
			} else {
				var err error
				reboot, err = n.Fail()
				must(t, err)
			}
			state, err := n.diskState()
			must(t, err)
			if reboot != want.reboot || state.Next != want.next {
				t.Errorf("stage %d, hangs %v: reboot %v into %s, want %+v", s, hangs, reboot, state.Next, want)
			}
		}
	}
}

func TestWatchdogEndsWithTheTrial(t *testing.T) {
	h := newHost(t)
	h.clock = justBooted
	h.at(time.Minute, func() { h.write(blessedFile, "") })
	must(t, h.withDisk(booted).watch(t.Context(), 0))
}

func TestWatchdogOutlastsTheGate(t *testing.T) {
	h := newHost(t)
	b := h.capture()
	b.BootTime, b.StartPeriod = 24*time.Hour, 24*time.Hour
	h.reboot(b)
	n := h.withDisk(booted)
	h.clock = time.Second
	allowed := n.watchdogTimeout()
	h.clock, h.storeErr = justBooted, lock.ErrOutage
	wantOutcome(t, h, "postponed: kvd: no quorum")
	if h.clock > allowed {
		t.Errorf("the gate took %v, and the watchdog allows %v", h.clock, allowed)
	}

	_, err := n.Fail()
	must(t, err)
	b, err = Load(n.path(Dir), "2")
	must(t, err)
	if !b.Outage || b.Verdict != "kvd: no quorum" {
		t.Errorf("the previous version finds %+v", b)
	}
}

func TestShutdownRecordsTheBaselineAgain(t *testing.T) {
	for _, test := range []struct{ final, drained, counts bool }{{counts: false}, {final: true, counts: true}, {drained: true, counts: true}} {
		h := newHost(t)
		h.enable("web.service", "")
		n := h.withDisk(activated)
		b := h.capture()
		b.Final, b.Drained = test.final, test.drained
		must(t, b.Save(n.path(Dir), "2"))
		h.set("web.service", stopped)
		must(t, n.end(t.Context()))
		b, err := Load(n.path(Dir), "2")
		must(t, err)
		if !b.Final || b.Works["unit web.service"] != test.counts {
			t.Errorf("%+v: %+v", test, b)
		}
	}
}
