//go:build full

package kubernetes

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// startedUnits are the image's enabled units that a node keeps. The others are masked, because
// many would act on the host's hardware or file system.
const startedUnits = `become.socket boxd.path boxd.socket corebox-bless.service corebox-firewall.service corebox-resolv.path
	corebox-shutdown.service corebox-slot.service dbus.socket kvd.service noded.path noded.service systemd-journal-flush.service systemd-journald.service
	systemd-journald.socket systemd-journald-dev-log.socket systemd-modules-load.service systemd-networkd.service
	systemd-networkd-wait-online.service systemd-sysctl.service systemd-tmpfiles-setup.service tmp.mount updated.service`

type node struct {
	c             *cluster
	name, address string
	dir           string // has the node's /var, and the changes to its /etc

	init    *os.Process
	exited  chan struct{} // closed when init has exited
	cgroups []cgroup
}

func (c *cluster) addNode() *node {
	number := len(c.nodes) + 1
	n := &node{c: c, name: fmt.Sprint("node", number), address: fmt.Sprint(subnet, 10+number)}
	n.dir = filepath.Join(c.dir, n.name)
	c.nodes = append(c.nodes, n)
	for _, dir := range []string{"root", "work", "var/log/journal", filepath.Dir(imitator), filepath.Dir(diskImage)} {
		c.check(os.MkdirAll(filepath.Join(n.dir, dir), 0o755))
	}
	var id [16]byte
	_, _ = rand.Read(id[:]) // it never fails
	for path, text := range map[string]string{
		"/etc/machine-id":                      fmt.Sprintf("%x\n", id),
		"/var/lib/corebox/machine-id":          fmt.Sprintf("%x\n", id),
		"/etc/hostname":                        n.name + "\n",
		"/etc/systemd/network/00-eth0.network": fmt.Sprintf("[Match]\nName=eth0\n[Network]\nAddress=%s/24\nGateway=%[2]s\nDNS=%[2]s\nLinkLocalAddressing=no\n", n.address, gateway),
		"/etc/corebox/dns.conf":                "ALLOW=" + gateway + "\n",
		"/etc/corebox/update.conf":             "REPOSITORY=http://" + gateway + "/updates\nCHECK_INTERVAL=20s\nREBOOT_STRATEGY=lock\nHEALTH_TIMEOUT=20m\n",
		"/etc/corebox/update-root.json":        c.read(filepath.Join(c.repository.Dir, release.RootFile)),
		// The disk and the swap are the host's.
		"/etc/default/kubelet": `KUBELET_EXTRA_ARGS="--fail-swap-on=false --eviction-hard=memory.available<1Mi --image-gc-high-threshold=100"` + "\n",
	} {
		c.write(n.dir+path, text)
	}
	n.maskUnits()
	n.imitateBootDisk()
	c.t.Cleanup(n.destroy)
	return n
}

func (n *node) maskUnits() {
	n.c.check(os.MkdirAll(n.dir+"/etc/systemd/system", 0o755))
	masked := map[string]bool{"corebox-fallback.service": true}
	for _, dir := range []string{"/usr/lib", "/etc"} {
		links, err := filepath.Glob(n.c.root + dir + "/systemd/system/*.wants/*")
		n.c.check(err)
		for _, link := range links {
			masked[filepath.Base(link)] = true
		}
	}
	for unit := range masked {
		if !slices.Contains(strings.Fields(startedUnits), unit) {
			n.c.check(os.Symlink("/dev/null", n.dir+"/etc/systemd/system/"+unit))
		}
	}
}

func (n *node) imitateBootDisk() {
	self, err := os.Executable()
	n.c.check(err)
	n.c.host("cp", self, n.dir+imitator)
	n.c.check(disktest.MakeImage(n.dir+diskImage, n.c.slot("1")))
	override := func(unit, settings string) {
		n.c.write(n.dir+"/etc/systemd/system/"+unit+".service.d/test.conf", "[Service]\n"+settings+"\n")
	}
	for unit, kind := range map[string]string{"updated": "exec", "corebox-slot": "oneshot", "corebox-health": "oneshot", "corebox-bless": "oneshot"} {
		override(unit, fmt.Sprintf("Type=%s\nExecStart=\nExecStart=%s %s", kind, imitator, unit))
	}
	override("corebox-shutdown", "ExecStop=\nExecStop=-/usr/bin/nodectl drain-for-shutdown")
}

