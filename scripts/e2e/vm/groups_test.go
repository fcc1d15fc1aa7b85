//go:build full

package vm_test

import (
	"fmt"
	"strings"
)

// groups rolls configs out under real systemd. The node has the label role=web, the container web, and
// /etc/own from its own config.
func (n *node) groups() {
	t := n.t
	n.run("docker rm -f web")
	set := func(command, more, options string, want ...string) {
		t.Helper()
		quadlet := "[Container]\nImage=web\nExec=/busybox " + command + "\nPublishPort=8080:80\nStopTimeout=0\n[Install]\nWantedBy=multi-user.target\n"
		config := butaneHeader + fmt.Sprintf("storage: {files: [{path: /etc/containers/systemd/web.container, contents: {inline: %q}}]}\n%s", quadlet, more)
		output := n.pipe([]byte(config), "sudo nodectl group set web -f - "+options+" 2>&1; echo status $?")
		t.Log(string(output))
		for _, text := range want {
			if !strings.Contains(string(output), text) {
				t.Errorf("no %q in the output; the journal:\n%s", text, n.run("journalctl -n 60 --no-pager"))
			}
		}
	}
	const serve, page = "httpd -f -h /", "timeout 600 sh -c 'until curl -s localhost:8080; do sleep 1; done'"
	set(serve, "passwd: {users: [{name: app}]}", "--selector role=web --timeout 20m", "revision 1 is on 1 of 1 nodes\nstatus 0")
	n.prints(page, "from a container", "grep -c ^app: /etc/passwd", "1", "sudo nodectl config diff | grep -c 'the config' || true", "0")

	set("false", "", "--settle 1m", "web.service failed", "revision 1 is on 1 of 1 nodes\nstatus 1")
	n.prints(page, "from a container")

	set(serve, `systemd: {units: [{name: noded.service, dropins: [{name: a.conf, contents: "[Service]\nEnvironment=A=b"}]}]}`, "--settle 1s", "revision 3 is on 1 of 1 nodes\nstatus 0")
	n.prints("! grep ^app: /etc/passwd", "")

	// Without its store the node is cut off.
	set(serve, "systemd: {units: [{name: kvd.service, mask: true}]}", "--timeout 1m", "revision 4 failed", "revision 3 is on 1 of 1 nodes\nstatus 1")

	n.prints("sudo nodectl group delete web | tail -1", "web: deleted; no node has its config",
		"docker ps -q; ls /etc/containers/systemd; cat /etc/own", "own", settled, "")
}
