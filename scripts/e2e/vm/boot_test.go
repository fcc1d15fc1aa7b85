package vm_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/vm"
)

// TestNode boots once and looks at everything that needs no other boot.
func TestNode(t *testing.T) {
	need.Build(t)
	t.Parallel()
	server := echoServer(t)
	n := boot(t, vm.Config{DiskSize: "8G", Ports: map[int]int{2379: 0}, Servers: map[int]int{80: server}})
	blocks, err := n.TranslatedBlocks()
	if err != nil {
		t.Error(err)
	}
	t.Logf("first boot: %d translated blocks from power-on to the blessing", blocks)

	t.Run("console", func(t *testing.T) {
		n := n.in(t)
		n.Console.Send("\r")
		n.expect(`core@corebox:~\$`)
		n.Console.Send("echo $((6*7)) is the answer\r")
		n.expect(`42 is the answer`)
	})
	t.Run("root is verified and read-only", func(t *testing.T) {
		n := n.in(t)
		root := strings.Fields(n.run("grep ' / ' /proc/mounts"))
		if !strings.HasPrefix(root[0], "/dev/mapper/") && !strings.HasPrefix(root[0], "/dev/dm-") || root[2] != "erofs" || !strings.HasPrefix(root[3], "ro") {
			t.Errorf("/ is mounted as %q", root)
		}
		if output, err := n.try("become touch /usr/bin/new"); err == nil || !strings.Contains(output, "read-only file system") {
			t.Errorf("root could write to /usr: %v %s", err, output)
		}
	})
	t.Run("programs", func(t *testing.T) {
		n := n.in(t)
		var others []string
		for line := range strings.Lines(n.run(`find /usr/bin ! -type d -printf '%f %l\n'`)) {
			name, target, _ := strings.Cut(strings.TrimSpace(line), " ")
			if name != "corebox" && target != "corebox" && !strings.Contains(target, "lib/systemd/") && !systemdPrograms[name] {
				others = append(others, name+" -> "+target)
			}
		}
		if len(others) > 0 {
			t.Errorf("programs that are neither corebox nor systemd's: %q", others)
		}
	})
	t.Run("health", func(t *testing.T) {
		n := n.in(t)
		if failed := n.run("become systemctl --failed --no-legend --plain"); failed != "" {
			t.Errorf("failed units:\n%s", failed)
		}
		if state := n.run("become systemctl is-system-running --wait"); state != "running" {
			t.Errorf("the system is %s", state)
		}
		n.run("become nodectl health")
		if status := n.run("nodectl status"); !strings.HasPrefix(status, "running  ") {
			t.Error(status)
		}
	})
	t.Run("idle", func(t *testing.T) { idle(t, n.in(t)) })
	t.Run("network", func(t *testing.T) { n.in(t).network(server) })
	t.Run("system bus", func(t *testing.T) { n.in(t).systemBus() })
	t.Run("state has grown", func(t *testing.T) {
		n := n.in(t)
		size, err := strconv.Atoi(n.run("df -m /var | tail -1 | tr -s ' ' | cut -d ' ' -f 2"))
		if err != nil || size < 4000 {
			t.Errorf("/var has %d MiB of the 8 GiB disk, %v", size, err)
		}
	})
	t.Run("ssh pipe", func(t *testing.T) {
		n := n.in(t)
		output := n.pipe([]byte("for i in 1 2 3; do echo line $i; done | grep -v 2\n"), "sh")
		if string(output) != "line 1\nline 3\n" {
			t.Errorf("%q", output)
		}
	})
	t.Run("scp and sftp", func(t *testing.T) {
		n := n.in(t)
		dir := t.TempDir()
		sent, back := filepath.Join(dir, "sent"), filepath.Join(dir, "back")
		data := make([]byte, 3<<20)
		rand.Read(data)
		if err := os.WriteFile(sent, data, 0o600); err != nil {
			t.Fatal(err)
		}
		if output, err := n.client("scp", sent, "corebox:copied").CombinedOutput(); err != nil {
			t.Fatalf("scp: %v\n%s", err, output)
		}
		sftp := n.client("sftp", "-b", "-", "corebox")
		sftp.Stdin = strings.NewReader("get copied " + back + "\n")
		if output, err := sftp.CombinedOutput(); err != nil {
			t.Fatalf("sftp: %v\n%s", err, output)
		}
		if got, err := os.ReadFile(back); err != nil || !bytes.Equal(got, data) {
			t.Errorf("the file came back with %d bytes, want %d: %v", len(got), len(data), err)
		}
	})
	t.Run("store", func(t *testing.T) {
		n := n.in(t)
		if output := n.store("-X", "PUT", "-d", "value=kept"); !strings.Contains(output, `"action":"set"`) {
			t.Error(output)
		}
		port, err := n.Port(2379)
		if err != nil {
			t.Fatal(err)
		}
		if output := command(t, exec.Command("etcdctl", "--endpoints", fmt.Sprintf("127.0.0.1:%d", port), "get", "/message")); output != "/message\nkept\n" {
			t.Errorf("etcdctl, from outside: %q", output)
		}
		if output := n.run("curl -s -d '{\"key\":\"L21lc3NhZ2U=\"}' http://localhost:2379/v3/kv/range"); !strings.Contains(output, `"value":"a2VwdA=="`) {
			t.Errorf("the other API, on the node: %s", output)
		}
	})
	t.Run("container", func(t *testing.T) {
		n := n.in(t)
		n.container()
		n.page(t)
		n.limited(t)
		n.scoped(t)
		n.mighty(t)
		n.engine(t)
	})
	t.Run("toolbox", func(t *testing.T) { n.in(t).toolbox() })
	t.Run("reserved space", func(t *testing.T) { n.in(t).reservedSpace() })
	t.Run("no timeouts", func(t *testing.T) { n.in(t).noTimeouts() })
	t.Run("power off and on", func(t *testing.T) {
		n := n.in(t)
		n.expectHugePages("never")
		n.run(enableHugePages)
		n.expectHugePages("madvise")
		id := n.run("cat /etc/machine-id; echo kept > note; sync")
		if output, _ := n.try("poweroff 2>&1 | sed 's/^/error: /'"); strings.Contains(output, "error: ") { // the session may be cut
			t.Fatal(output)
		}
		if err := n.Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(n.Console.String(), "Failed unmounting") {
			t.Error("the console says that a file system could not be unmounted")
		}
		// The first copy of the partition table is lost meanwhile.
		command(t, exec.Command("qemu-io", "-c", "write -P 0 512 16k", n.Disk))
		if err := n.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		n.up()
		if again := n.run("cat /etc/machine-id"); again != id {
			t.Errorf("machine-id was %s, is %s", id, again)
		}
		n.expectHugePages("madvise")
		if note := n.run("cat note"); note != "kept" {
			t.Errorf("the note is %q", note)
		}
		if output := n.store(); !strings.Contains(output, `"value":"kept"`) {
			t.Errorf("the store after the power was off: %s", output)
		}
		n.page(t)
		if strings.Contains(n.Console.String(), "(ttyS0) 172.17.0.1") {
			t.Error("above the login prompt stands the address of the containers' network")
		}
	})
	t.Run("lost ESP", func(t *testing.T) {
		n := n.in(t)
		n.run("become head -c 1M /dev/vda1 > esp; head -c 1M /dev/zero | become tee /dev/vda1 > /dev/null")
		output, err := n.try("become nodectl bless")
		if err == nil || !strings.Contains(output, "cannot open the EFI system partition") || !strings.Contains(output, "copied from a node with the same version") {
			t.Errorf("blessing without an ESP: %v %s", err, output)
		}
		n.run("become nodectl health") // what runs keeps running
		n.run("become tee /dev/vda1 < esp > /dev/null; become nodectl bless")
	})
}

