package sshd

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// inOwnNamespaces runs the calling test again with mounts and a network of its own, and reports
// whether this is that run.
func inOwnNamespaces(t *testing.T) bool {
	need.Programs(t, "ip")
	const marker = "SSHD_TEST_NAMESPACES"
	need.Root(t)
	if os.Getenv(marker) != "" {
		if out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return true
	}
	t.Parallel()
	child := exec.Command(os.Args[0], "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$", "-test.v")
	child.Env = append(os.Environ(), marker+"=1")
	child.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET}
	out, err := child.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Logf("%s", out)
	return false
}

// moveToState puts the node's files on an ext4 of their own at var, with etc as an overlay.
func (n *node) moveToState() {
	n.run("sh", "-ec", `cd "$1"; truncate -s 16M state; mkfs.ext4 -q state; mkdir var lower
		mount -o loop state var; mkdir var/work; mv etc home hostkeys var; mkdir etc; ln -s var/home var/hostkeys .
		mount -t overlay -o "lowerdir=$1/lower,upperdir=$1/var/etc,workdir=$1/var/work" overlay etc`, "sh", n.dir)
	n.t.Cleanup(func() { n.run("umount", "--lazy", n.dir+"/etc", n.dir+"/var") })
}

// failState puts ext4 into the state that it has after an error.
func (n *node) failState() {
	const shutdown, flushLogOnly = 0x8004587d, 1 // EXT4_IOC_SHUTDOWN
	state, err := os.Open(n.dir + "/var")
	n.try(err)
	n.try(unix.IoctlSetPointerInt(int(state.Fd()), shutdown, flushLogOnly))
	n.try(state.Close())
	for _, name := range []string{"etc/passwd", "hostkeys/ssh_host_ed25519_key"} {
		if _, err := os.ReadFile(filepath.Join(n.dir, name)); err == nil {
			n.t.Fatalf("%s can still be read", name)
		}
	}
}

// awaitCopy waits until the daemon has copied a file with this text.
func (n *node) awaitCopy(text string) {
	for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		names, err := filepath.Glob(n.dir + "/run/corebox/standby/*[0-9]")
		n.try(err)
		for _, name := range names {
			if copied, _ := os.ReadFile(name); strings.Contains(string(copied), text) { // it may be gone
				return
			}
		}
	}
	n.t.Fatalf("there is no copy of %q", text)
}

func startNodeOnState(t *testing.T) *node {
	n := startNode(t, "--patient")
	n.stop()
	n.write("etc/ssh/sshd_config.d/a.conf", "ForceCommand echo forced\n")
	n.moveToState()
	n.try(os.RemoveAll(n.dir + "/run/corebox"))
	return n
}

func TestLoginSurvivesFailedState(t *testing.T) {
	if !inOwnNamespaces(t) {
		return
	}
	n := startNodeOnState(t)
	n.write("home/.ssh/authorized_keys", "")
	n.start("--patient")
	n.awaitCopy("tester:x:")
	n.authorize("") // nobody logs in between this and the failure
	n.awaitCopy(n.publicKey)
	// This evicts the names that nobody holds. Newer versions of mount would repeat the options, which an overlay refuses.
	n.try(unix.Mount("", n.dir+"/etc", "", unix.MS_REMOUNT, ""))
	n.failState()
	expect(t, "after the failure", n.output("echo in"), "forced")
	n.stop()
	n.start("--patient")
	expect(t, "after a restart", n.output("echo in"), "forced")
}

func TestFailedStateRevivesNothing(t *testing.T) {
	for name, revoke := range map[string]func(*node){
		"nothing":         func(*node) {},
		"key replaced":    func(n *node) { n.write("home/.ssh/authorized_keys", strings.Repeat("#", len(n.publicKey))) },
		"file removed":    func(n *node) { n.try(os.Remove(n.home + "/.ssh/authorized_keys")) },
		"directory moved": func(n *node) { n.try(os.Rename(n.home+"/.ssh", n.home+"/old")) },
		"account expired": func(n *node) { n.write("etc/shadow", "tester:!::::::1:\n") },
		"account removed": func(n *node) { n.write("etc/passwd", "root:x:0:0::/:/bin/sh\n") },
	} {
		t.Run(name, func(t *testing.T) {
			if !inOwnNamespaces(t) {
				return
			}
			n := startNodeOnState(t)
			n.start("--patient")
			n.awaitCopy(n.publicKey)
			n.stop() // so that it cannot notice
			revoke(n)
			n.failState()
			n.start("--patient")
			out, err := n.ssh(nil, "true").CombinedOutput()
			if name == "nothing" {
				n.try(err)
			} else if err == nil || !strings.Contains(string(out), "Permission denied") {
				t.Errorf("%v, %s", err, out)
			}
		})
	}
}

// A daemon that cannot see its drop-ins must not start without their restrictions.
func TestFailedStateHidesNoSettings(t *testing.T) {
	if !inOwnNamespaces(t) {
		return
	}
	n := startNodeOnState(t)
	n.failState()
	out, err := (&exec.Cmd{Path: "/proc/self/exe", Args: []string{"sshd", "-t", "--root=" + n.dir}}).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "input/output error") {
		t.Errorf("%v, %s", err, out)
	}
}

func TestTemporaryHostKeys(t *testing.T) {
	if !inOwnNamespaces(t) {
		return
	}
	n := startNodeOnState(t)
	n.run("sh", "-ec", `rm "$1"/hostkeys/* "$1/known"; mount -o remount,bind,ro "$1/var"`, "sh", n.dir)
	n.start("--patient")
	n.trust(n.dir + "/run/corebox/ssh")
	expect(t, "with a read-only STATE", n.output("echo in"), "forced")
}
