package agent

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/creack/pty"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/gate"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

func TestRequiredVersionThenRollback(t *testing.T) {
	need.Programs(t, "mtype")
	w := newWorld(t)
	required := stable()
	required.Required = true
	w.add("2", 256<<10, required)
	w.publish("3")
	n := w.node("a", "UPDATES=off")
	n.do(control.Command{Verb: "rollback"}, "holds no version")
	n.do(control.Command{Verb: "apply", Value: "3"}, "2 has to be installed first")
	n.configure("")
	n.do(control.Command{Verb: "check"}, "")
	n.updatesTo("2")
	n.updatesTo("3")
	n.await("^idle: up to date.*slot B, from a delta.*slot A, from a delta")

	loader, err := exec.Command("mtype", "-i", n.dir+"/disk@@1M", "::/EFI/BOOT/BOOTX64.EFI").Output()
	require.NoError(t, err)
	if want, _ := os.ReadFile(filepath.Join(w.slots, "3/loader.efi")); !slices.Equal(loader, want) {
		t.Error("the bootloader is not that of version 3")
	}

	n.do(control.Command{Verb: "rollback", Reboot: "never"}, "")
	n.await("^waiting.*next 2")
	n.do(control.Command{Verb: "cancel"}, "")
	n.await("^idle.*other 2 good, next 3")
	n.do(control.Command{Verb: "rollback", Reboot: "now"}, "")
	n.updatesTo("2")
	n.await("^idle: 3 was rejected")
	n.do(control.Command{Verb: "apply", Value: "1"}, "--allow-downgrade")
	n.do(control.Command{Verb: "apply", Value: "1", AllowDowngrade: true}, "")
	n.updatesTo("1")
	w.sign(func() error { return w.repo.Withdraw("1", "leaks") })
	n.await("^idle: 3 was rejected.*error: the running version was withdrawn: leaks")
}

func TestHistoryHasTheReasonOfABootWithoutState(t *testing.T) {
	w := newWorld(t)
	w.publish("2")
	n := w.node("a", "")
	n.rebootsInto("2")
	n.onDisk(func(d *bootdisk.Disk) error { return d.RejectBecause("STATE is locked") })
	n.boot("1")
	n.await(`^idle: 2 was rejected.*2 failed STATE is locked`)
}

func TestRejectedVersionIsRetriedOnlyOnRequest(t *testing.T) {
	w := newWorld(t)
	w.publish("2")
	n := w.node("a", "")
	n.rebootsInto("2")
	n.do(control.Command{Verb: "apply"}, "health gate")
	n.failsGate("no \x1b[2Jnetwork", "1")
	n.await(`^idle: 2 was rejected.*2 failed no  \[2Jnetwork`)

	n.do(control.Command{Verb: "apply", Value: "2"}, "")
	n.rebootsInto("2")
	for _, version := range []string{"2", "2", "1"} {
		n.boot(version)
	}
	n.await("^idle: 2 was rejected.*2 failed it crashed")

	n.stop()
	require.NoError(t, os.WriteFile(n.dir+"/state/"+recordFile, []byte("{garbage"), 0o600))
	n.boot("1")
	n.await("^idle: 2 was rejected.*damaged")

	w.publish("3")
	n.rebootsInto("3")
	n.do(control.Command{Verb: "rollback"}, "")
	n.rebootsInto("1")
	n.await("^idle: 3 was rejected.*3 failed an operator")
}

func TestLastMomentCheck(t *testing.T) {
	for name, want := range map[string]string{
		"withdraw": "^idle: up to date.*next 1.*2 cancelled withdrawn: oops",
		"pause":    "^waiting: the rollout of 2 is paused.*other 2 staged, next 1",
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.publish("2")
			reached, changed := make(chan struct{}), make(chan struct{})
			n := w.node("a", "CHECK_INTERVAL=1h", func(h *Host) {
				baseline := h.Baseline
				h.Baseline = func(ctx context.Context) (gate.Baseline, error) {
					close(reached)
					<-changed
					return baseline(ctx)
				}
			})
			<-reached
			w.sign(func() error {
				defer close(changed)
				if name == "pause" {
					return w.repo.Pause("2")
				}
				return w.repo.Withdraw("2", "oops")
			})
			n.await(want)
		})
	}
}

