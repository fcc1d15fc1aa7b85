package scenarios_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func TestRollout(t *testing.T) {
	t.Parallel()
	c, nodes := startCluster(t, 2)
	a, b := nodes[0], nodes[1]
	a.set("one", "--selector role=web", "n1: has revision 1", "web: revision 1 is on 2 of 2 nodes")
	allRun(nodes, "one")
	a.set("one", "", "unchanged at revision 1")

	b.write("two")
	b.group("diff web -f web.bu", "nodes that change: n1 n2", "-Image=one +Image=two")
	b.group("set other -f web.bu", "exit status 1", "conflict: group web sets "+container)
	b.set("two", "--parallel 2", "revision 2 is on 2 of 2 nodes")

	a.set("broken", "--parallel 1", "exit status 1", "halted, because n1 failed: web.service failed (exit-code)", "revision 2 is on 2 of 2 nodes")
	if allRun(nodes, "two"); b.ran("broken") {
		t.Error("the rollout went on after a failure")
	}
	b.mu.Lock()
	b.rejects = "three"
	b.mu.Unlock()
	a.set("three", "--parallel 1", "exit status 1", "because n2 failed")
	if allRun(nodes, "two"); !a.ran("three") {
		t.Error("there was nothing to revert")
	}
	a.group("history web", "n1 role=web", "done - 2 ", "done - 3 ", "reverted - 4 ")
	a.group("show web", "Image=two")
	a.group("list", "web role=web reverted revision 4 failed on n2; revision 2 is on 2 of 2 nodes")

	// A rollback does not wait for a node that hangs.
	a.set("slow", "--parallel 1 --timeout 1h --no-wait")
	a.runs("slow", true)
	a.group("status web", "n1 2 applying", "n2 2 waiting")
	a.group("rollback web --to 1", "revision 6 is on 2 of 2 nodes")
	allRun(nodes, "one")

	late := addNode(t, c, "join", a.MustRun("nodectl", "ticket"), "--label", "role=web")
	late.runs("one", false)
	a.MustRun("nodectl", "label", "n2", "role=db")
	b.runs("", false)
	a.group("delete web", "deleted; no node has its config")
	allRun(append(nodes, late), "")
	a.group("list -o json", "[]")
	a.group("rollback web", "revision 8 is on 2 of 2 nodes")
}

// A watcher has only the node role, and a replica coordinates for it.
func TestRolloutReachesAWatcher(t *testing.T) {
	t.Parallel()
	c, nodes := startCluster(t, 1)
	watcher := addNode(t, c, "join", nodes[0].MustRun("nodectl", "ticket", "--watcher"))
	nodes = append(nodes, watcher)
	record, _, err := registry.Get(t.Context(), nodes[0].Store(), watcher.Name)
	require.NoError(t, err)
	if record.Replica || watcher.Pid("kvd") != 0 {
		t.Fatalf("the second node has a replica: %+v, and kvd has the PID %d", record, watcher.Pid("kvd"))
	}
	for _, file := range []string{local.OperatorFile, local.SignerFile} {
		if _, err := os.Stat(watcher.Root.Path(file)); err == nil {
			t.Fatalf("the watcher has %s", file)
		}
	}
	watcher.write("own")
	watcher.group("set web -f web.bu", "exit status 1", "needs the role operator")

	nodes[0].set("one", "", "revision 1 is on 2 of 2 nodes")
	allRun(nodes, "one")
}

func TestRoles(t *testing.T) {
	t.Parallel()
	_, nodes := startCluster(t, 1)
	n := nodes[0]
	n.set("one", "")
	for _, role := range []string{"reader", "application"} {
		n.MustRun("nodectl", "credentials", role, "--role", role, "--dir", role)
		n.group("status web --credentials "+role, "n1 1 current")
		for _, command := range []string{"set web -f web.bu", "delete web", "show web"} {
			n.group(command+" --credentials "+role, "exit status 1", "operator")
		}
	}
	for command, want := range map[string]string{
		"set web": "-f FILE", "set -f web.bu": "missing operand", "set Web -f web.bu": "invalid name", "set web -f none": "none",
		"set web -f /dev/null": "nothing was changed", "set web -f web.bu -l a=1,a=2": "no node can match", "set web -f web.bu --parallel 0": "--parallel",
		"status db": "no group is named", "delete db": "no group is named", "rollback web": "no earlier completed revision", "show web --revision 9": "no such config",
	} {
		n.group(command, "exit status", want)
	}

	n.MustRun("kvctl", "put", "/greeting", "hello")
	dashboard := n.Command("nodectl", "dashboard", "--credentials", "reader")
	n.WriteFile("/desktop/xdg-open", "#!/bin/sh\necho \"$@\" $(stat -c %a \"$1\") $(cat \"$1\") >opening; mv opening opened\n")
	require.NoError(t, os.Chmod(n.Root.Path("/desktop/xdg-open"), 0o755))
	dashboard.Env = append(dashboard.Env, "DISPLAY=:0", "PATH="+n.Root.Path("/desktop")+":/usr/bin:/bin")
	output, err := dashboard.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, n.Start(dashboard))
	url, err := bufio.NewReader(output).ReadString('\n')
	require.NoError(t, err)
	url, token, _ := strings.Cut(strings.TrimSpace(url), "#token=")
	request, err := http.NewRequestWithContext(t.Context(), "GET", url+"api/live", nil)
	require.NoError(t, err)
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := (&http.Transport{DialContext: n.Dial}).RoundTrip(request)
	require.NoError(t, err)
	var first json.RawMessage
	require.NoError(t, json.NewDecoder(response.Body).Decode(&first))
	if text := string(first); strings.Contains(text, `"problem"`) || !strings.Contains(text, `"value":"hello"`) || !strings.Contains(text, "revision 1 is on 1 of 1") {
		t.Errorf("the dashboard of a reader shows %s", text)
	}
	var opened []byte
	clustertest.Eventually(t, func() (err error) { opened, err = os.ReadFile(n.Root.Path("opened")); return err })
	file, page, _ := strings.Cut(string(opened), " 600 ")
	if !strings.HasPrefix(file, string(n.Root)) || strings.Contains(file, token) || !strings.Contains(page, url+"#token="+token) {
		t.Errorf("the browser did not get the token through a private file in the home directory: %s", opened)
	}
	require.NoError(t, dashboard.Process.Signal(syscall.SIGINT))
	require.NoError(t, dashboard.Wait())
	if _, err := os.Stat(file); err == nil {
		t.Errorf("%s is left behind", file)
	}
	_ = response.Body.Close() // the server has gone
}

func TestChangeThatCutsANodeOff(t *testing.T) {
	t.Parallel()
	c, nodes := startCluster(t, 3)
	c.AwaitVoters(nodes[0].Node, 3)
	nodes[2].set("one", "")
	nodes[2].set("firewall", "--timeout 15s", "exit status 1", "revision 2 failed on n1")
	allRun(nodes, "one")
	clustertest.Eventually(t, func() error {
		if log := nodes[0].Log("noded"); !strings.Contains(log, "cut off") {
			return fmt.Errorf("noded's log: %s", log)
		}
		return nil
	})
	if nodes[1].ran("firewall") {
		t.Error("the rollout went on")
	}
}
