package agent

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/cluster/caller/callertest"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/model/layout"
	prerequisite "github.com/corebox-os/corebox/pkg/testbed/need"
)

// serving moves the test into a network namespace, and returns when a component listens on its port there.
func serving(t *testing.T, run func(context.Context, *Env) error, port int) (f fixture, c *callertest.Cluster, dial func(*tls.Certificate) *tls.Conn) {
	prerequisite.Root(t)
	c = callertest.New(t)
	f = newFixture(t, local.State{Trust: c.Trust})
	own := c.Issue(callertest.Name, callertest.ID, layout.Node)
	f.write(local.NodeFile, get(pki.EncodeKey(own.PrivateKey.(*ecdsa.PrivateKey)))+pki.Encode(c.Chain(own)...))
	f.write(local.CAFile, c.Trust.CAs)

	runtime.LockOSThread() // the thread ends with the test
	f.must(unix.Unshare(unix.CLONE_NEWNET))
	f.must(netlink.LinkSetUp(get(netlink.LinkByName("lo"))))
	namespace := get(os.Open("/proc/thread-self/ns/net"))
	f.start(func(ctx context.Context) {
		runtime.LockOSThread() // the same
		if err := errors.Join(unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET), namespace.Close()); err != nil {
			panic(err)
		}
		if err := run(ctx, f.Env); ctx.Err() == nil {
			panic(err)
		}
	})
	return f, c, func(pair *tls.Certificate) *tls.Conn {
		for {
			if conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port)); err == nil {
				t.Cleanup(func() { _ = conn.Close() }) // the server may have reset it
				config := c.ClientTLS(pair)
				config.ServerName = "localhost"
				return tls.Client(conn, config)
			}
			<-time.After(time.Millisecond)
		}
	}
}

// ping returns the status of a response, or 0.
func ping(conn net.Conn) int {
	_, _ = io.WriteString(conn, "GET /_ping HTTP/1.1\r\nHost: node\r\n\r\n") // the read fails too
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil || response.Body.Close() != nil {
		return 0
	}
	return response.StatusCode
}

func TestDockerPortFollowsRevocations(t *testing.T) {
	f, c, dial := serving(t, runDocker, layout.EnginePort)
	socket := f.Root.Path(boxconn.Socket)
	f.must(os.MkdirAll(filepath.Dir(socket), 0o755))
	boxd := &httptest.Server{Listener: get(net.Listen("unix", socket)), Config: &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}}
	boxd.Start()
	defer boxd.Close()
	for name, caller := range c.Callers(layout.Operator) {
		if got := ping(dial(caller.Certificate)); (got == http.StatusOK) != (caller.Allowed || name == "role engine") {
			t.Errorf("%s: got %d", name, got)
		}
	}
	if got := ping(dial(c.Issue("bob", "1", layout.Reader))); got != http.StatusForbidden {
		t.Errorf("a reader gets %d", got)
	}
	conn := dial(c.Issue("alice", "stolen", layout.Operator))
	if got := ping(conn); got != http.StatusOK {
		t.Fatalf("got %d", got)
	}
	f.state.update(func(s local.State) local.State {
		s.Trust.Revoked = map[string]time.Time{"stolen": {}}
		return s
	})
	_, _ = io.ReadAll(conn) // returns when the server ends the connection, in whichever way
}
