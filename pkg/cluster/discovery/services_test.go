package discovery

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/model/service"
)

func TestChecks(t *testing.T) {
	n := newNode(t)
	n.systemctl("test -e active || exit 3")
	var code atomic.Int32
	code.Store(http.StatusServiceUnavailable)
	const fast = "INTERVAL=100ms\n"
	n.write(ServicesDir+"/tcp.conf", fast+"PORT=8000")
	n.write(ServicesDir+"/http.conf", fast+"PORT=8000\nCHECK=http /up")
	n.write(ServicesDir+"/exec.conf", fast+"PORT=3\nCHECK=exec cat "+n.root.Path("/$SERVICE_ADDRESS:$SERVICE_PORT"))
	n.write(ServicesDir+"/unit.conf", fast+"PORT=4\nCHECK=none\nUNIT=db.service\nFAILURES=100")
	n.write(ServicesDir+"/slow.conf", "PORT=5\nCHECK=exec sleep 600; true\nTIMEOUT=100ms")
	n.await("No such file.*connection refused.*timed out after 100ms.*connection refused.*db.service is not active", n.status)
	n.awaitServices("")

	listener, err := net.Listen("tcp", nodeAddress+":8000")
	require.NoError(t, err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if w.Header().Set("Location", "/missing"); r.URL.Path != "/up" {
			t.Errorf("a check requested %s", r.URL)
		}
		w.WriteHeader(int(code.Load()))
	})}
	go func() { _ = server.Serve(listener) }()
	n.await("status 503", n.status)
	n.awaitServices("tcp:8000")
	code.Store(http.StatusFound)
	n.write("/"+nodeAddress+":3", "")
	n.write("/active", "")
	n.awaitServices("exec:3 http:8000 tcp:8000 unit:4")
	n.awaitDig("^1 1 8000 n1.node.corebox.$", "http.service.corebox", "SRV")

	require.NoError(t, server.Close())
	require.NoError(t, os.Remove(n.root.Path("/"+nodeAddress+":3")))
	require.NoError(t, os.Remove(n.root.Path("/active")))
	n.awaitServices("")
	n.await("NXDOMAIN", func() string { return dig("http.service.corebox") })
}

