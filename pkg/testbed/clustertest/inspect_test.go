package clustertest_test

import (
	"bufio"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// fakeJournal gives a node a journalctl with two messages, at times that interleave with other nodes'.
func fakeJournal(t *testing.T, n *node) {
	number := strings.TrimPrefix(n.Name, "n")
	n.WriteFile("/bin/journalctl", `#!/bin/sh
for arg; do last=$arg; done
printf '{"__REALTIME_TIMESTAMP":"%s000000","_COMM":"web","MESSAGE":"%s"}\n' `+number+` "$last" 1`+number+` 'two\nlines\u001b'
test "$last" != --follow || exec sleep 600
`)
	require.NoError(t, os.Chmod(n.Root.Path("/bin/journalctl"), 0o755))
	n.Env = append(n.Env, "PATH="+n.Root.Path("/bin")+":"+os.Getenv("PATH"))
}

func TestLogsAcrossNodes(t *testing.T) {
	t.Parallel()
	c := clustertest.New(t)
	a, b, laptop := c.Add(), c.Add(), c.Add()
	for _, n := range []*node{a, b} {
		fakeJournal(t, n)
		n.PowerOn()
	}
	a.MustRun("nodectl", "init", "--replicas", "1")
	b.MustRun("nodectl", "join", a.MustRun("nodectl", "ticket"), "--label", "role=web")

	want := `1970-01-01T00:00:01.000Z n1 web: --unit=web.service
1970-01-01T00:00:02.000Z n2 web: --unit=web.service
1970-01-01T00:00:11.000Z n1 web: two
1970-01-01T00:00:11.000Z n1 web: lines 
1970-01-01T00:00:12.000Z n2 web: two
1970-01-01T00:00:12.000Z n2 web: lines`
	if got := a.MustRun("nodectl", "logs", "-u", "web.service"); got != want {
		t.Errorf("got:\n%s", got)
	}
	alice := credentials(a, "alice", "operator")
	got := laptop.MustRun("nodectl", "logs", "-l", "role=web", "-n", "7", "-o", "json", "--credentials", alice)
	if !strings.HasPrefix(got, `{"time":"1970-01-01T00:00:02Z","node":"n2","source":"web","message":"--lines=7"}`) {
		t.Errorf("got:\n%s", got)
	}
	if got := a.MustRun("nodectl", "logs", "--since", "1h") + a.MustRun("nodectl", "ps", "-o", "json"); got != "[]" {
		t.Errorf("got:\n%s", got)
	}
	refused(t, a, `none of the nodes has a container named "db"`, "nodectl", "logs", "--container", "db")
	refused(t, a, "no node matches", "nodectl", "ps", "--selector", "role=db")
	refused(t, a, `no node is named "n9"`, "nodectl", "ps", "--node", "n9")
	for _, verb := range []string{"logs", "ps"} {
		refused(t, b, "needs the role operator", "nodectl", verb)
		for _, role := range []string{"application", "reader"} {
			refused(t, laptop, "needs the role operator", "nodectl", verb, "--credentials", credentials(a, role+"-"+verb, role))
		}
	}

	follower := laptop.Command("nodectl", "logs", "--follow", "--node", "n2", "--credentials", alice)
	var stderr strings.Builder
	follower.Stderr = &stderr
	stdout, err := follower.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, laptop.Start(follower))
	if line, err := bufio.NewReader(stdout).ReadString('\n'); !strings.Contains(line, "n2 web: --follow") {
		t.Errorf("followed %q, %v", line, err)
	}
	a.MustRun("nodectl", "credentials", "alice", "--revoke")
	if err := follower.Wait(); err == nil || !strings.Contains(stderr.String(), "n2: permission denied: the certificate of alice was revoked") {
		t.Errorf("after the revocation: %v, %s", err, &stderr)
	}

	b.StopUnit("noded", syscall.SIGTERM)
	got, err = a.Run("nodectl", "logs")
	if !strings.Contains(got, "n1 web: two") || err == nil || !strings.Contains(err.Error(), "n2: nothing listens on port 2382") {
		t.Errorf("with one node stopped: %v\n%s", err, got)
	}
}