func TestWavesChannelsAndPins(t *testing.T) {
	w := newWorld(t)
	canary := stable()
	canary.Channels, canary.Waves = []string{"beta"}, []manifest.Wave{{Percent: 10}, {Seconds: 9 * 3600, Percent: 100}}
	w.add("2", 256<<10, canary)
	n := w.node("a", "WAVE_POSITION=50 REBOOT_STRATEGY=off")
	n.await("^idle: up to date")
	n.do(control.Command{Verb: "channel", Value: "bta"}, "")
	n.await("^idle: the repository has no release in channel bta.*error: no update can arrive")
	n.do(control.Command{Verb: "channel", Value: "beta"}, "")
	n.boot("1")
	n.await("^idle: this node's wave")
	await(t, "^4h", func() string {
		s, _ := n.client.Status(t.Context())
		return time.Until(s.Until).Round(time.Hour).String()
	})
	n.configure("WAVE_POSITION=5 REBOOT_STRATEGY=off")
	n.await("^waiting: 2 starts at the next reboot.*next 2")
	n.waitsFor(errcode.AwaitsReboot)
	w.sign(func() error { return w.repo.Pause("2") })
	n.await("paused.*next 1")
	w.sign(func() error { return w.repo.Resume("2") })
	n.await("next 2")
	n.do(control.Command{Verb: "pin", Value: "1"}, "")
	n.await("^idle: pinned to 1.*next 1")
	n.do(control.Command{Verb: "apply", Value: "2"}, "pinned")
	n.do(control.Command{Verb: "pin"}, "")
	n.await("next 2")
	if len(n.reboots) > 0 {
		t.Error("the node rebooted under REBOOT_STRATEGY=off")
	}
	n.boot("2")
}

func TestValidationWindowAndUsers(t *testing.T) {
	w := newWorld(t)
	w.publish("2")
	var fixed atomic.Bool
	var messages transcript
	window := func(in time.Duration) string {
		return "REBOOT_DELAY=1h REBOOT_STRATEGY=window REBOOT_WINDOW=" + time.Now().UTC().Add(in).Format("15:04") + " 4h"
	}
	n := w.node("a", window(6*time.Hour), func(h *Host) {
		h.Broadcast = func(message string) int { messages.add(message); return 1 }
		h.Validate = func(context.Context, string) error {
			if fixed.Load() {
				return nil
			}
			return errors.New("unknown key")
		}
	})
	n.await("does not accept this node's configuration: unknown key.*next 1")
	fixed.Store(true)
	n.await("^waiting: outside the reboot window")
	n.waitsFor(errcode.AwaitsWindow)
	n.boot("1") // a staged version does not start by accident
	n.configure(window(-2 * time.Hour))
	n.await("^waiting: logged-in users were warned.*next 2")
	n.configure("REBOOT_STRATGY=off")
	n.await("^waiting: the configuration is invalid.*update.conf:4: unknown key.*next 1")
	await(t, "reboots into corebox 2.*cancelled", messages.String)
	n.configure(window(6 * time.Hour))
	n.do(control.Command{Verb: "reboot", Reboot: "now"}, "")
	n.updatesTo("2")
}

// A transcript collects lines from several goroutines.
type transcript struct {
	mu   sync.Mutex
	text string
}

func (t *transcript) add(line string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text += line + "\n"
}

func (t *transcript) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text
}

// freeAddress is on a loopback address of its own, where no other test takes its port.
func freeAddress(t *testing.T) string {
	pid := os.Getpid()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, byte(pid>>8)|1, byte(pid), byte(1+addresses.Add(1)%250))})
	require.NoError(t, err)
	require.NoError(t, listener.Close())
	return listener.Addr().String()
}

var addresses atomic.Int32

func TestUnconfiguredNodeAndMetrics(t *testing.T) {
	address := freeAddress(t)
	n := newWorld(t).node("a", "REPOSITORY= METRICS_LISTEN="+address)
	n.await("^unconfigured: .*/etc/corebox/update.conf")
	n.do(control.Command{Verb: "check"}, "not set up")
	response, err := http.Get("http://" + address + "/metrics")
	require.NoError(t, err)
	text, err := io.ReadAll(response.Body)
	require.NoError(t, errors.Join(err, response.Body.Close()))
	if !strings.Contains(string(text), `corebox_update_info{version="1",slot="A",channel="stable",state="unconfigured"} 1`) {
		t.Errorf("%s", text)
	}
	if err := Run(t.Context(), n.options()); err == nil || !strings.Contains(err.Error(), "another updater") {
		t.Errorf("a second agent: %v", err)
	}
}

func TestBroadcast(t *testing.T) {
	master, terminal, err := pty.Open()
	require.NoError(t, err)
	dev := t.TempDir()
	require.NoError(t, errors.Join(os.Mkdir(dev+"/pts", 0o755), os.Symlink(terminal.Name(), dev+"/pts/0")))
	sessions := broadcast(dev, "soon")
	require.NoError(t, terminal.Close())
	if text, _ := io.ReadAll(master); sessions != 1 || !strings.Contains(string(text), "updated: soon") {
		t.Errorf("%d sessions, %q", sessions, text)
	}
	require.NoError(t, master.Close())
}
