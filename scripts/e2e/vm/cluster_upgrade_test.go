//go:build full

package vm_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
)

const (
	// stepLimit is for a wait that takes a few minutes under emulation, such as one node's upgrade.
	stepLimit = 20 * time.Minute
	// upgradeNow needs --now, or each node would wait five minutes for the login on a development image's console.
	upgradeNow = "nodectl upgrade --now --timeout 20m "
)

// TestAClusterUpgradesTwice takes three VMs from version.Previous to this release. Replicas of both releases drive that.
// It then hands over the next release, and takes the workstation away. A client writes to all nodes throughout.
func TestAClusterUpgradesTwice(t *testing.T) {
	const next, commit = "100", "0123456789abcdef0123456789abcdef01234567"
	began := time.Now()
	say := func(what string) { t.Logf("after %v: %s", time.Since(began).Round(time.Second), what) }
	this, err := filepath.Abs(build)
	require.NoError(t, err)
	current, err := os.ReadFile(this + "/slot/version")
	require.NoError(t, err, "run 'make disk' first")
	released := exec.CommandContext(t.Context(), this+"/../scripts/released", "disk", version.Previous)
	released.Stderr = t.Output()
	built, err := released.Output()
	require.NoError(t, err)
	previous := strings.TrimSpace(string(built))

	w := newEmptyWorkstation(t)
	v := newVMs(t, filepath.Join(t.TempDir(), "vm"))
	t.Cleanup(v.showLogsAfterFailure)
	w.write("bin/ssh", fmt.Sprintf("#!/bin/sh\n[ \"$1\" != -F ] || exec /usr/bin/ssh \"$@\"\nexec /usr/bin/ssh -F '%s/ssh-config' \"$@\"\n", v.dir))
	w.expect(fmt.Sprintf("ln -s '%s' previous; ln -s '%s' this; ln -s ../this/corebox bin/nodectl", previous, this), "<nil>")

	say("starting the nodes")
	up := v.command(t.Context(), "up", "--quiet", "--nodes", "3", "--memory", "1024", "--offline", "--timeout", "30m", "--image", previous+"/corebox.raw")
	up.Stdout = t.Output()
	up.Stderr = up.Stdout
	require.NoError(t, up.Run())
	say("the nodes have joined")
	awaitBuild := buildSlotAs(t, next, "build/next")
	v.await("node1", "nodectl settings --heartbeat 10s") // an emulated node on a busy host would count as down
	say(v.await("node1", `nodes=$(nodectl nodes); echo "$nodes"; test $(echo "$nodes" | grep -v ' down ' | grep -c ' voter ') = 3`))
	w.expect("for try in 1 2 3; do nodectl context add site ssh://node1 ssh://node2 ssh://node3 && exit; done; false", "current context is now site.*<nil>")
	writer := startWriter(w, v)
	writer.check()
	say("the cluster runs " + version.Previous)

	w.expect(upgradeNow+"--image this/slot --from previous/slot --no-wait", "goes on without this command.*<nil>")
	writer.followUpgrade(say)
	v.checkRelease(strings.TrimSpace(string(current)))
	writer.check()
	say("the cluster runs this release")

	awaitBuild()
	w.expect(upgradeNow+"--image this/next/slot --from this/slot --canary 1 --soak 10s --no-wait --commit "+commit, "goes on without this command.*<nil>")
	w.expect("rm -r this previous bin .config", "<nil>")
	say("the workstation is gone")
	writer.followUpgrade(say)
	v.checkRelease(next)
	say(v.await("node1", "nodectl upgrade --status | grep '"+next+" is on 3 of 3 nodes'"))
	require.Contains(t, v.await("node2", "nodectl events -o json"), commit[:7])
	say(v.await("node2", "nodectl events"))
	writer.check()
	say("the cluster runs the next release")
}

// buildSlotAs packs this release's programs as another version. It uses the core that a node's upgrade leaves idle.
func buildSlotAs(t *testing.T, version, out string) (await func()) {
	cmd := exec.Command("nice", "go", "-C", filepath.Dir(build), "run", "./scripts/image", "-dev", "-version", version, "-formats", "", "-extensions", "", "-out", out)
	var output strings.Builder
	cmd.Stdout, cmd.Stderr = &output, &output
	require.NoError(t, cmd.Start())
	wait := sync.OnceValue(cmd.Wait)
	await = func() {
		err := wait()
		require.NoError(t, err, output.String())
	}
	t.Cleanup(await)
	return await
}

// await repeats a script on a node, as root, until it succeeds. It returns the output.
func (v vms) await(node, script string) string {
	v.t.Helper()
	ctx, cancel := context.WithTimeout(v.t.Context(), stepLimit)
	defer cancel()
	for {
		attempt, endAttempt := context.WithTimeout(ctx, 2*time.Minute) // a reboot leaves the connection hanging
		cmd := v.command(attempt, "ssh", node, "sudo sh -e")
		cmd.Stdin, cmd.WaitDelay = strings.NewReader(script), time.Second
		output, err := cmd.CombinedOutput()
		endAttempt()
		if err == nil {
			return string(output)
		}
		v.t.Logf("not yet on %s: %s: %v\n%s", node, script, err, output)
		if !clock.Sleep(ctx, 5*time.Second) {
			v.t.FailNow()
		}
	}
}

