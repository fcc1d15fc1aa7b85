//go:build full

package vm_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/scripts/vm"
)

// hogs are scripts for the node's shell and for busybox's. Each runs until it is killed.
const hogs = `set -e
mkdir hogs; cd hogs
echo 'exec tail /dev/zero' >memory
echo 'mkfifo /never; while :; do (while :; do : </never & done) 2>/dev/null; done' >fork
echo 'while :; do yes "the same line again"; done' >log
echo 'while :; do dd if=/dev/zero of=/var/tmp/hog bs=1M count=200 conv=fsync; done' >disk
`

// TestSurvival runs what starves a node, and checks what confines a container. One boot serves all.
func TestSurvival(t *testing.T) {
	t.Parallel()
	// With fewer PIDs than its memory allows, the fork bomb runs out of them first.
	n := boot(t, vm.Config{DiskSize: "8G", Cmdline: "sysctl.kernel.threads-max=1200"})
	n.container()
	n.pipe([]byte(hogs), "sh")
	t.Run("AppArmor", func(t *testing.T) { n.in(t).appArmor() })
	t.Run("hogs", func(t *testing.T) { n.in(t).survivesHogs() })
	t.Run("firewall", func(t *testing.T) { n.in(t).firewallComesBack() })
	t.Run("no address", func(t *testing.T) { n.in(t).healthWithoutAddress() })
}

// eventually waits on the node until a command succeeds.
func (n *node) eventually(command string) {
	n.t.Helper()
	n.pipe([]byte("until "+command+"; do sleep 2; done"), "timeout 900 sh")
}

func (n *node) survivesHogs() {
	n.run("sudo nodectl init --subnet 10.0.2.0/24")
	n.eventually("nodectl nodes | grep -q ' healthy '")
	const (
		run     = "docker run -d --name hog --network none -v ~/hogs:/hogs --tmpfs /run -v /var/tmp:/var/tmp "
		remove  = "docker rm -f hog"
		unit    = "systemd-run --unit hog sh ~/hogs/"
		logged  = "journalctl -b -o cat -n 2000 "
		cgroups = "/sys/fs/cgroup/system.slice/boxd.service/"
		// A lease that has expired takes the key with it. A daemon that has died has another PID.
		witness = "sudo kvctl get /corebox/cluster/live/corebox -w json | jq '.kvs[0].create_revision'; " +
			"systemctl show -P MainPID sshd kvd noded boxd updated systemd-networkd systemd-journald"
	)
	before := n.run(witness)
	if strings.Contains(before, "null") {
		n.t.Fatalf("the node has no lease: %s", before)
	}
	n.prints("cat /sys/fs/cgroup/init.scope/memory.min "+cgroups+"engine/memory.min "+cgroups+"containers/pids.max", "16777216\n50331648\n585")
	for _, hog := range []struct{ name, start, reached, stop string }{
		{"memory of a container", run + "web /bin/sh /hogs/memory", logged + "-u boxd | grep -q 'out of memory.*container=hog'", remove},
		{
			"memory of a pod", run + "--cgroup-parent /kubepods web /bin/sh /hogs/memory",
			logged + "-k | grep -q 'task_memcg=/kubepods/'", remove,
		},
		{
			"memory of a unit", "systemd-run --unit hog /var/tmp/busybox tail /dev/zero",
			logged + "-u hog | grep -q 'killed by the OOM killer'", "systemctl reset-failed hog",
		},
		{"fork bomb", run + "web /bin/sh /hogs/fork", "grep -q 'max [1-9]' " + cgroups + "containers/pids.events", remove},
		{"log flood", unit + "log", "journalctl -n 1 -u hog | grep -q 'same line'", "systemctl stop hog"},
		{"disk hog", run + "web /bin/sh /hogs/disk", "docker logs hog 2>&1 | grep -q 'records out'", remove + "; sudo rm /var/tmp/hog"},
	} {
		n.run("test -e /var/tmp/busybox || docker cp web:/busybox /var/tmp/busybox")
		start := time.Now()
		n.run(hog.start)
		n.eventually(hog.reached)
		reached := time.Now()
		n.prints("sudo kvctl put /still here", "OK", "curl -s localhost:8080", "from a container", witness, before)
		n.t.Logf("%s: at its worst after %v; three logins then took %v", hog.name, reached.Sub(start).Round(time.Second), time.Since(reached).Round(time.Second))
		n.run(hog.stop)
	}
	n.t.Logf("major faults:\n%s", n.run("cd /sys/fs/cgroup; grep pgmajfault init.scope/memory.stat system.slice/{sshd,kvd,noded,updated}.service/memory.stat"))
}

