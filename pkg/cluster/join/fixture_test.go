package join

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/kv/config"
	"github.com/corebox-os/corebox/pkg/kv/daemon"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

const (
	inNamespace = "JOIN_TEST_NAMESPACE"
	// The node has ownAddress. A test can listen on peerAddress, and nothing responds at lostAddress.
	ownAddress, peerAddress, lostAddress = "10.77.0.1", "10.77.0.2", "192.0.2.1"
)

// TestMain moves the tests into a network namespace if it may, because a node's ports are fixed.
func TestMain(m *testing.M) {
	if os.Getenv(inNamespace) != "" {
		lo := get(netlink.LinkByName("lo"))
		if err := errors.Join(netlink.LinkSetUp(lo), netlink.AddrAdd(lo, get(netlink.ParseAddr(ownAddress+"/24")))); err != nil {
			panic(err)
		}
		os.Exit(m.Run())
	}
	runtime.LockOSThread()
	if unix.Unshare(unix.CLONE_NEWNET) == nil {
		panic(unix.Exec("/proc/self/exe", os.Args, append(os.Environ(), inNamespace+"=1")))
	}
	os.Exit(m.Run())
}

// get is for calls that fail only if the test itself is broken.
func get[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func errOf[T any](_ T, err error) error { return err }

// A node is a Host with a stand-in for systemd, which runs kvd in this process. Only one can
// exist at a time.
type node struct {
	Host
	t   *testing.T
	ctx context.Context

	mu        sync.Mutex
	calls     []string // of systemctl
	failing   string   // the call that fails
	mockStore bool     // kvd never starts
	stopStore func()   // nil while kvd is stopped
}

func newNode(t *testing.T) *node {
	if os.Getenv(inNamespace) == "" {
		need.Missing(t, "root, for a network namespace")
	}
	n := &node{Host: Host{Root: local.Root(t.TempDir()), Log: storetest.Quiet()}, t: t, ctx: t.Context()}
	n.put("/etc/machine-id", strings.Repeat("a", 32))
	n.put("/proc/sys/kernel/hostname", "Web_1.example")
	n.must(os.MkdirAll(n.Root.Path("/run/corebox"), 0o755))

	bin := t.TempDir()
	t.Setenv("PATH", bin)
	script := fmt.Sprintf("#!/bin/sh\necho \"$*\" >%s/calls\nread code <%[1]s/codes\nexit $code\n", bin)
	n.must(errors.Join(os.WriteFile(bin+"/systemctl", []byte(script), 0o755), unix.Mkfifo(bin+"/calls", 0o600), unix.Mkfifo(bin+"/codes", 0o600)))
	calls, codes := get(os.OpenFile(bin+"/calls", os.O_RDWR, 0)), get(os.OpenFile(bin+"/codes", os.O_RDWR, 0))
	var serving sync.WaitGroup
	serving.Go(func() {
		for lines := bufio.NewScanner(calls); lines.Scan(); {
			get(fmt.Fprintln(codes, n.control(strings.Replace(lines.Text(), "--no-block ", "", 1))))
		}
	})
	t.Cleanup(func() {
		n.must(calls.Close())
		serving.Wait()
		n.must(codes.Close())
		n.control("stop kvd.service")
	})
	return n
}

// control returns the exit code of systemctl.
func (n *node) control(call string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if call == n.failing {
		return 1
	}
	n.calls = append(n.calls, call)
	verb, isStore := strings.CutSuffix(call, " kvd.service")
	if !isStore || n.mockStore {
		return 0
	}
	if verb != "start" && n.stopStore != nil {
		n.stopStore()
		n.stopStore = nil
	}
	if verb != "stop" && n.stopStore == nil && !n.exists(local.NoStoreFile) {
		n.stopStore = n.startStore()
	}
	return 0
}

// startStore returns when kvd listens, or has failed.
func (n *node) startStore() (stop func()) {
	env := append([]string{"KVD_DATA_DIR=" + n.Root.Path(dataDir), "ETCD_INITIAL_CLUSTER_TOKEN=" + string(n.Root)}, strings.Split(n.read(local.StoreEnvFile), "\n")...)
	settings := get(config.Read(nil, env))
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		defer cancel()
		if err := daemon.Run(ctx, settings, n.Log); err != nil && ctx.Err() == nil {
			n.t.Error(err)
		}
	})
	for ctx.Err() == nil && !accepts(ctx, netip.MustParseAddrPort(local.Loopback)) {
		<-time.After(time.Millisecond)
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// fail makes a call of systemctl fail from now on, or none.
func (n *node) fail(call string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.failing = call
}

// called checks the calls of systemctl since it last did.
func (n *node) called(want string) {
	n.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if got := strings.ReplaceAll(strings.Join(n.calls, ", "), ".service", ""); got != want {
		n.t.Errorf("systemctl got %q, want %q", got, want)
	}
	n.calls = nil
}

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) fails(err error, reason string) {
	n.t.Helper()
	if err == nil || !strings.Contains(err.Error(), reason) {
		n.t.Fatalf("got %v, want an error with %q", err, reason)
	}
}

func (n *node) put(path, content string) { n.must(n.write(path, content, 0o644)) }

func (n *node) state() local.State { return get(n.Root.State()) }

// The files of local.Dir besides the lock.
const (
	watcherFiles = "application.pem ca.crt no-kvd node.key node.pem policy.json state.json"
	replicaFiles = "ca.crt engine.pem kubernetes/ca.crt kubernetes/client.pem kvd.env kvd.pem node.key node.pem operator.pem policy.json signer.pem state.json"
)

// holds checks which files are in local.Dir, and that others can read no key.
func (n *node) holds(want string) {
	n.t.Helper()
	var names []string
	dir := n.Root.Path(local.Dir)
	for _, file := range slices.Concat(get(filepath.Glob(dir+"/*")), get(filepath.Glob(dir+"/*/*"))) {
		mode := get(os.Stat(file)).Mode()
		if mode.IsDir() || file == dir+"/lock" {
			continue
		}
		names = append(names, file[len(dir)+1:])
		if isSecret := bytes.Contains(get(os.ReadFile(file)), []byte("PRIVATE KEY")); isSecret && mode != 0o600 {
			n.t.Errorf("%s has the mode %v", file, mode)
		}
	}
	slices.Sort(names)
	if got := strings.Join(names, " "); got != want {
		n.t.Errorf("the node has the files\n%s, want\n%s", got, want)
	}
}

// keeps checks that one store was set aside for a reason.
func (n *node) keeps(why string) {
	n.t.Helper()
	if kept := get(filepath.Glob(n.Root.Path(dataDir) + "." + why + "-*/*")); len(kept) == 0 {
		n.t.Errorf("no store is kept as %s", why)
	}
}

// store starts kvd, and returns a client with the most rights that the node has.
func (n *node) store() *clientv3.Client {
	n.control("start kvd.service")
	access := local.Access{Endpoints: []string{"http://" + local.Loopback}}
	if n.exists(local.OperatorFile) {
		access = n.Root.Access(local.OperatorFile)
	}
	client := get(access.Dial())
	n.t.Cleanup(func() { _ = client.Close() }) // it reports its own cancellation
	return client
}

func (n *node) has(key string) bool { return get(keyspace.Prefix(key).Count(n.ctx, n.store())) > 0 }

func (n *node) listen(port int) net.Listener {
	listener := get(net.Listen("tcp", fmt.Sprint(peerAddress, ":", port)))
	n.t.Cleanup(func() { _ = listener.Close() }) // its server may have closed it
	return listener
}