// checkRelease expects that each node has passed the health gate of a version, which it has got as a delta.
func (v vms) checkRelease(version string) {
	v.t.Helper()
	for _, node := range []string{"node1", "node2", "node3"} {
		output := v.await(node, "test -e /run/corebox/blessed; . /usr/lib/os-release; echo runs $VERSION_ID; updatectl history")
		v.t.Logf("%s %s", node, output)
		assert.Contains(v.t, output, "runs "+version+"\n")
		assert.Regexp(v.t, regexp.QuoteMeta(version)+` .*from a delta`, output)
	}
}

func (v vms) showLogsAfterFailure() {
	if !v.t.Failed() {
		return
	}
	for _, node := range []string{"node1", "node2", "node3"} {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		output, err := v.command(ctx, "ssh", node, "updatectl status; updatectl history; sudo journalctl -n 60 -u noded -u updated; sudo nodectl nodes; sudo nodectl upgrade --status").CombinedOutput()
		cancel()
		console, _ := os.ReadFile(filepath.Join(v.dir, node, "console.log")) // a node that never started has none
		v.t.Logf("%s: %v\n%s\nits console: %q", node, err, output, console[max(0, len(console)-3000):])
	}
}

// A writer puts a new key every second on each node, from the host.
type writer struct {
	t      *testing.T
	stores []*clientv3.Client

	mu           sync.Mutex
	acknowledged []string
	latest       map[*clientv3.Client]time.Time // when the last write began that a node has acknowledged
	failure      error                          // the latest
	last         time.Time
	longestPause time.Duration // in which no node acknowledged a write
}

const writerPrefix = "/writer/"

func startWriter(station *workstation, v vms) *writer {
	w, dir := &writer{t: v.t, latest: map[*clientv3.Client]time.Time{}}, v.t.TempDir()
	station.expect("ssh node1 sudo nodectl credentials writer --role application --timeout 2m --dir - | tar -xC '"+dir+"' --strip-components 1", "<nil>")
	var nodes []struct{ Ports map[int]int }
	require.NoError(w.t, json.Unmarshal([]byte(v.want("", "status", "-o", "json")), &nodes))
	var writing sync.WaitGroup
	for i, n := range nodes {
		endpoint := fmt.Sprint("https://127.0.0.1:", n.Ports[2379])
		store, err := local.Access{Endpoints: []string{endpoint}, CA: dir + "/ca.pem", Cert: dir + "/cert.pem", Key: dir + "/key.pem"}.Dial()
		require.NoError(w.t, err)
		w.t.Cleanup(func() { _ = store.Close() }) // it reports its own cancellation
		w.stores = append(w.stores, store)
		writing.Go(func() {
			for count := 0; clock.Sleep(w.t.Context(), time.Second); count++ {
				w.put(store, fmt.Sprint(writerPrefix, i, "/", count))
			}
		})
	}
	w.t.Cleanup(writing.Wait)
	return w
}

func (w *writer) put(store *clientv3.Client, key string) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(w.t.Context(), 10*time.Second)
	defer cancel()
	_, err := store.Put(ctx, key, key)
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.failure = err
		return
	}
	w.acknowledged, w.latest[store] = append(w.acknowledged, key), began
	w.longestPause, w.last = max(w.longestPause, time.Since(cmp.Or(w.last, began))), time.Now()
}

// followUpgrade reads the store until the cluster's upgrade is complete. A login would take CPU time from the nodes.
func (w *writer) followUpgrade(say func(string)) {
	shown, changed := "", time.Now()
	for i := 0; clock.Sleep(w.t.Context(), 2*time.Second); i++ {
		require.Less(w.t, time.Since(changed), stepLimit, shown)
		ctx, cancel := context.WithTimeout(w.t.Context(), 5*time.Second)
		state, err := upgrades.Read(ctx, w.stores[i%len(w.stores)])
		cancel()
		if err != nil { // that node reboots
			continue
		}
		status := state.Status(upgrades.Release)
		if line := fmt.Sprintf("%s; driver %q; %v", status.Summary, state.Driver, status.Nodes); line != shown {
			shown, changed = line, time.Now()
			say(line)
		}
		require.NotEqual(w.t, upgrades.Halted, status.Phase, status.Failure)
		if status.IsComplete() {
			return
		}
	}
}

// check expects a new write through each node, and every acknowledged write on every node.
func (w *writer) check() {
	since := time.Now()
	require.EventuallyWithT(w.t, func(t *assert.CollectT) {
		w.mu.Lock()
		defer w.mu.Unlock()
		for i, store := range w.stores {
			assert.True(t, w.latest[store].After(since), "node%d takes no write: %v", i+1, w.failure)
		}
	}, 5*time.Minute, time.Second)
	w.mu.Lock()
	acknowledged, pause := w.acknowledged, w.longestPause
	w.mu.Unlock()
	for i, store := range w.stores {
		stored := map[string]bool{}
		require.Eventually(w.t, func() bool {
			ctx, cancel := context.WithTimeout(w.t.Context(), 30*time.Second)
			defer cancel()
			reply, err := store.Get(ctx, writerPrefix, clientv3.WithPrefix())
			if err != nil {
				return false
			}
			for _, kv := range reply.Kvs {
				stored[string(kv.Value)] = true
			}
			return true
		}, 5*time.Minute, time.Second, "node%d does not respond", i+1)
		for _, key := range acknowledged {
			require.True(w.t, stored[key], "node%d has lost %s", i+1, key)
		}
	}
	w.t.Logf("all nodes have the %d acknowledged writes; the longest pause was %v", len(acknowledged), pause.Round(100*time.Millisecond))
}
