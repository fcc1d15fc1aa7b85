package clustertest

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/testbed"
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
	host  *testbed.Host
	link  *testbed.Link
	mu    sync.Mutex
	on    bool
	units map[string]*unit
}

// Add returns a new node that is powered off.
func (c *Cluster) Add() *Node {
	c.t.Helper()
	number := len(c.Nodes) + 1
	n := &Node{Name: fmt.Sprint("n", number), Address: Address(number), c: c, host: c.newHost(), units: map[string]*unit{}}
	n.Root = local.Root(filepath.Join(c.dir, n.Name))
	c.Nodes = append(c.Nodes, n)
	n.WriteFile("/etc/machine-id", randomID())
	n.WriteFile("/proc/sys/kernel/hostname", n.Name+"\n")
	var err error
	n.link, err = c.fabric.Plug(n.host, "eth0", number, n.Address.String())
	require.NoError(c.t, err)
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

// WriteFile writes a file below the node's root.
func (n *Node) WriteFile(path, content string) {
	n.c.t.Helper()
	require.NoError(n.c.t, os.MkdirAll(filepath.Dir(n.Root.Path(path)), 0o755))
	require.NoError(n.c.t, os.WriteFile(n.Root.Path(path), []byte(content), 0o644))
}

// Do calls work in the node's network namespace. Sockets that it opens stay there.
func (n *Node) Do(work func() error) error { return n.host.Do(work) }

// Dial connects from the node to an IP address and port.
func (n *Node) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return n.host.Dial(ctx, network, address)
}

// Client connects from the node to the store, until the test ends.
func (n *Node) Client(access local.Access) *clientv3.Client {
	n.c.t.Helper()
	client, err := access.Dial(grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) { return n.Dial(ctx, "tcp", address) }))
	require.NoError(n.c.t, err)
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
func (n *Node) Start(cmd *exec.Cmd) error { return n.host.Start(cmd) }

// StartLogged is Start with the command's output appended to the Log of a name.
func (n *Node) StartLogged(cmd *exec.Cmd, name string) error {
	log, err := os.OpenFile(n.Root.Path(name+".log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	cmd.Stdout, cmd.Stderr = log, log
	return errors.Join(n.Start(cmd), log.Close())
}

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
	require.NoError(n.c.t, n.link.SetAddress(address.String()))
	n.Address = address
}

// Partition drops all the node's traffic. Its link stays up.
func (n *Node) Partition() { require.NoError(n.c.t, n.link.Partition()) }

// Heal ends a partition.
func (n *Node) Heal() { require.NoError(n.c.t, n.link.Heal()) }