func (n *node) appArmor() {
	const (
		run   = "docker run --rm --network none "
		label = " web /busybox cat /proc/self/attr/apparmor/current"
		mount = " --cap-add SYS_ADMIN web /bin/sh -c 'mount -t tmpfs none /etc 2>&1 && echo mounted; :'"
	)
	n.prints("docker exec"+label, "docker-default (enforce)",
		"docker inspect -f '{{.AppArmorProfile}}' web; docker info -f '{{index .SecurityOptions 0}}'", "docker-default\nname=apparmor",
		run+mount, "mount: mounting none on /etc failed: Permission denied",
		run+"--security-opt apparmor=unconfined"+mount, "mounted",
		run+"--privileged"+label, "unconfined",
		run+"--init --security-opt no-new-privileges --security-opt systempaths=unconfined web /bin/sh -c "+
			`'echo 0 >/proc/self/oom_score_adj && echo 8192 >/proc/sys/kernel/shmmni && ! (echo 1 >/proc/sys/kernel/sysrq) 2>/dev/null && { sleep 9 & kill $!; } && echo confined'`, "confined",
		run+"--security-opt apparmor=absent"+label+" 2>&1 | grep -o 'it is not loaded'", "it is not loaded",
		`printf 'FROM web\nRUN echo built >/made\n' | docker build -q -t built - >/dev/null && `+run+"built /busybox cat /made", "built")
}

// firewallComesBack deletes the table as `nft flush ruleset` would, after the service has exited.
func (n *node) firewallComesBack() {
	const unit = "corebox-firewall-restore"
	file := filepath.Join(n.t.TempDir(), "flush")
	command(n.t, exec.Command("go", "build", "-ldflags=-s", "-o", file, "./testdata/flush"))
	program, err := os.ReadFile(file)
	if err != nil {
		n.t.Fatal(err)
	}
	n.pipe(program, "cat >flush; chmod +x flush")
	n.run("echo 'allow tcp 22' | sudo tee /etc/corebox/firewall.conf; sudo nodectl firewall reload")
	n.eventually("systemctl -q is-active " + unit + ".socket && ! systemctl -q is-active " + unit)
	n.run("sudo ./flush")
	n.eventually("journalctl -o cat -u " + unit + " | grep -q 'removed the table inet corebox-firewall' && sudo nodectl firewall")
	n.prints("journalctl -o cat -u boxd | grep -o -m 1 'removed the table ip corebox-box'", "removed the table ip corebox-box",
		"curl -s localhost:8080", "from a container", "sudo nodectl health >/dev/null", "")
}

func (n *node) healthWithoutAddress() {
	n.run(`systemd-run --unit down sh -c 'networkctl down 2; until ! nodectl health 2>/run/without; do sleep 1; done; networkctl up 2'`)
	for deadline := time.Now().Add(10 * time.Minute); time.Now().Before(deadline); {
		if output, _ := n.try("grep -o 'no network address' /run/without && nodectl health >/dev/null && echo healthy"); output == "no network address\nhealthy" {
			return
		}
	}
	n.t.Error("the health checks did not report the missing address, or its return")
}
