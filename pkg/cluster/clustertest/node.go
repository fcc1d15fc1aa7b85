package clustertest

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"

	"github.com/vishvananda/netlink"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// A Node is a host on the switch. One that is never powered on serves as a workstation.
type Node struct {
	Name    string // its host name: n1, n2, ...
	Address netip.Addr
	Root    local.Root
	Env     []string // more variables for its processes
	// Programs is a directory whose programs take the place of those on PATH, such as another release's.
	Programs string
	// Systemctl answers calls about units other than kvd and noded. When nil, they succeed.
	Systemctl func(args []string) (output string, ok bool)

	c     *Cluster
	ns    *namespace
	port  string // on the switch
	mu    sync.Mutex
	on    bool
	units map[string]*unit
}

// Add returns a new node that is powered off.
func (c *Cluster) Add() *Node {
	c.t.Helper()
	number := len(c.Nodes) + 1
	n := &Node{Name: fmt.Sprint("n", number), port: fmt.Sprint("port", number), c: c, ns: c.newNamespace(), units: map[string]*unit{}}
	n.Root = local.Root(filepath.Join(c.dir, n.Name))
	c.Nodes = append(c.Nodes, n)
	n.WriteFile("/etc/machine-id", randomID())
	n.WriteFile("/proc/sys/kernel/hostname", n.Name+"\n")
	own, err := n.ns.open()
	c.check(err)
	c.check(c.fabric.do(func() error {
		bridge, err := netlink.LinkByName("switch")
		if err != nil {
			return err
		}
		return netlink.LinkAdd(&netlink.Veth{
			LinkAttrs: netlink.LinkAttrs{Name: n.port, Flags: net.FlagUp, MasterIndex: bridge.Attrs().Index, TxQLen: -1},
			PeerName:  "eth0", PeerNamespace: netlink.NsFd(own.Fd()), PeerTxQLen: -1,
		})
	}))
	c.check(own.Close())
	c.check(n.Do(func() error { return withLink("lo", netlink.LinkSetUp) }))
	c.check(n.Do(func() error { return withLink("eth0", netlink.LinkSetUp) }))
	n.SetAddress(Address(number))
	n.serveSystemctl()
	c.t.Cleanup(func() {
		n.PowerOff()
		if c.t.Failed() {
			for _, name := range []string{"noded", "kvd"} {
				lines := strings.Split(n.Log(name), "\n")
				c.t.Logf("%s on %s:\n%s", name, n.Name, strings.Join(lines[max(0, len(lines)-25):], "\n"))
			}
		}
	})
	return n
}

func randomID() string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // it never fails
	return fmt.Sprintf("%x\n", id)
}

func withLink(name string, use func(netlink.Link) error) error {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return err
	}
	return use(link)
}

// WriteFile writes a file below the node's root.
func (n *Node) WriteFile(path, content string) {
	n.c.t.Helper()
	n.c.check(os.MkdirAll(filepath.Dir(n.Root.Path(path)), 0o755))
	n.c.check(os.WriteFile(n.Root.Path(path), []byte(content), 0o644))
}

// Do calls work in the node's network namespace. Sockets that it opens stay there.
func (n *Node) Do(work func() error) error {
	ns, err := n.ns.open()
	if err != nil {
		return err
	}
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // for good, so that the thread ends with the goroutine
		err := unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET)
		if err == nil {
			err = work()
		}
		result <- err
	}()
	return errors.Join(<-result, ns.Close())
}

// Dial connects from the node to an IP address and port.
// Only its socket is made in the namespace, so a dial that hangs does not occupy a thread.
func (n *Node) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	replace := func(_, _ string, raw syscall.RawConn) (err error) {
		controlErr := raw.Control(func(fd uintptr) { err = n.Do(func() error { return replaceSocket(int(fd)) }) })
		return cmp.Or(controlErr, err)
	}
	return (&net.Dialer{Control: replace}).DialContext(ctx, network, address)
}

// replaceSocket puts a socket of this thread's network namespace in the place of an unused one.
func replaceSocket(fd int) error {
	domain, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DOMAIN)
	if err != nil {
		return err
	}
	kind, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TYPE)
	if err != nil {
		return err
	}
	replacement, err := unix.Socket(domain, kind|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	return errors.Join(unix.Dup3(replacement, fd, unix.O_CLOEXEC), unix.Close(replacement))
}

// Client connects from the node to the store, until the test ends.
func (n *Node) Client(access local.Access) *clientv3.Client {
	n.c.t.Helper()
	client, err := access.Dial(grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) { return n.Dial(ctx, "tcp", address) }))
	n.c.check(err)
	n.c.t.Cleanup(func() { _ = client.Close() }) // it reports its own cancellation
	return client
}

// Store returns an operator's client of the node's own replica.
func (n *Node) Store() *clientv3.Client { return n.Client(n.Root.Access(local.OperatorFile)) }

// Command prepares a program for Start.
func (n *Node) Command(args ...string) *exec.Cmd {
	program := args[0]
	if _, err := os.Stat(filepath.Join(n.Programs, program)); err == nil && n.Programs != "" {
		program = filepath.Join(n.Programs, program)
	}
	cmd := exec.Command(program, args[1:]...)
	cmd.Dir = string(n.Root)
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + cmd.Dir, "COREBOX_ROOT=" + cmd.Dir}, n.Env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// Start starts a command on the node. It is killed when the test ends.
func (n *Node) Start(cmd *exec.Cmd) error { return n.ns.do(cmd.Start) }

// Run returns a program's standard output without surrounding space. The error has its standard error.
func (n *Node) Run(args ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd := n.Command(args...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := n.Start(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		err = fmt.Errorf("%.60s on %s: %w: %s", strings.Join(args, " "), n.Name, err, &stderr)
	}
	return strings.TrimSpace(stdout.String()), err
}

// MustRun is Run, and fails the test on an error.
func (n *Node) MustRun(args ...string) string {
	n.c.t.Helper()
	output, err := n.Run(args...)
	if err != nil {
		n.c.t.Fatalf("%v\n%s", err, output)
	}
	return output
}

// SetAddress replaces the node's address.
func (n *Node) SetAddress(address netip.Addr) {
	n.c.t.Helper()
	assigned := func(a netip.Addr) *netlink.Addr {
		return &netlink.Addr{IPNet: &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(24, 32)}}
	}
	n.c.check(n.Do(func() error {
		return withLink("eth0", func(link netlink.Link) (err error) {
			if n.Address.IsValid() {
				err = netlink.AddrDel(link, assigned(n.Address))
			}
			if err != nil {
				return err
			}
			return netlink.AddrAdd(link, assigned(address))
		})
	}))
	n.Address = address
}

// Partition drops all the node's traffic. Its link stays up.
func (n *Node) Partition() {
	n.c.t.Helper()
	n.c.check(n.c.fabric.do(func() error { return withLink(n.port, netlink.LinkSetNoMaster) }))
}

// Heal ends a partition.
func (n *Node) Heal() {
	n.c.t.Helper()
	n.c.check(n.c.fabric.do(func() error {
		return withLink("switch", func(bridge netlink.Link) error {
			return withLink(n.port, func(port netlink.Link) error { return netlink.LinkSetMaster(port, bridge) })
		})
	}))
}
