package lab

import (
	_ "embed" // for bootScript
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

//go:embed boot.sh
var bootScript string

// PowerOn starts the node, which is off, with a new network namespace.
func (n *Node) PowerOn() {
	l := n.l
	version, err := disktest.Boot(n.Dir + diskImage)
	l.Check(err)
	l.Write(n.Dir+bootVersion, version)
	const start = `read -r cgroups; exec unshare --cgroup setpriv --bounding-set -sys_module,-sys_time,-sys_boot,-sys_rawio sh -c "$0" boot "$1" $cgroups`
	cmd := exec.Command("sh", "-c", start, bootScript, l.root)
	cmd.Dir, cmd.Stderr = n.Dir, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC,
		Pdeathsig:  syscall.SIGKILL, Setsid: true,
	}
	input, err := cmd.StdinPipe()
	l.Check(err)
	started, exited := make(chan error), make(chan struct{})
	go func() {
		runtime.LockOSThread() // Pdeathsig follows the thread
		started <- cmd.Start()
		_ = cmd.Wait() // a power cut is a signal
		close(exited)
	}()
	l.Check(<-started)
	n.init, n.exited = cmd.Process, exited

	pid := strconv.Itoa(n.init.Pid)
	n.connect()
	n.cgroups = l.newCgroups(filepath.Base(l.Dir)+"-"+n.Name, n.init.Pid)
	var line string
	for _, g := range n.cgroups {
		line += g.mountPoint + "=" + g.dir + " "
	}
	_, err = io.WriteString(input, line+"\n")
	l.Check(err)
	l.poll(n.Name+" runs systemd", func() error {
		_, err := os.Stat("/proc/" + pid + "/root/run/corebox/resolv.conf")
		return err
	})
}

func (n *Node) connect() {
	l, pid := n.l, strconv.Itoa(n.init.Pid)
	mac := "02:00:00:00:00:" + n.Address[strings.LastIndexByte(n.Address, '.')+1:]
	if !l.Routed {
		l.Host("ip", "link", "add", n.port(), "up", "master", "switch", "type", "veth", "peer", "name", "eth0", "address", mac, "netns", pid)
		return
	}
	const mtu = "1400" // as in a cloud
	l.Write("/proc/sys/net/ipv4/ip_forward", "1")
	l.Host("ip", "link", "add", n.port(), "up", "mtu", mtu, "type", "veth", "peer", "name", "eth0", "mtu", mtu, "address", mac, "netns", pid)
	l.Host("ip", "address", "add", n.router+"/24", "dev", n.port())
}

func (n *Node) port() string { return fmt.Sprint("port", n.init.Pid) }

// CutPower kills every process of the node, unless it has shut down by itself.
func (n *Node) CutPower() {
	if n.init == nil {
		return
	}
	_ = exec.Command("ip", "link", "delete", n.port()).Run() // so that it says no goodbye; it may be gone
	_ = n.init.Kill()                                        // it may have exited
	<-n.exited
	n.init = nil
	for _, g := range n.cgroups {
		n.l.poll("the cgroups of "+n.Name+" are empty", g.remove)
	}
}

// hasShutDown reports whether systemd has exited, which is how a node reboots here.
func (n *Node) hasShutDown() bool {
	select {
	case <-n.exited:
		return n.init != nil
	default:
		return false
	}
}

// Partition drops all the node's traffic. Its link stays up.
func (n *Node) Partition() { n.l.Host("ip", "link", "set", n.port(), "nomaster") }

// Heal ends a partition.
func (n *Node) Heal() { n.l.Host("ip", "link", "set", n.port(), "master", "switch") }

// ShutDown powers the node off as its operator would.
func (n *Node) ShutDown() {
	n.Run("systemctl poweroff")
	<-n.exited
	n.CutPower()
}
