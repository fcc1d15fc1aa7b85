package gate

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/layout"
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

func (h *host) release(version string) disktest.Release {
	dir := h.t.TempDir()
	require.NoError(h.t, disktest.MakeSlot(dir, version))
	r, err := disktest.ReadSlot(dir)
	require.NoError(h.t, err)
	return r
}

func (h *host) withDisk(s stage) Node {
	image := filepath.Join(h.root, "disk")
	require.NoError(h.t, h.release("1").WriteImage(image))
	running := "1"
	n := h.node()
	n.Disk = func() (*bootdisk.Disk, error) { return bootdisk.OpenImage(image, running) }
	use := func(do func(*bootdisk.Disk) error) {
		disk, err := n.Disk()
		require.NoError(h.t, err)
		require.NoError(h.t, do(disk))
		require.NoError(h.t, disk.Close())
	}
	if s >= activated {
		use(h.release("2").Stage)
		use((*bootdisk.Disk).Activate)
	}
	if s >= booted {
		var err error
		running, err = disktest.Boot(image)
		require.NoError(h.t, err)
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
				require.NoError(t, err)
			}
			state, err := n.diskState()
			require.NoError(t, err)
			if reboot != want.reboot || state.Next != want.next {
				t.Errorf("stage %d, hangs %v: reboot %v into %s, want %+v", s, hangs, reboot, state.Next, want)
			}
		}
	}
}

// A partition is the part of a disk image from an offset on.
type partition struct {
	*os.File
	start int64
}

func (p partition) ReadAt(b []byte, at int64) (int, error)  { return p.File.ReadAt(b, p.start+at) }
func (p partition) WriteAt(b []byte, at int64) (int, error) { return p.File.WriteAt(b, p.start+at) }

// rot changes a bit of a UKI on the ESP.
func (h *host) rot(name string) {
	f, err := os.OpenFile(filepath.Join(h.root, "disk"), os.O_RDWR, 0)
	require.NoError(h.t, err)
	files, err := fat.Open(partition{f, gpt.Align}, layout.ESPSize)
	require.NoError(h.t, err)
	uki, err := files.ReadFile(esp.Folder+"/"+name, layout.ESPSize)
	require.NoError(h.t, err)
	uki[len(uki)/2] ^= 1
	require.NoError(h.t, files.WriteFile(esp.Folder+"/"+name, uki))
	require.NoError(h.t, f.Close())
}

func TestOnlyAnIntactKernelIsAFallback(t *testing.T) {
	for damaged, want := range map[bool]struct {
		reboot  bool
		running bootdisk.Status
		next    string
	}{false: {true, bootdisk.Failed, "2"}, true: {false, bootdisk.Good, "3"}} {
		h := newHost(t)
		n := h.withDisk(blessed)
		disk, err := n.Disk()
		require.NoError(t, err)
		require.NoError(t, h.release("3").Stage(disk))
		require.NoError(t, disk.Activate())
		require.NoError(t, disk.Close())
		if damaged {
			h.rot("corebox_2.efi")
		}
		h.bootAgain(&n)
		reboot, err := n.Fail()
		require.NoError(t, err)
		state, err := n.diskState()
		require.NoError(t, err)
		if reboot != want.reboot || state.Running.Status != want.running || state.Next != want.next {
			t.Errorf("damaged %t: reboot %t, %+v", damaged, reboot, state)
		}
	}
}

func TestWatchdogEndsWithTheTrial(t *testing.T) {
	h := newHost(t)
	h.clock = justBooted
	h.at(time.Minute, func() { h.write(blessedFile, "") })
	require.NoError(t, h.withDisk(booted).watch(t.Context(), 0))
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
	require.NoError(t, err)
	b, err = Load(n.path(Dir), "2")
	require.NoError(t, err)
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
		require.NoError(t, b.Save(n.path(Dir), "2"))
		h.set("web.service", stopped)
		require.NoError(t, n.end(t.Context()))
		b, err := Load(n.path(Dir), "2")
		require.NoError(t, err)
		if !b.Final || b.Works["unit web.service"] != test.counts {
			t.Errorf("%+v: %+v", test, b)
		}
	}
}

func TestShutdownRequiresTheRepositoryOnlyIfItStillWorks(t *testing.T) {
	h := newHost(t)
	n := h.withDisk(activated)
	for _, test := range []struct {
		before, now bool
		err         error
		want        bool
	}{{true, true, nil, true}, {false, true, nil, false}, {true, false, nil, false}, {true, true, errors.New("EOF"), false}} {
		require.NoError(t, Baseline{Works: map[string]bool{Repository: test.before}}.Save(n.path(Dir), "2"))
		h.updater.Reachable, h.updaterErr = test.now, test.err
		require.NoError(t, n.end(t.Context()))
		if b, err := Load(n.path(Dir), "2"); err != nil || b.Works[Repository] != test.want {
			t.Errorf("%+v: the baseline has %t, %v", test, b.Works[Repository], err)
		}
	}
}

func TestHungTrialRebootsEvenIfTheDiskFails(t *testing.T) {
	for _, files := range [][]string{nil, {stateLostFile, trialFile}} {
		h := newHost(t)
		for _, file := range files {
			h.write(file, "2")
		}
		n := h.node()
		n.Disk = func() (*bootdisk.Disk, error) { return nil, os.ErrNotExist }
		if n.watch(t.Context(), time.Minute) == nil {
			t.Errorf("no reboot with the files %q", files)
		}
	}
}

func TestShutdownIsNoFailureOfTheTrial(t *testing.T) {
	h := newHost(t)
	n := h.withDisk(booted)
	n.sleep = func(_ context.Context, d time.Duration) error {
		h.clock += d
		return context.Canceled
	}
	require.NoError(t, n.watch(t.Context(), time.Minute))
}

func TestTrialWithoutState(t *testing.T) {
	const why = "STATE is locked"
	for _, hangs := range []bool{false, true} {
		h := newHost(t)
		n := h.withDisk(booted)
		h.write(stateLostFile, why+"\n")
		h.write("/usr/lib/corebox/health.d/10-state", "false")
		h.clock = time.Minute
		if hangs && n.watch(t.Context(), 0) == nil {
			t.Error("the watchdog does not reboot")
		}
		if !hangs {
			wantOutcome(t, h, "rejected: check 10-state: exit status 1")
			_, err := n.Fail()
			require.NoError(t, err)
		}
		h.bootAgain(&n)
		state, err := n.diskState()
		require.NoError(t, err)
		if h.clock > 6*time.Minute || state.Running.Version != "1" || state.Other.Reason != "it booted without STATE: "+why {
			t.Errorf("hangs %v: after %v, %+v", hangs, h.clock, state)
		}
	}
}

func TestOrdinaryBootWithoutStateStaysUp(t *testing.T) {
	h := newHost(t)
	n := h.withDisk(blessed)
	h.write(stateLostFile, "damaged")
	require.NoError(t, n.watch(t.Context(), 0))
	n.Disk = func() (*bootdisk.Disk, error) { return nil, os.ErrNotExist }
	require.NoError(t, n.watch(t.Context(), 0))
}
