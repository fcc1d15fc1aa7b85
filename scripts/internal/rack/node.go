package rack

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

// A Node boots again and again, until its power is cut.
type Node struct {
	*clustertest.Node

	rack  *Rack
	cut   context.CancelFunc // nil while it is off
	ended chan struct{}
	last  Event // guarded by rack.mu
}

// IsOn reports whether the node has power.
func (n *Node) IsOn() bool { return n.cut != nil }

// Last returns the node's latest event.
func (n *Node) Last() Event {
	n.rack.mu.Lock()
	defer n.rack.mu.Unlock()
	return n.last
}

func (n *Node) note(kind Kind, version string) {
	n.rack.mu.Lock()
	defer n.rack.mu.Unlock()
	n.last = Event{Time: time.Now(), Node: n.Name, Kind: kind, Version: version}
	n.rack.events = append(n.rack.events, n.last)
}

// PowerOn returns once a boot has started the node's daemons. It does nothing if the node is on.
func (n *Node) PowerOn() {
	if n.IsOn() {
		return
	}
	if n.Last().Kind == Cut {
		n.Heal()
	}
	ctx, cut := context.WithCancel(context.Background())
	started, markStarted := context.WithCancel(ctx)
	n.cut, n.ended = cut, make(chan struct{})
	go func() {
		defer close(n.ended)
		defer markStarted()
		for ctx.Err() == nil {
			err := n.boot(ctx, markStarted)
			if err != nil && ctx.Err() == nil {
				n.rack.t.Errorf("%s: %v", n.Name, err)
				return
			}
		}
	}()
	<-started.Done()
}

// CutPower kills the node's processes, whose last packets reach nobody. It does nothing if the node is off.
func (n *Node) CutPower() {
	if !n.IsOn() {
		return
	}
	n.Partition()
	n.cut()
	n.PowerOff() // which also ends an orderly shutdown
	<-n.ended
	n.cut = nil
	n.note(Cut, n.Last().Version)
}

// boot lasts until the node resets, reboots or loses power.
func (n *Node) boot(ctx context.Context, markStarted func()) error {
	version, err := disktest.Boot(n.Root.Path(DiskImage))
	if err != nil {
		return err
	}
	n.note(Booted, version)
	flaw := n.rack.flawOf(version)
	if flaw == Crashing {
		n.note(Failed, version)
		return nil
	}
	if err := n.mountRoot(version, flaw); err != nil {
		return err
	}
	n.Node.PowerOn()
	defer n.PowerOff()
	stopUpdater, err := n.startUpdater(ctx, version)
	if err != nil {
		return err
	}
	defer stopUpdater(syscall.SIGKILL)
	markStarted()

	isKept, err := n.passGate(ctx, version, flaw)
	if err != nil {
		return err
	}
	if isKept {
		n.note(Passed, version)
		if err := n.awaitFile(ctx, RebootRequest); err != nil {
			return err
		}
		n.note(Rebooting, version)
	} else {
		n.note(Failed, version)
	}
	stopUpdater(syscall.SIGTERM)
	n.StopUnit("noded", syscall.SIGTERM)
	n.StopUnit("kvd", syscall.SIGTERM)
	return nil
}

// mountRoot writes the files that come with a release.
func (n *Node) mountRoot(version string, flaw Flaw) error {
	if n.rack.firstPrograms != "" {
		n.Programs = map[string]string{FirstVersion: n.rack.firstPrograms}[version]
	}
	check := ""
	if flaw == Ailing {
		check = "false\n"
	}
	n.WriteFile("/usr/lib/corebox/health.d/release", check)
	n.WriteFile("/usr/lib/os-release", "VERSION_ID="+version+"\n")
	return os.WriteFile(n.Root.Path("/proc/cmdline"), nil, 0o644)
}

// startUpdater returns a function that signals the updater and waits for its exit.
func (n *Node) startUpdater(ctx context.Context, version string) (stop func(syscall.Signal), err error) {
	cmd := n.Command(AppletName, version)
	if err := n.StartLogged(cmd, "updated"); err != nil {
		return nil, err
	}
	forget := context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() }) // it may have exited
	return func(signal syscall.Signal) {
		_ = cmd.Process.Signal(signal) // the same
		_ = cmd.Wait()                 // it reports the signal
		forget()
	}, nil
}

// passGate keeps a version on trial once the store responds on the node, unless the version is unhealthy.
func (n *Node) passGate(ctx context.Context, version string, flaw Flaw) (isKept bool, err error) {
	disk, err := bootdisk.OpenImage(n.Root.Path(DiskImage), version)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, disk.Close()) }()
	state, err := disk.State()
	if err != nil {
		return false, err
	}
	isTrial := state.Running.Status == bootdisk.Trial && state.Other.Status == bootdisk.Good
	if !isTrial {
		return true, disk.Bless()
	}
	if err := n.awaitFile(ctx, storeResponds); err != nil {
		return false, err
	}
	if flaw == Unhealthy {
		return false, disk.RejectBecause(fmt.Sprintf("the release is %s", flaw))
	}
	return true, disk.Bless()
}

func (n *Node) awaitFile(ctx context.Context, path string) error {
	for clock.Sleep(ctx, 25*time.Millisecond) {
		if _, err := os.Stat(n.Root.Path(path)); err == nil {
			return nil
		}
	}
	return ctx.Err()
}
