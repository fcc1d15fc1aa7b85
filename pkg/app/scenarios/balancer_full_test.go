//go:build full

package scenarios_test

import (
	"net"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// serveWeb makes web.service a server on port 80. A restart drops its connections, and takes a
// second. The image "wrong" starts, but responds with an error.
func (n *node) serveWeb() {
	var mu sync.Mutex
	server := &http.Server{}
	restart := func(downtime time.Duration) {
		mu.Lock()
		defer mu.Unlock()
		_ = server.Close() // as when a process is killed
		time.Sleep(downtime)
		status := http.StatusOK
		if n.configured() == "wrong" {
			status = http.StatusInternalServerError
		}
		next := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })}
		server = next
		err := n.Do(func() error {
			listener, err := net.Listen("tcp", ":80")
			if err == nil {
				go func() { _ = next.Serve(listener) }() // it ends with Close
			}
			return err
		})
		if err != nil {
			n.t.Error(err)
		}
	}
	restart(0)
	n.t.Cleanup(func() { _ = server.Close() })
	n.Systemctl = func(args []string) (string, bool) {
		if slices.Contains(args, "try-restart") {
			restart(time.Second)
		}
		return n.systemctl(args)
	}
}

func TestNoRequestFailsInARollout(t *testing.T) {
	t.Parallel()
	c, nodes := startCluster(t, 2)
	a, b := nodes[0], nodes[1]
	a.set("one", "--selector role=web")
	for _, n := range nodes {
		n.serveWeb()
		n.WriteFile("/etc/corebox/services.d/web.conf", "PORT=80\nUNIT=web.service\nTIMEOUT=1m\nCHECK=http /\n")
	}
	proxy := addNode(t, c, "join", a.MustRun("nodectl", "ticket", "--watcher"))
	balancer := clustertest.StartBalancer(proxy.Node, "web", "/", a.Node, b.Node)

	a.set("two", "", "revision 2 is on 2 of 2 nodes")
	balancer.AwaitServers(a.Node, b.Node)
	balancer.NoneFailed("a rollout")

	a.set("wrong", "--timeout 20s", "exit status 1", "service web fails its check", "status 500")
	balancer.AwaitServers(a.Node, b.Node)
	balancer.NoneFailed("a rollout that is reverted")

	a.MustRun("nodectl", "drain", "n2")
	b.Systemctl([]string{"try-restart"})
	a.MustRun("nodectl", "undrain", "n2")
	balancer.AwaitServers(a.Node, b.Node)
	balancer.NoneFailed("an operator's drain")
}
