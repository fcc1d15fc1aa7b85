//go:build full

package vm_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// hogScripts are for the node's shell and for busybox's. Each runs until it is killed.
const hogScripts = `mkdir -p /var/tmp/hogs; cd /var/tmp/hogs
test -e busybox || docker cp web:/busybox busybox
echo 'exec tail /dev/zero' >memory
echo 'mkfifo /never; while :; do (while :; do : </never & done) 2>/dev/null; done' >fork
echo 'while :; do yes "the same line again"; done' >log
echo 'while :; do dd if=/dev/zero of=/hogs/written bs=1M count=200 conv=fsync; done' >disk
`

const (
	runHog      = "docker run -d --name hog --network none -v /var/tmp/hogs:/hogs "
	removeHog   = "docker rm -f hog"
	boxdCgroups = "/sys/fs/cgroup/system.slice/boxd.service/"
	lastLogs    = "journalctl -b -o cat -n 2000 "
)

// A hog is a workload that takes all of something.
type hog struct {
	name, start string
	reached     string // succeeds when it is at its worst, or the log has named it
	stop        string
}

// survives checks that logins work beside each hog, and that the node keeps its lease and its daemons.
func (s subject) survives(hogs ...hog) {
	// A lease that has expired takes the key with it. A daemon that has died has another PID.
	const witness = "sudo kvctl get /corebox/cluster/live/corebox -w json | jq '.kvs[0].create_revision'; " +
		"systemctl show -P MainPID sshd kvd noded boxd systemd-networkd systemd-journald; systemctl show -P NRestarts updated"
	s.eventually(hogScripts, "")
	for _, hog := range hogs {
		before := s.eventually(witness, `^\d`)
		start := time.Now()
		s.run(hog.start)
		s.eventually(hog.reached, "")
		reached := time.Now()
		s.prints("sudo kvctl --command-timeout 2m put /still here", "OK", witness, before)
		s.t.Logf("%s: at its worst after %v; three logins then took %v", hog.name, reached.Sub(start).Round(time.Second), time.Since(reached).Round(time.Second))
		s.run(hog.stop)
	}
}

func (s subject) exhaustMemory() {
	s.prints("cat /sys/fs/cgroup/init.scope/memory.min "+boxdCgroups+"engine/memory.min", "16777216\n50331648")
	s.survives(hog{"a container", runHog + "web /bin/sh /hogs/memory", lastLogs + "-u boxd | grep -q 'out of memory.*container=hog'", removeHog})
}

// otherHogs lets a pod, a unit and a login take the memory, and then exhausts PIDs, the log and the disk's bandwidth.
func (s subject) otherHogs() {
	s.survives(
		hog{"a pod", runHog + "--cgroup-parent /kubepods web /bin/sh /hogs/memory", lastLogs + "-k | grep -q 'task_memcg=/kubepods/'", removeHog},
		hog{
			"a unit", "systemd-run --unit hog /var/tmp/hogs/busybox tail /dev/zero",
			lastLogs + "-u hog | grep -q 'killed by the OOM killer'", "systemctl reset-failed hog",
		},
	)
	s.prints("/var/tmp/hogs/busybox tail /dev/zero 2>/dev/null; echo $?; systemctl is-active $(grep -o 'session-.*' /proc/self/cgroup)", "137\nactive")
	s.survives(
		hog{"fork bomb", runHog + "web /bin/sh /hogs/fork", "grep -q 'max [1-9]' " + boxdCgroups + "containers/pids.events", removeHog},
		hog{"log flood", "systemd-run --unit hog sh /var/tmp/hogs/log", "journalctl -n 1 -u hog | grep -q 'same line'", "systemctl stop hog"},
	)
	// At this rate the hog saturates the disk, and not the emulated CPU.
	s.must(s.ThrottleDisk(10 << 20))
	defer func() { s.must(s.ThrottleDisk(0)) }()
	s.survives(hog{"disk hog", runHog + "web /bin/sh /hogs/disk", "docker logs hog 2>&1 | grep -q 'records out'", removeHog + "; sudo rm /var/tmp/hogs/written"})
}

func (s subject) exhaustSpace() {
	free := s.exhaust(fill, "MiB")
	defer free()
	if s.has(withCluster) { // the same check reports inodes
		s.eventually("nodectl nodes || true", `(?s)unhealthy.*12-state-space`)
	}
}

func (s subject) exhaustInodes() {
	free := s.exhaust(`for dir in $(seq 1000); do mkdir /host/$dir && cd /host/$dir && touch $(seq 2000) || break; done 2>&1 | grep -o "quota exceeded" | tail -n 1`, "inodes")
	free()
}

// exhaust lets a container fill STATE. The node says so, and its store and /etc still take writes.
func (s subject) exhaust(script, unit string) (free func()) {
	s.prints("sudo mkdir /srv/fill; docker run --name fill --network none -v /srv/fill:/host web /bin/sh -c '"+script+"'", "quota exceeded")
	s.reports(`nearly full: \d+ of \d+ ` + unit)
	s.prints("sudo kvctl put /full "+unit+" && echo written | sudo tee /etc/"+unit, "OK\nwritten", "curl -s localhost:8080", "from a container")
	return func() { s.run("sudo rm -r /srv/fill; docker rm fill") }
}

// flushRuleset does what `nft flush ruleset` does, when no process watches the host's table.
func (s subject) flushRuleset() {
	const unit = "corebox-firewall-restore"
	program := filepath.Join(s.t.TempDir(), "flush")
	command(s.t, exec.Command("go", "build", "-ldflags=-s", "-o", program, "./testdata/flush"))
	s.pipe([]byte(readConfig(s.t, program)), "cat >flush; chmod +x flush")
	s.eventually("systemctl -q is-active "+unit+".socket && ! systemctl -q is-active "+unit, "")
	s.run("sudo ./flush")
	s.eventually(lastLogs+"-u "+unit, "removed the table inet corebox-firewall")
	s.eventually(lastLogs+"-u boxd", "removed the table ip corebox-box")
}

func (s subject) loseLink() {
	const script = `networkctl down 2; while nodectl health >/run/without 2>&1; do sleep 1; done; networkctl up 2`
	s.leaveWith("systemd-run --unit down sh -c '" + script + "'")
	if report := s.eventually("! systemctl -q is-active down && cat /run/without", ""); !strings.Contains(report, "no network address") {
		s.t.Errorf("without a link, the health checks said:\n%s", report)
	}
}