// boot starts the node, which is off, with a new network namespace.
func (n *node) boot() {
	c := n.c
	version, err := disktest.Boot(n.dir + diskImage)
	c.check(err)
	c.write(n.dir+bootVersion, version)
	script, err := filepath.Abs("testdata/boot.sh")
	c.check(err)
	const start = `read -r cgroups; exec unshare --cgroup setpriv --bounding-set -sys_module,-sys_time,-sys_boot,-sys_rawio sh "$0" "$1" $cgroups`
	cmd := exec.Command("sh", "-c", start, script, c.root)
	cmd.Dir, cmd.Stderr = n.dir, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC,
		Pdeathsig:  syscall.SIGKILL, Setsid: true,
	}
	input, err := cmd.StdinPipe()
	c.check(err)
	started, exited := make(chan error), make(chan struct{})
	go func() {
		runtime.LockOSThread() // Pdeathsig follows the thread
		started <- cmd.Start()
		_ = cmd.Wait() // a power cut is a signal
		close(exited)
	}()
	c.check(<-started)
	n.init, n.exited = cmd.Process, exited

	pid := strconv.Itoa(n.init.Pid)
	mac := "02:00:00:00:00:" + strings.TrimPrefix(n.address, subnet)
	c.host("ip", "link", "add", "port"+pid, "up", "master", "switch", "type", "veth", "peer", "name", "eth0", "address", mac, "netns", pid)
	n.cgroups = c.newCgroups(filepath.Base(c.dir)+"-"+n.name, n.init.Pid)
	var line string
	for _, g := range n.cgroups {
		line += g.mountPoint + "=" + g.dir + " "
	}
	_, err = io.WriteString(input, line+"\n")
	c.check(err)
	c.await(n.name+" runs systemd", func() error {
		_, err := os.Stat("/proc/" + pid + "/root/run/corebox/resolv.conf")
		return err
	})
}

// cutPower kills every process of the node, unless it has shut down by itself.
func (n *node) cutPower() {
	if n.init == nil {
		return
	}
	_ = exec.Command("ip", "link", "delete", fmt.Sprint("port", n.init.Pid)).Run() // so that it says no goodbye; it may be gone
	_ = n.init.Kill()                                                              // it may have exited
	<-n.exited
	n.init = nil
	for _, g := range n.cgroups {
		n.c.await("the cgroups of "+n.name+" are empty", g.remove)
	}
}

func (n *node) hasShutDown() bool {
	select {
	case <-n.exited:
		return true
	default:
		return false
	}
}

func (n *node) destroy() {
	n.cutPower()
	if n.c.t.Failed() {
		logs := "../../build/logs/kubernetes-" + n.name
		n.c.host("sh", "-c", `rm -rf "$1"; mkdir -p "$1"; cp -r "$0/var/log/." "$1"`, n.dir, logs)
		n.c.t.Logf("the journal and the pods' logs of %s are in %s", n.name, logs)
	}
}

func (n *node) command(ctx context.Context, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "nsenter", "--all", "--target", strconv.Itoa(n.init.Pid), "/usr/bin/sh", "-ec", "cd; "+script)
	cmd.Env = []string{"PATH=/opt/bin:/usr/bin:/usr/sbin", "HOME=/root"}
	cmd.WaitDelay = time.Second
	return cmd
}

// try runs a script as root, and returns its output without surrounding space.
func (n *node) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(n.c.t.Context(), 30*time.Minute)
	defer cancel()
	output, err := n.command(ctx, script).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s on %s: %w: %s", script, n.name, err, output)
	}
	return strings.TrimSpace(string(output)), err
}

func (n *node) run(script string) string {
	n.c.t.Helper()
	output, err := n.try(script)
	n.c.check(err)
	return output
}

// await repeats a script until it succeeds and prints the text.
func (n *node) await(text, script string) {
	n.c.t.Helper()
	n.c.await(fmt.Sprintf("%s prints %q", n.name, text), func() error {
		output, err := n.try(script)
		if err == nil && !strings.Contains(output, text) {
			return fmt.Errorf("%s printed: %s", script, output)
		}
		return err
	})
}

// awaitLines repeats a script until so many lines of its output match a pattern.
func (n *node) awaitLines(want int, pattern, script string) {
	n.c.t.Helper()
	n.c.await(fmt.Sprintf("%d lines match %q", want, pattern), func() error {
		output, err := n.try(script)
		if err == nil && len(regexp.MustCompile(pattern).FindAllString(output, -1)) != want {
			return fmt.Errorf("%s printed:\n%s", script, output)
		}
		return err
	})
}

// apply creates the objects of a file in testdata.
func (n *node) apply(file string) {
	n.c.t.Helper()
	n.c.write(n.dir+"/var/root/"+file, n.c.read("testdata/"+file))
	n.await("", "kubectl apply -f "+file)
}
