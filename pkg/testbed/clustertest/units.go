package clustertest

import (
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

const systemctlSocket = "/systemctl.sock"

type systemctlReply struct {
	Output string
	OK     bool
}

// systemctl passes its arguments to the test process.
func systemctl(c *cli.Call) error {
	conn, err := net.Dial("unix", local.FindRoot().Path(systemctlSocket))
	if err != nil {
		return err
	}
	var reply systemctlReply
	err = json.NewEncoder(conn).Encode(c.Args)
	if err == nil {
		err = json.NewDecoder(conn).Decode(&reply)
	}
	if err := errors.Join(err, conn.Close()); err != nil {
		return err
	}
	if _, err := io.WriteString(c.Out, reply.Output); err != nil || reply.OK {
		return err
	}
	return cli.Exit(1)
}

func (n *Node) serveSystemctl() {
	listener, err := net.Listen("unix", n.Root.Path(systemctlSocket))
	require.NoError(n.c.t, err)
	n.c.t.Cleanup(func() { require.NoError(n.c.t, listener.Close()) })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go func() {
				var args []string
				if json.NewDecoder(conn).Decode(&args) == nil {
					_ = json.NewEncoder(conn).Encode(n.control(args)) // the caller may have been killed
				}
				_ = conn.Close() // the same
			}()
		}
	}()
}

func (n *Node) control(args []string) (reply systemctlReply) {
	words := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return strings.HasPrefix(arg, "-") })
	if len(words) == 2 && slices.Contains([]string{"start", "stop", "restart"}, words[0]) {
		if name := strings.TrimSuffix(words[1], ".service"); name == "kvd" || name == "noded" {
			if words[0] != "start" {
				n.StopUnit(name, syscall.SIGTERM)
			}
			if words[0] != "stop" {
				n.StartUnit(name)
			}
			return systemctlReply{OK: true}
		}
	}
	reply.OK = true
	if n.Systemctl != nil {
		reply.Output, reply.OK = n.Systemctl(args)
	}
	return reply
}

// A unit is restarted until it is stopped, while its condition holds.
type unit struct {
	stop  chan syscall.Signal
	ended chan struct{}
	pid   atomic.Int64
}

// PowerOn boots the node: a new boot ID, an empty /run, and the units whose conditions hold.
func (n *Node) PowerOn() {
	n.c.t.Helper()
	require.NoError(n.c.t, os.RemoveAll(n.Root.Path("/run")))
	require.NoError(n.c.t, os.MkdirAll(n.Root.Path("/run/corebox"), 0o755))
	n.WriteFile("/proc/sys/kernel/random/boot_id", randomID())
	n.mu.Lock()
	n.on = true
	n.mu.Unlock()
	n.StartUnit("kvd")
	n.StartUnit("noded")
}

// PowerOff kills the units, and noded's helpers.
func (n *Node) PowerOff() {
	n.mu.Lock()
	n.on = false
	n.mu.Unlock()
	n.StopUnit("kvd", syscall.SIGKILL)
	n.StopUnit("noded", syscall.SIGKILL)
	for n.KillHelpers() {
		time.Sleep(10 * time.Millisecond)
	}
}

// KillHelpers kills the node's processes that apply group configs, and reports whether there
// were any. They outlive noded, and would write below a root that the test is deleting.
func (n *Node) KillHelpers() (found bool) {
	found, err := n.host.Kill("nodectl", follower.HelperVerb)
	require.NoError(n.c.t, err)
	return found
}

func (n *Node) has(path string) bool {
	_, err := os.Stat(n.Root.Path(path))
	return err == nil
}

// condition mirrors the Condition lines of the real units.
func (n *Node) condition(name string) bool {
	if name == "kvd" {
		return !n.has(local.NoStoreFile)
	}
	return n.has(local.StateFile) || n.has(local.ConfigFile)
}

// StartUnit starts kvd or noded, unless it runs.
func (n *Node) StartUnit(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.on || n.units[name] != nil || !n.condition(name) {
		return
	}
	u := &unit{stop: make(chan syscall.Signal, 1), ended: make(chan struct{})}
	n.units[name] = u
	go func() {
		for n.condition(name) && n.runOnce(name, u) {
			select {
			case <-time.After(time.Second):
				continue
			case <-u.stop:
			}
			break
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.units, name)
		close(u.ended)
	}()
}

// runOnce reports whether the process ended by itself.
func (n *Node) runOnce(name string, u *unit) bool {
	cmd := n.Command(name)
	if name == "kvd" {
		cmd.Env = append(cmd.Env, "KVD_DATA_DIR="+n.Root.Path("/var/lib/kvd"), "ETCD_NAME="+n.Name, "ETCD_INITIAL_CLUSTER_TOKEN="+string(n.Root), "KVD_LOG_FORMAT=console")
		for _, file := range []string{"/etc/corebox/kvd.env", local.StoreEnvFile} {
			text, _ := os.ReadFile(n.Root.Path(file)) // both are optional
			cmd.Env = append(cmd.Env, slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool { return !strings.HasPrefix(line, "KVD_") })...)
		}
	}
	if err := n.StartLogged(cmd, name); err != nil {
		n.c.t.Errorf("cannot start %s on %s: %v", name, n.Name, err)
		return false
	}
	u.pid.Store(int64(cmd.Process.Pid))
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	for again := true; ; {
		select {
		case signal := <-u.stop:
			again = false
			_ = cmd.Process.Signal(signal) // it may have just exited
		case <-exited: //nolint:errcheck // the unit restarts whatever its status
			if name == "noded" {
				_ = os.Remove(n.Root.Path(local.ReportFile)) // as ExecStopPost does
			}
			return again
		}
	}
}

// StopUnit signals kvd or noded, waits for its exit, and does not restart it.
func (n *Node) StopUnit(name string, signal syscall.Signal) {
	n.mu.Lock()
	u := n.units[name]
	n.mu.Unlock()
	if u == nil {
		return
	}
	select {
	case u.stop <- signal:
		<-u.ended
	case <-u.ended:
	}
}

// Pid returns the process of kvd or noded, or 0 if the unit is not active.
func (n *Node) Pid(name string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if u := n.units[name]; u != nil {
		return int(u.pid.Load())
	}
	return 0
}

// Log returns all that kvd or noded has printed.
func (n *Node) Log(name string) string {
	text, _ := os.ReadFile(n.Root.Path(name + ".log")) // it may never have run
	return string(text)
}
