package lab

import (
	_ "embed" // for bootScript
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"

	"github.com/corebox-os/corebox/pkg/testbed"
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
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC, Setsid: true}
	input, err := cmd.StdinPipe()
	l.Check(err)
	host, err := testbed.NewHost()
	l.Check(err)
	n.link, err = l.fabric.Plug(host, "eth0", n.number, "")
	l.Check(err)
	if l.Routed {
		l.Check(n.link.Route(n.router))
	}
	n.cgroup, err = testbed.NewCgroup(0)
	l.Check(err)
	l.Check(host.Start(cmd))
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait() // a power cut is a signal
		host.Close()
		close(exited)
	}()
	n.init, n.exited = cmd.Process, exited

	l.Check(n.cgroup.Apply(n.init.Pid))
	var line string
	for mountPoint, dir := range n.cgroup.Dirs() {
		line += mountPoint + "=" + dir + " "
	}
	_, err = io.WriteString(input, line+"\n")
	l.Check(err)
	l.poll(n.Name+" runs systemd", func() error {
		_, err := os.Stat(fmt.Sprintf("/proc/%d/root/run/corebox/resolv.conf", n.init.Pid))
		return err
	})
}

// CutPower kills every process of the node, unless it has shut down by itself.
func (n *Node) CutPower() {
	if n.init == nil {
		return
	}
	_ = n.link.Unplug() // so that it says no goodbye; it may be gone
	_ = n.init.Kill()   // it may have exited
	<-n.exited
	n.init = nil
	n.l.poll("the cgroup of "+n.Name+" is empty", n.cgroup.Destroy)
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
func (n *Node) Partition() { n.l.Check(n.link.Partition()) }

// Heal ends a partition.
func (n *Node) Heal() { n.l.Check(n.link.Heal()) }

// ShutDown powers the node off as its operator would.
func (n *Node) ShutDown() {
	n.Run("systemctl poweroff")
	<-n.exited
	n.CutPower()
}
