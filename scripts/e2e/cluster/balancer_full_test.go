//go:build full

package cluster

import (
	"syscall"
	"testing"

	"github.com/corebox-os/corebox/pkg/cluster/clustertest"
)

// TestNoRequestFailsInARollingUpdate sends requests through HAProxy while the containers behind it
// are restarted, and while their nodes update and reboot. No node has a hook.
func TestNoRequestFailsInARollingUpdate(t *testing.T) {
	s := &soak{t: t, cluster: clustertest.New(t), updater: "gated-updated"}
	s.createRepository()
	s.start()
	var servers []*clustertest.Node
	for _, n := range s.nodes {
		n.Systemctl = n.systemctl
		n.WriteFile("/image/index.html", "shop")
		n.MustRun("sh", "-c", "tar -C image -c . | box import - shop")
		// httpd as init ignores SIGTERM, and the test binary, which --init would mount, needs shared libraries.
		n.MustRun("box", "run", "--detach", "--name", "shop", "--restart", "always", "--network", "host", "--stop-signal", "KILL", "--label", "io.corebox.service.port=8000",
			"shop", "/bin/busybox", "httpd", "-f", "-p", "8000", "-h", "/")
		t.Cleanup(func() {
			halt(n.boxd, syscall.SIGKILL)
			s.startEngine(n) // the test may have ended while it was down
			n.MustRun("box", "rm", "--force", "shop")
		})
		servers = append(servers, n.Node)
	}
	proxy := s.cluster.Add()
	proxy.PowerOn()
	proxy.MustRun("nodectl", "join", s.nodes[0].MustRun("nodectl", "ticket", "--watcher"))
	balancer := clustertest.StartBalancer(proxy, "shop", "/index.html", servers...)

	for _, n := range s.nodes {
		n.MustRun("box", "stop", "shop")
		n.MustRun("box", "start", "shop")
	}
	balancer.AwaitServers(servers...)
	balancer.NoneFailed("the restarts of the containers")

	version := s.publish()
	for range s.nodes {
		s.rebootThroughGate(s.awaitRebootRequest(), version, "web", "shop")
	}
	for _, n := range s.nodes {
		clustertest.Eventually(t, func() error { return s.settled(n, version, "update from 1") })
	}
	balancer.AwaitServers(servers...)
	balancer.NoneFailed("the rolling update")
}
