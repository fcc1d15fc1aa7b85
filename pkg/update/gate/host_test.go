package gate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/update/config"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// States of a unit, as changes to that of a service that has been running for long.
const (
	exited     = "Type=oneshot RemainAfterExit=yes SubState=exited"
	done       = "Type=oneshot ActiveState=inactive SubState=dead InactiveEnterTimestampMonotonic=9"
	neverRan   = "ActiveState=inactive SubState=dead"
	stopped    = "ActiveState=inactive SubState=dead ExecMainCode=2 InactiveEnterTimestampMonotonic=900000000"
	failed     = "ActiveState=failed SubState=failed Result=exit-code InactiveEnterTimestampMonotonic=9"
	starting   = "ActiveState=activating SubState=start"
	skipped    = neverRan + " ConditionResult=no ConditionTimestampMonotonic=9"
	notFound   = neverRan + " LoadState=not-found FragmentPath="
	masked     = neverRan + " LoadState=masked"
	inImage    = " FragmentPath=/usr/lib/systemd/system/x"
	justBooted = 20 * time.Second
)

// A host is a healthy node in memory, whose clock moves only while the gate sleeps.
type host struct {
	t          *testing.T
	root       string
	clock      time.Duration
	units      map[string]unit
	network    survey
	containers map[string]containerState
	sick       map[string]bool // containers whose health check fails
	warnings   []string
	stopped    []string // on request
	services   []service
	updater    control.Status

	storeErr, engineErr, updaterErr, repositoryErr error

	// tick is called after each sleep.
	tick func()
}

func newHost(t *testing.T) *host {
	h := &host{
		t: t, root: t.TempDir(), clock: time.Hour, tick: func() {},
		units: map[string]unit{}, containers: map[string]containerState{}, sick: map[string]bool{},
		network: survey{"IPv4 address": {}, "IPv6 address": {problem: "missing"}},
	}
	h.set("default.target", "Id=corebox.target Requires="+multiUser+inImage)
	h.set(multiUser, "WantedBy=corebox.target"+inImage)
	h.set("corebox-health.service", "Before=boot-complete.target"+inImage)
	h.set("boot-complete.target", inImage)
	for _, name := range core()[1:] {
		h.enable(name, inImage)
	}
	h.write("/etc/corebox/update.conf", "REPOSITORY=https://updates.example.com\n")
	h.write("/etc/corebox/update-root.json", "{}")
	h.write(discoveryFile, "{}")
	return h
}

func (h *host) write(name, text string) {
	file := filepath.Join(h.root, name)
	require.NoError(h.t, os.MkdirAll(filepath.Dir(file), 0o755))
	require.NoError(h.t, os.WriteFile(file, []byte(text), 0o644))
}

// set changes the properties of a unit, which it creates as a running service of the operator's.
func (h *host) set(name, changes string) {
	if h.units[name] == nil {
		h.units[name] = unit{
			"Id": name, "LoadState": "loaded", "ActiveState": "active", "SubState": "running", "Result": "success",
			"FragmentPath": "/etc/systemd/system/" + name, "ActiveEnterTimestampMonotonic": "1",
		}
	}
	for change := range strings.FieldsSeq(changes) {
		key, value, _ := strings.Cut(change, "=")
		h.units[name][key] = value
	}
}

func (h *host) link(from, property, to string) { h.units[from][property] += " " + to }

func (h *host) enable(name, changes string) {
	h.set(name, "WantedBy="+multiUser+" "+changes)
	h.link(multiUser, "Wants", name)
}

func (h *host) run(name string, policy container.RestartPolicyMode, health container.HealthStatus) {
	h.containers[name] = containerState{name: name, policy: container.RestartPolicy{Name: policy}, status: container.StateRunning, age: time.Hour, health: health}
}

func (h *host) change(name string, edit func(*containerState)) {
	c := h.containers[name]
	edit(&c)
	h.containers[name] = c
}

func (h *host) exit(name string) {
	h.change(name, func(c *containerState) { c.status, c.exit = container.StateExited, "exit code 2" })
}

func (h *host) register(services ...service) {
	h.services = services
	text, err := json.Marshal(map[string][]service{"services": services})
	require.NoError(h.t, err)
	h.write(discoveryFile, string(text))
}

// checkNow serves noded's socket, with the results of checks that run on request.
func (h *host) checkNow(results ...drainer.Result) {
	h.t.Chdir(h.root) // the whole path may be too long for a socket
	h.root = "."
	listener, err := net.Listen("unix", filepath.Join(h.root, drainer.Socket))
	require.NoError(h.t, err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(results) // the gate's verdict shows a failure
	})}}
	server.Start()
	h.t.Cleanup(server.Close)
}

func (h *host) systemctl(_ context.Context, args ...string) (string, error) {
	if args[0] != "show" {
		return "", nil
	}
	asked := strings.Split(strings.TrimPrefix(args[1], "--property="), ",")
	var output strings.Builder
	for _, name := range args[3:] {
		if h.units[name] == nil {
			h.set(name, notFound)
		}
		for _, property := range asked {
			fmt.Fprintf(&output, "%s=%s\n", property, h.units[name][property])
		}
		output.WriteString("\n")
	}
	return output.String(), nil
}

func (h *host) node() Node {
	return Node{
		root: h.root, systemctl: h.systemctl,
		network: func() survey { return h.network },
		store:   func(context.Context, config.KV) error { return h.storeErr },
		engine: func(context.Context) (engineState, error) {
			return engineState{containers: slices.Collect(maps.Values(h.containers)), warnings: h.warnings, stopped: h.stopped}, h.engineErr
		},
		runHealthTest: func(_ context.Context, c containerState) error {
			if h.sick[c.name] {
				return errors.New("exit code 1")
			}
			return nil
		},
		updaterStatus: func(context.Context) (control.Status, error) { return h.updater, h.updaterErr },
		updaterCheck:  func(context.Context) error { return h.repositoryErr },
		uptime:        func() time.Duration { return h.clock },
		sleep: func(_ context.Context, d time.Duration) error {
			h.clock += 6 * d // fewer rounds
			h.tick()
			return nil
		},
	}
}

// capture records a baseline as the updater does just before the reboot.
func (h *host) capture() Baseline {
	h.t.Helper()
	b, err := h.node().Capture(h.t.Context())
	require.NoError(h.t, err)
	b.Works[Repository], b.Final = true, true
	return b
}

// reboot starts the trial of version 2.
func (h *host) reboot(b Baseline) {
	require.NoError(h.t, b.Save(filepath.Join(h.root, Dir), "2"))
	h.write(trialFile, "2")
	h.clock = justBooted
}

// outcome runs the gate, and returns "kept", "rejected: REASON" or "postponed: REASON".
func (h *host) outcome() string {
	h.t.Helper()
	if h.node().Pass(h.t.Context(), 0) == nil {
		return "kept"
	}
	text, err := os.ReadFile(filepath.Join(h.root, verdictFile))
	require.NoError(h.t, err)
	var v verdict
	require.NoError(h.t, json.Unmarshal(text, &v))
	if v.Outage {
		return "postponed: " + v.Reason
	}
	return "rejected: " + v.Reason
}

// at changes the host once, when it has been up for so long.
func (h *host) at(uptime time.Duration, change func()) {
	h.tick = func() {
		if h.clock >= uptime {
			h.tick = func() {}
			change()
		}
	}
}
