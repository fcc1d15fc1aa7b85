package agent

import (
	"context"
	"net/http"
	"os"
	"path"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/gate"
)

// addHooks installs a hook of each kind. Each logs its run in the file calls, and fails while
// the file busy or broken exists.
func (n *node) addHooks() {
	enter := "#!/bin/sh\ncd " + n.dir + "\n"
	n.write("etc/corebox/pre-reboot.d/drain", enter+"echo drain $UPDATE_FROM $UPDATE_TO >>calls; ! cat busy 2>/dev/null", 0o755)
	n.write("etc/corebox/post-reboot.d/undrain", enter+"echo undrain $UPDATE_FROM $UPDATE_TO $UPDATE_OUTCOME >>calls; ! cat broken 2>/dev/null", 0o755)
}

func (n *node) remove(name string) { require.NoError(n.t, os.Remove(n.dir+"/"+name)) }

func TestHooksRunInsideTheLock(t *testing.T) {
	w := newWorld(t)
	n := w.node("a", "")
	server := w.serve(func(_ http.ResponseWriter, r *http.Request) {
		f, err := os.OpenFile(n.dir+"/calls", os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
		if err == nil {
			_, _ = f.WriteString(path.Base(r.URL.Path) + "\n")
			_ = f.Close()
		}
	})
	n.configure("REBOOT_STRATEGY=fleetlock FLEETLOCK_URL=" + server)
	n.addHooks()
	n.write("busy", "a backup is running", 0o644)
	w.publish("2")
	n.await("^waiting: the pre-reboot hook drain says not now: a backup is running\nerror: \n.*next 1")
	await(t, "^pre-reboot\ndrain 1 2\nundrain 1 2 cancelled\nsteady-state\n", n.read("calls"))
	await(t, `waiting_seconds{reason="hook"} [1-9]`, n.metrics)

	n.remove("busy")
	n.rebootsInto("2")
	n.write("broken", "the balancer is down", 0o644)
	n.await("^trial")
	await(t, "pre-reboot\ndrain 1 2\n(pre-reboot\n)?$", n.read("calls"))
	n.onDisk((*bootdisk.Disk).Bless)
	n.await("error: the hook .*undrain failed: the balancer is down")
	n.boot("2") // what it owes survives a restart
	n.await("error: the hook .*undrain failed")
	await(t, "drain 1 2\n(pre-reboot\n)?(undrain 1 2 completed\n){2,}$", n.read("calls"))
	n.remove("broken")
	await(t, "undrain 1 2 completed\nsteady-state\n$", n.read("calls"))

	w.publish("3")
	n.rebootsInto("3")
	n.failsGate("no network", "2")
	await(t, "undrain 2 3 failed\nsteady-state\n$", n.read("calls"))
}

func TestForceSkipsABrokenHook(t *testing.T) {
	w := newWorld(t)
	n := w.node("a", "")
	n.write("etc/corebox/pre-reboot.d/drain", "#!/bin/sh\n", 0o644)
	w.publish("2")
	n.await("^waiting.*error: cannot run the hook .*not executable")
	n.do(control.Command{Verb: "reboot", Reboot: "force"}, "")
	n.updatesTo("2")
}

func TestHookThatCannotRunDrainsNothing(t *testing.T) {
	for _, hook := range []string{"pre-reboot.d/drain", "post-reboot.d/undrain"} {
		t.Run(path.Base(hook), func(t *testing.T) {
			w := newWorld(t)
			var requests atomic.Int32
			server := w.serve(func(http.ResponseWriter, *http.Request) { requests.Add(1) })
			n := w.node("a", "REBOOT_STRATEGY=fleetlock FLEETLOCK_URL="+server)
			n.addHooks()
			require.NoError(t, os.Chmod(n.dir+"/etc/corebox/"+hook, 0o644))
			w.publish("2")
			n.await("^waiting.*error: cannot run the hook .*" + hook + ": it is not executable")
			if calls := n.read("calls")(); calls != "absent" || requests.Load() > 0 {
				t.Errorf("after %d requests for the lock, the hooks ran as %q", requests.Load(), calls)
			}
			n.addHooks()
			n.rebootsInto("2")
		})
	}
}

func TestWarnedUserRebootsIntoTheUpdate(t *testing.T) {
	w := newWorld(t)
	var n *node
	var ready atomic.Bool
	n = w.node("a", "REBOOT_DELAY=1h", func(h *Host) {
		h.Broadcast = func(string) int { return 1 }
		h.Baseline = func(context.Context) (gate.Baseline, error) {
			running := ready.Load() && n.read("calls")() == "absent" // until the hook stops it
			return gate.Baseline{Works: map[string]bool{"unit web.service": running}}, nil
		}
	})
	ready.Store(true)
	n.addHooks()
	w.publish("2")
	n.await("^waiting: logged-in users were warned")
	b, err := gate.Load(n.dir+"/state", "2")
	require.NoError(t, err)
	if b.Final || !b.Drained || !b.Works["unit web.service"] {
		t.Errorf("the baseline is %+v", b)
	}
	await(t, "^absent$", n.read(sentinelFile)) // this node reboots by itself
	n.boot("2")
	n.onDisk((*bootdisk.Disk).Bless)
	await(t, "^drain 1 2\nundrain 1 2 completed\n$", n.read("calls"))
}

func TestHooksRunAgainAfterTheDelay(t *testing.T) {
	w := newWorld(t)
	n := w.node("a", "REBOOT_DELAY=1s", func(h *Host) { h.Broadcast = func(string) int { return 1 } })
	n.addHooks()
	w.publish("2")
	n.rebootsInto("2")
	await(t, "^drain 1 2\ndrain 1 2\n$", n.read("calls"))
	b, err := gate.Load(n.dir+"/state", "2")
	if err != nil || !b.Final {
		t.Errorf("the baseline is %+v, %v", b, err)
	}
}

func TestRebootRequired(t *testing.T) {
	w := newWorld(t)
	n := w.node("a", "REBOOT_STRATEGY=off")
	w.publish("2")
	await(t, "restart required", n.read(sentinelFile))
	n.await("next 2")
	w.sign(func() error { return w.repo.Withdraw("2", "oops") })
	await(t, "^absent$", n.read(sentinelFile))

	n.await("2 cancelled")
	n.write(sentinelFile, "an operator's", 0o644)
	n.do(control.Command{Verb: "check"}, "")
	await(t, "^an operator's$", n.read(sentinelFile))
}
