//go:build full

package application

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

const idleProject = `x-corebox: {settle: 0s, timeout: 10m}
x-service: &service {image: registry.test/busybox:1, init: true, restart: unless-stopped}
services:
  web: {<<: *service, command: [httpd, -f, -p, "80"], ports: ["8080:80"], volumes: [/data]}
  worker: {<<: *service, command: [sleep, "9999999"], x-corebox: {standby: true, ttl: 2m}}
`

// TestIdleNode counts what a cluster of one does while its application has no work.
func TestIdleNode(t *testing.T) {
	need.Programs(t, "strace")
	build := sequence.Build(t)
	o := &operator{site: newSite(lab.NewOf(t, build)), binary: build + "/corebox"}
	o.addNode().PowerOn()
	o.push("registry.test/busybox:1", o.layer(nil), v1.Config{})
	n := o.formClusterOfOne()
	n.Await("", "nodectl settings --heartbeat 30s") // strace on a busy host must not cost the node its lease
	o.Write(o.Dir+"/shop/compose.yaml", idleProject)
	o.succeed("group", "set", "shop", "-f", "shop")
	awaitHolder(o.Lab, "shop-worker")
	n.Await(" healthy ", "nodectl nodes")

	o.Step("a minute has at most 2 programs and 8 flushes", func() {
		trace(o.Lab, n, "15") // the deploy's last writes
		calls := trace(o.Lab, n, "62")
		o.T.Log(calls)
		require.LessOrEqual(o.T, strings.Count(calls, "execve("), 2)
		// On ext4, a sync flushes the disk twice. So does the commit of a changed mode, and that of the probe of STATE.
		require.LessOrEqual(o.T, len(regexp.MustCompile(`(sync|chmod)\w*\(`).FindAllString(calls, -1)), 3)
	})
	o.Step("the checks find faults, with and without systemd's socket", func() {
		n.Run(`systemctl stop systemd-networkd.socket systemd-networkd.service
			printf '[Mount]\nWhat=/absent\nWhere=/var/my-data\n' >'/etc/systemd/system/var-my\x2ddata.mount'
			systemctl add-requires local-fs.target 'var-my\x2ddata.mount'`)
		for _, user := range []string{"root", "core"} {
			output := n.Run("! sudo -u " + user + " nodectl health")
			require.Contains(o.T, output, "/absent is not mounted at /var/my-data")
			require.Contains(o.T, output, "systemd-networkd.service is inactive")
		}
		n.Await("failed health checks: 15-mounts, 20-units", "nodectl nodes")
		n.Run("rm -r /etc/systemd/system/*-fs.target.requires; systemctl daemon-reload; systemctl start systemd-networkd.service")
		n.Await(" healthy ", "nodectl nodes")
		n.Run("nodectl health; sudo -u core nodectl health")
	})
	o.Step("noded stops before kvd", func() {
		n.ShutDown()
		o.Boot()
		log := n.Run("journalctl -b -1 -o cat -u noded -u kvd")
		require.Regexp(o.T, `(?s)Stopped [^\n]*Cluster agent.*Stopping [^\n]*Replicated`, log)
		require.NotContains(o.T, log, "cannot deregister")
	})
}

// trace returns the system calls with which a node's processes start programs or flush the disk.
func trace(l *lab.Lab, n *lab.Node, seconds string) string {
	file := filepath.Join(l.T.TempDir(), "trace")
	cmd := exec.Command("timeout", "--signal=INT", seconds, "strace", "-f", "-y", "-o", file, "-e", "signal=none", "-e", "trace=/execve|sync|chmod")
	own, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", n.Pid()))
	l.Check(err)
	processes, err := filepath.Glob("/proc/[0-9]*")
	l.Check(err)
	for _, process := range processes {
		if namespace, _ := os.Readlink(process + "/ns/pid"); namespace == own { // it may have exited
			cmd.Args = append(cmd.Args, "-p", filepath.Base(process))
		}
	}
	output, _ := cmd.CombinedOutput() // the timeout ends it
	require.Equal(l.T, 124, cmd.ProcessState.ExitCode(), "%s", output)
	require.GreaterOrEqual(l.T, strings.Count(string(output), "attached"), 6, "%s", output)
	inMemory := regexp.MustCompile(`.*\(\d+</run/.*\n`)
	return inMemory.ReplaceAllString(l.Read(file), "")
}
