//go:build full

package vm_test

import "testing"

// TestQuadletWithoutBoxd is "restart by their unit" of Degraded modes (ADR 29), under real systemd.
func TestQuadletWithoutBoxd(t *testing.T) {
	t.Parallel()
	n := booted(t, nil, nil)
	n.container()
	const unit = "[Container]\nImage=web\nExec=/busybox httpd -f -h /\nPublishPort=8080:80\nStopTimeout=0\n[Service]\nType=notify\nRestart=always\nMemoryMax=1G\nNice=1\n"
	n.pipe([]byte(unit), "sudo mkdir -p /etc/containers/systemd && sudo tee /etc/containers/systemd/web.container")
	n.run("docker rm -f web && sudo systemctl daemon-reload && sudo systemctl start web")
	n.page(t)
	n.run("timeout 300 sh -c 'until sudo journalctl -t boxgenerator | grep Nice=; do sleep 1; done'")

	// Nothing but the unit asks for boxd from here on.
	pid := n.run("docker inspect -f '{{.State.Pid}}' systemd-web")
	follower := n.run("systemctl show -P MainPID web")
	n.run("sudo kill -STOP " + follower + " && sudo systemctl stop boxd.path boxd.service && sudo kill -KILL " + pid)
	n.prints("systemctl is-active boxd.service || true", "inactive")
	n.run("sudo kill -CONT " + follower)
	n.run("timeout 600 sh -c 'until test $(systemctl show -P NRestarts web) = 1; do sleep 1; done'")
	n.page(t)
}
