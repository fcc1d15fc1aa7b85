package lab

import (
	"context"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/corebox-os/corebox/scripts/vm"
)

// patience is for one step of a guest under emulation on a busy host.
const patience = 20 * time.Minute

// A Node is a VM that can reach the lab's repository and nothing else.
type Node struct {
	*vm.Machine
	lab *Lab
	dir string
}

// Start powers a node on. Its console is logged to build/logs.
func (l *Lab) Start(image string) *Node {
	l.t.Helper()
	return l.StartOn(image, func(publicKey string) vm.Config {
		return vm.Config{Secrets: map[string]string{"ssh.authorized_keys.core": publicKey}}
	})
}

// StartOn is Start on other hardware, whose config must let the key log in as core.
func (l *Lab) StartOn(image string, hardware func(publicKey string) vm.Config) *Node {
	l.t.Helper()
	n := &Node{lab: l, dir: l.t.TempDir()}
	l.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", n.dir+"/key")
	public, err := os.ReadFile(n.dir + "/key.pub")
	l.check(err)
	logs := filepath.Join(l.checkout, "build/logs")
	l.check(os.MkdirAll(logs, 0o755))
	log, err := os.Create(filepath.Join(logs, strings.ReplaceAll(l.t.Name(), "/", "-")+".log"))
	l.check(err)
	config := hardware(strings.TrimSpace(string(public)))
	config.Arch, config.Image, config.Dir, config.DiskSize = l.Arch, image, n.dir, "6G"
	config.Accel, config.Log, config.Cmdline = l.Accel, log, "systemd.show_status=yes"
	servers := l.Servers()
	maps.Copy(servers, config.Servers)
	config.Servers = servers
	n.Machine, err = vm.New(l.t.Context(), config)
	l.check(err)
	l.t.Cleanup(func() {
		n.PowerCut()
		_ = log.Close()
	})
	return n
}

// Servers is the vm.Config.Servers with which a node reaches the repository.
func (l *Lab) Servers() map[int]int {
	return map[int]int{80: l.server.Listener.Addr().(*net.TCPAddr).Port}
}

// Expect waits for a pattern on the console.
func (n *Node) Expect(pattern string) string {
	n.lab.t.Helper()
	ctx, cancel := context.WithTimeout(n.lab.t.Context(), patience)
	defer cancel()
	match, err := n.Console.Expect(ctx, pattern)
	if err != nil {
		status, _ := n.Try(nil, "updatectl status; journalctl -n 30 -u updated -u corebox-health")
		n.lab.t.Fatalf("%v\n%s", err, status)
	}
	return match[0]
}

// Blessed waits for the next healthy boot, which has to be of a version.
func (n *Node) Blessed(version string) {
	n.lab.t.Helper()
	n.Expect(`Finished .*corebox-bless\.service`)
	n.Want("nodectl status; updatectl history || true", `^running  `+regexp.QuoteMeta(version)+`\b`)
}

// Try runs a command as root and returns both of its output streams.
func (n *Node) Try(input io.Reader, command string) (string, error) {
	port, err := n.Port(22)
	if err == nil {
		err = vm.WriteSSHConfig(n.dir+"/ssh", n.dir+"/key", port)
	}
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(n.lab.t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "ssh", "-F", n.dir+"/ssh", "-o", "ServerAliveInterval=10", "-o", "ServerAliveCountMax=30", "corebox", "become sh -ec "+quote(command))
	cmd.Stdin = input
	output, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(output)), err
}

func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// Run runs a command that has to succeed.
func (n *Node) Run(command string) string {
	n.lab.t.Helper()
	return n.Want(command, "")
}

// Want runs a command that has to succeed with output that matches a pattern.
func (n *Node) Want(command, pattern string) string {
	n.lab.t.Helper()
	output, err := n.Try(nil, command)
	if err != nil || !regexp.MustCompile(pattern).MatchString(output) {
		n.lab.t.Fatalf("on the node, %s: want %q, got (%v):\n%s", command, pattern, err, output)
	}
	return output
}

// Await repeats a command until its output matches a pattern.
func (n *Node) Await(command, pattern string) string {
	n.lab.t.Helper()
	wanted := regexp.MustCompile(pattern)
	for start := time.Now(); time.Since(start) < patience/2 && n.lab.t.Context().Err() == nil; time.Sleep(2 * time.Second) {
		if output, err := n.Try(nil, command); err == nil && wanted.MatchString(output) {
			return output
		}
	}
	return n.Want(command, pattern)
}

// Reboot runs a command that reboots the node, which may cut its connection short.
func (n *Node) Reboot(command string) {
	n.lab.t.Helper()
	if output, err := n.Try(nil, command); err != nil && strings.Contains(output, "updatectl: cannot") {
		n.lab.t.Fatalf("on the node, %s: %v\n%s", command, err, output)
	}
}

// Copy puts an executable copy of a file on the node.
func (n *Node) Copy(file, to string) {
	n.lab.t.Helper()
	f, err := os.Open(file)
	n.lab.check(err)
	if output, err := n.Try(f, "cat >"+quote(to)+"; chmod +x "+quote(to)); err != nil {
		n.lab.t.Fatalf("cannot copy %s: %v\n%s", file, err, output)
	}
	n.lab.check(f.Close())
}

// AddData stores a key, and starts a container that keeps a file in a volume.
func (n *Node) AddData() {
	n.lab.t.Helper()
	n.Run(`kvctl put /greeting hello
tar -C / -c usr/lib/os-release | box import - app
box run -d --name app --restart always --stop-signal KILL -v /usr/bin:/bin:ro -v data:/data app sleep 1000000
box exec app sh -c 'echo precious >/data/file; sync'`)
}

// CheckData finds what AddData left.
func (n *Node) CheckData() string {
	n.lab.t.Helper()
	return n.Await("kvctl get /greeting --print-value-only; box exec app cat /data/file", "^hello\nprecious$")
}