// services are the processes that run on a node when nobody is logged in.
var services = []string{"kvd", "sshd", "systemd", "systemd-journal", "systemd-network", "systemd-timesyn", "systemd-udevd"}

// idle holds what a node needs for itself. `make bench` calls it for what it prints.
func idle(t *testing.T, n *node) {
	n.run("become systemctl is-system-running --wait")
	restingUpdater(n)
	// Neither the kernel's threads, in no group, nor what belongs to people. Some end meanwhile.
	list := `cat $(grep -sLE '^0::/$|/user.slice/|getty|corebox-diagnose' /proc/[0-9]*/cgroup | sed 's/cgroup$/comm/') 2> /dev/null; true`
	var running []string
	for name := range strings.Lines(n.run(list)) {
		if name = strings.TrimSpace(name); !strings.HasPrefix(name, "(") { // udev's workers come and go
			running = append(running, name)
		}
	}
	slices.Sort(running)
	if !slices.Equal(running, services) {
		t.Errorf("these processes run: %q\nand these are to:    %q", running, services)
	}
	prompt, err := strconv.Atoi(n.run("become systemctl show --value -P ActiveEnterTimestampMonotonic serial-getty@ttyS0.service"))
	if err != nil {
		t.Error(err)
	}
	t.Logf("an idle node has %d processes; from the kernel's start to a login it took %.1f s", len(running), float64(prompt)/1e6)
	if slack := n.run("cat /proc/self/timerslack_ns"); slack != "50000" {
		t.Errorf("a session's timers may be %s ns late: it has inherited that from init", slack)
	}
	n.logBootCost()
	t.Logf("what took longest:\n%s", n.run("become systemd-analyze blame | head -12"))
}

// restingUpdater leaves the updater at rest, after it has started for each reason but its timer, which TestUpdate has.
func restingUpdater(n *node) {
	const (
		awaitRest = "become timeout 600 sh -c 'until [ $(systemctl is-active updated) = inactive ]; do sleep 2; done'"
		lastStart = "systemctl show -P ExecMainStartTimestampMonotonic updated"
		triggers  = "become systemctl is-active updated.socket updated.timer updated.path; true"
	)
	for _, reason := range []string{
		"curl -fsS --unix-socket /run/corebox/updated.sock http://updated/v1/status",
		"become mkdir -p /etc/corebox/update.conf.d; become touch /etc/corebox/update.conf.d/empty.conf",
		"become systemctl restart updated",
	} {
		before := n.run(awaitRest + "; become " + lastStart)
		n.run(reason + "; become timeout 120 sh -c 'while [ $(" + lastStart + ") = " + before + " ]; do sleep 1; done'")
	}
	if states := n.run(awaitRest + "; become systemctl stop updated; " + triggers); states != "inactive\ninactive\ninactive" {
		n.t.Errorf("after a stop of the updater, what starts it is %q", states)
	}
	if states := n.run("become systemctl start updated; " + awaitRest + "; " + triggers); states != "active\nactive\nactive" {
		n.t.Errorf("while the updater rests, what starts it is %q", states)
	}
}

// systemdPrograms are those on PATH that come with systemd.
var systemdPrograms = map[string]bool{
	"systemctl": true, "journalctl": true, "networkctl": true, "udevadm": true, "systemd-analyze": true,
	"systemd-tmpfiles": true, "systemd-run": true, "systemd-cgls": true, "systemd-cgtop": true, "systemd-cat": true,
	"systemd-notify": true, "systemd-escape": true, "systemd-detect-virt": true,
}
