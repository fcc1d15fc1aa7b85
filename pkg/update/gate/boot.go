package gate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/internal/scrub"
	"github.com/corebox-os/corebox/pkg/update/slots"
)

// What the units of one boot tell each other.
const (
	trialFile   = "/run/corebox/trial" // holds the version on trial
	blessedFile = "/run/corebox/blessed"
	verdictFile = "/run/corebox/verdict"
	// stateLostFile is init's, and says why the boot has no STATE.
	stateLostFile = "/run/corebox/state-lost"
)

func (n Node) diskState() (bootdisk.State, error) {
	disk, err := n.Disk()
	if err != nil {
		return bootdisk.State{}, err
	}
	state, err := disk.State()
	return state, errors.Join(err, disk.Close())
}

// onTrial says whether the running version can still be given up for a better one.
func onTrial(s bootdisk.State) bool {
	return s.Running.Status == bootdisk.Trial && s.Other.Status == bootdisk.Good
}

// Begin runs early in every boot. It scrubs a new or suspect root, and re-arms the boot
// counter of a slot that is not on trial: no workload can use up that slot's tries.
func Begin() error {
	state, err := At("/").diskState()
	if errors.Is(err, esp.ErrNoLoader) {
		return nil
	} else if err != nil {
		return err
	}
	if err := At("/").beginArguments(); err != nil {
		return err
	}
	if onTrial(state) {
		if err := os.WriteFile(trialFile, []byte(state.Running.Version), 0o644); err != nil {
			return err
		}
	}
	// A scrub that finds corruption panics the kernel, which helps only if there is a fallback.
	suspect := scrub.Node.Due() && state.Other.Status == bootdisk.Good
	if onTrial(state) || suspect {
		if _, err := scrub.Node.Run(scrub.Root); err != nil {
			return err
		}
	}
	scrub.Node.Boot()
	if !onTrial(state) {
		_, err = slots.Bless()
	}
	return err
}

// Scrub verifies the whole root and returns its size. With a good version in the other slot,
// corruption panics the kernel and ends in a fallback. Without one it is only reported,
// since the node may well run until the next update.
func Scrub() (size int64, err error) {
	disk, err := bootdisk.Open()
	if errors.Is(err, esp.ErrNoLoader) {
		return scrub.Root()
	} else if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, disk.Close()) }()
	state, err := disk.State()
	if err == nil && state.Other.Status == bootdisk.Good {
		return scrub.Node.Run(scrub.Root)
	}
	return disk.Verify()
}

// End runs at an orderly shutdown, before any workload is stopped.
func End(ctx context.Context) error {
	scrub.Node.Clear()
	return At("/").end(ctx)
}

func (n Node) end(ctx context.Context) error {
	state, err := n.diskState()
	if err != nil {
		return err
	}
	if state.Other.Status != bootdisk.Trial {
		return n.endArguments(ctx)
	}
	old, err := Load(n.path(Dir), state.Other.Version)
	if err != nil || old.Final {
		return err
	}
	b, err := n.Capture(ctx)
	if err != nil {
		return err
	}
	if old.Drained {
		b.Restore(old)
	}
	status, err := n.updaterStatus(ctx)
	b.Works[Repository] = old.Works[Repository] && err == nil && status.Reachable
	b.Final = true
	return b.Save(n.path(Dir), state.Other.Version)
}

// Bless keeps the running version.
func Bless() (slots.Slots, error) {
	s, err := slots.Bless()
	if err != nil {
		return s, err
	}
	if err := At("/").keepArguments(); err != nil {
		return s, err
	}
	return s, os.WriteFile(blessedFile, nil, 0o644)
}

// Fail gives up the running version if it is on trial, and says whether a reboot leads to a
// better one. That holds even beside an error, since the boot counter runs out in the end.
func Fail() (reboot bool, err error) { return At("/").Fail() }

// Fail is the function of that name for this Node.
func (n Node) Fail() (reboot bool, err error) {
	var v verdict
	if jsonfile.Read(n.path(verdictFile), &v) != nil { // absent if the gate did not get that far
		v = verdict{Reason: "the health gate did not finish"}
	}
	return n.reject(v)
}

func (n Node) reject(v verdict) (reboot bool, err error) {
	disk, err := n.Disk()
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, disk.Close()) }()
	lost := n.stateLost()
	v.Reason = cmp.Or(lost, v.Reason) // whatever else has failed follows from it
	if n.triesArguments() {
		return true, n.rejectArguments(disk, v)
	}
	state, err := disk.State()
	if err != nil || !onTrial(state) {
		return false, err
	}
	recordErr := v.record(n.path(Dir), state.Running.Version) // the fallback matters more
	err = disk.RejectBecause(lost)                            // without STATE, that record is lost
	if errors.Is(err, bootdisk.ErrNoFallback) {
		return false, disk.Bless() // the old kernel is damaged, and degraded beats unbootable
	}
	return true, errors.Join(recordErr, err)
}

// stateLost returns why this boot has no STATE, or "" if it has.
func (n Node) stateLost() string {
	text, err := os.ReadFile(n.path(stateLostFile))
	if err != nil {
		return ""
	}
	return "it booted without STATE: " + strings.TrimSpace(string(text))
}

// Watchdog returns an error, which makes systemd reboot, if a trial hangs before the gate can
// decide. A timeout of zero leaves the gate ample time.
func Watchdog(ctx context.Context, timeout time.Duration) error {
	return At("/").watch(ctx, timeout)
}

func (n Node) watch(ctx context.Context, timeout time.Duration) error {
	start := n.uptime()
	timeout = cmp.Or(timeout, n.watchdogTimeout())
	for n.uptime()-start < timeout {
		if n.exists(blessedFile) {
			return nil
		}
		if n.sleep(ctx, time.Second) != nil {
			return nil // the node is shutting down
		}
	}
	reason := fmt.Sprintf("the boot did not finish in %v%s", timeout.Round(time.Second), n.stuck(ctx))
	reboot, err := n.reject(verdict{Reason: reason})
	// Without STATE this runs at every boot, and an unreadable disk must not make that a loop.
	surelyTrial := !n.exists(stateLostFile) || n.exists(trialFile)
	stuck := err != nil && surelyTrial
	if reboot || stuck {
		return errors.Join(errors.New(reason), err)
	}
	return nil
}

// watchdogTimeout outlasts the gate's own, which is set later in the boot and so is longer.
func (n Node) watchdogTimeout() time.Duration {
	if n.exists(stateLostFile) {
		return statelessTimeout + time.Minute
	}
	timeout := n.timeout(Baseline{})
	// The disk, which knows the running version, may not be ready this early.
	files, _ := filepath.Glob(baselineFile(n.path(Dir), "*")) // the pattern is valid
	for _, file := range files {
		b, _ := jsonfile.ReadOptional[Baseline](file) // the gate reports a damaged one
		timeout = max(timeout, n.timeout(b))
	}
	return timeout + maxOutageWait + max(15*time.Minute, 150*n.uptime())
}

func sleep(ctx context.Context, d time.Duration) error {
	clock.Sleep(ctx, d)
	return ctx.Err()
}
