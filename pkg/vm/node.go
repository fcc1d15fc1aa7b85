package vm

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/vm/internal/ether"
	"github.com/corebox-os/corebox/pkg/vm/qemu"
)

// The files of a node's directory.
const (
	nodeFile      = "node.json"
	diskFile      = "disk.raw"
	varsFile      = "vars.fd"
	seedFile      = "seed.iso"
	runningFile   = "running" // locked by QEMU and its supervisor
	consoleLog    = "console.log"
	qemuLog       = "qemu.log"
	consoleSocket = "console.sock"
	monitorSocket = "qmp.sock"
	networkSocket = "net.sock"
)

// A Node is a VM of a set.
type Node struct {
	Name   string // node1
	number int
	set    *Set
	record record
	damage error // why record is incomplete; such a node can still be stopped and destroyed
}

// A record is what node.json holds.
type record struct {
	Image    string      `json:"image"`            // see stamp
	Arch     arch.Arch   `json:"arch,omitempty"`   // x86-64 when empty
	Config   string      `json:"config,omitempty"` // SHA-256 of the config that the node has
	Secure   bool        `json:"secure,omitempty"`
	Joined   bool        `json:"joined,omitempty"`
	Emulated bool        `json:"emulated,omitempty"`
	Boot     Boot        `json:"boot"`            // of the last power-on
	Ports    map[int]int `json:"ports,omitempty"` // from the guest's to that on 127.0.0.1
}

// A Status describes a node.
type Status struct {
	Name    string      `json:"name"`
	Running bool        `json:"running"`
	Address string      `json:"address"`         // on the private network
	Ports   map[int]int `json:"ports,omitempty"` // from the guest's TCP port to that on 127.0.0.1
}

func nodeName(number int) string { return fmt.Sprint("node", number) }

func (s *Set) node(number int) *Node { return &Node{Name: nodeName(number), number: number, set: s} }

func (n *Node) path(name string) string { return filepath.Join(n.set.Dir, n.Name, name) }

func (n *Node) save() error { return writeJSON(n.path(nodeFile), n.record) }

// Status looks whether the node runs.
func (n *Node) Status() Status {
	status := Status{Name: n.Name, Running: n.running(), Address: ether.Address(n.number)}
	if status.Running {
		status.Ports = n.record.Ports
	}
	return status
}

// running asks for the lock without taking it, so it never gets in the way of a start.
func (n *Node) running() bool {
	f, err := os.Open(n.path(runningFile))
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	return unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &lock) == nil && lock.Type != unix.F_UNLCK
}

func (n *Node) requireRunning() error {
	if !n.running() {
		return fmt.Errorf("cannot reach %s: it is not running; 'corebox vm up' starts it", n.Name)
	}
	return nil
}

// withSocket passes a short path of a socket to dial: sockaddr_un holds only 107 bytes.
func (n *Node) withSocket(name string, dial func(path string) error) error {
	dir, err := os.Open(n.path(""))
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	return dial(fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), name))
}

// monitor runs one QMP command.
func (n *Node) monitor(ctx context.Context, command string, exited <-chan struct{}) error {
	return n.withSocket(monitorSocket, func(path string) error {
		m, err := qemu.Dial(ctx, path, exited)
		if err != nil {
			return err
		}
		defer func() { _ = m.Close() }()
		defer context.AfterFunc(ctx, func() { _ = m.Close() })()
		_, err = m.Execute(command, nil)
		return err
	})
}

// SSH returns the command that logs in as core, or runs a command there.
func (n *Node) SSH(ctx context.Context, options []string, command ...string) (*exec.Cmd, error) {
	if err := n.requireRunning(); err != nil {
		return nil, err
	}
	args := append([]string{"-F", n.set.SSHConfig()}, options...)
	cmd := exec.CommandContext(ctx, "ssh", append(append(args, "--", n.Name), command...)...)
	return cmd, cmd.Err
}