func TestFilesAndCommands(t *testing.T) {
	n := newNode(t)
	n.write(ServicesDir+"/db.conf", "PORT=1\nCHECK=none")
	n.awaitServices("db:1")
	n.write(ServicesDir+"/db.conf", "PROT=2")
	n.await(`db.conf: line 1: unknown setting "PROT"`, n.report("services"))
	n.write(ServicesDir+"/other.service", "PORT=2")
	n.await("other.service.*does not end in .conf", n.status)
	n.awaitServices("db:1")
	require.NoError(t, os.RemoveAll(n.root.Path(ServicesDir)))
	n.awaitServices("")
	n.await("^<nil>$", n.report("services"))

	command := exec.Command("sleep", "600")
	require.NoError(t, command.Start())
	t.Cleanup(func() { _, _ = command.Process.Kill(), command.Wait() })
	require.NoError(t, Register(n.root, Registration{Name: "job", Port: "1", Check: "none", Interval: "100ms", PID: command.Process.Pid}))
	for _, port := range []string{"1", "2", "2", "3"} {
		require.NoError(t, Register(n.root, Registration{Name: "web", Port: port, Check: "none"}))
	}
	n.awaitServices("job:1 web:1 web:2 web:3")
	require.NoError(t, command.Process.Kill()) // a zombie has exited too
	require.NoError(t, Deregister(n.root, "web", 2))
	n.awaitServices("web:1 web:3")
	require.NoError(t, Deregister(n.root, "web", 0))
	n.awaitServices("")
	for want, err := range map[string]error{
		`"web" was not registered`:      Deregister(n.root, "web", 0),
		`invalid service name "../a"`:   Register(n.root, Registration{Name: "../a", Port: "1"}),
		"CHECK contains a line break":   Register(n.root, Registration{Name: "a", Port: "1", Check: "none\nUNIT=a"}),
		`PORT: "http" is not a port`:    Register(n.root, Registration{Name: "a", Port: "http"}),
		"no process has the PID 999999": Register(n.root, Registration{Name: "a", Port: "1", PID: 99999999}),
	} {
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestLease(t *testing.T) {
	n := newNode(t)
	n.write(ServicesDir+"/web.conf", "PORT=1\nCHECK=none")
	n.awaitServices("web:1")
	_, lease := n.history("web")
	_, err := n.store.Revoke(t.Context(), clientv3.LeaseID(lease))
	require.NoError(t, err)
	n.awaitServices("web:1")
	n.put(service.Prefix+"web/n1/web", "edited")
	n.awaitServices("web:1")

	// A restart keeps what is still declared, without a gap; the rest expires with the old lease.
	n.write(ServicesDir+"/old.conf", "PORT=2\nCHECK=none")
	n.awaitServices("old:2 web:1")
	before, _ := n.history("web")
	n.stop()
	require.NoError(t, os.Remove(n.root.Path(ServicesDir+"/old.conf")))
	n.start()
	n.awaitServices("web:1")
	got, err := n.store.Get(t.Context(), service.Prefix+"web/n1/web")
	require.NoError(t, err)
	if after, _ := n.history("web"); after != before {
		t.Errorf("the restart deregistered the service: %s, then %s", before, after)
	}
	if puts := got.Kvs[0].Version; puts > 6 { // registration, edit, repair, restart, and a late event for the first and the last
		t.Errorf("an unchanged service was written %d times", puts)
	}

	n.systemctl("echo stopping; exit 1")
	require.NoError(t, os.MkdirAll(n.root.Path("/run/systemd/system"), 0o755))
	n.stop()
	if left, _ := n.history(""); left != "" {
		t.Errorf("after a shutdown: %s", left)
	}
}

func TestWatch(t *testing.T) {
	n := newNode(t)
	var seen atomic.Value
	defer start(t.Context(), func(ctx context.Context) {
		Watch(ctx, n.store, "web", func(instances []service.Instance) { seen.Store(fmt.Sprint(instances)) })
	})()
	watched := func() string { return fmt.Sprint(seen.Load()) }
	n.await(`^\[\]$`, watched)
	got, err := n.store.Get(t.Context(), "/")
	require.NoError(t, err)
	url := n.endpoint + "/v2/keys" + service.Prefix + "web?recursive=true"
	curl := exec.Command("curl", "-sN", "--max-time", "60", fmt.Sprint(url, "&wait=true&stream=true&waitIndex=", got.Header.Revision+1))
	out, err := curl.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, curl.Start())
	t.Cleanup(func() { _, _ = curl.Process.Kill(), curl.Wait() })
	lines := bufio.NewScanner(out)

	require.NoError(t, Register(n.root, Registration{Name: "web-2", Port: "1", Check: "none"}))
	require.NoError(t, Register(n.root, Registration{Name: "web", Port: "80", Check: "none"}))
	n.await(`^\[\{web n1 web.80.tcp \[10.77.0.1\] 80 tcp 0\}\]$`, watched)
	if listed := n.run("sh", "-c", `curl -s "$0" | jq -r '.. | .value? // empty | fromjson | "\(.addresses[0]):\(.port)"'`, url); listed != nodeAddress+":80\n" {
		t.Errorf("curl lists %s", listed)
	}
	require.NoError(t, Deregister(n.root, "web", 0))
	n.await(`^\[\]$`, watched)
	for _, action := range []string{"set", "delete"} {
		if !lines.Scan() || !strings.Contains(lines.Text(), `"action":"`+action+`"`) || !strings.Contains(lines.Text(), "/web/n1/web.80.tcp") {
			t.Errorf("curl saw %q, want %s", lines.Text(), action)
		}
	}
}
