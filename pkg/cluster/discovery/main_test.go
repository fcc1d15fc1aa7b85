package discovery

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	kvconfig "github.com/corebox-os/corebox/pkg/kv/config"
	kvdaemon "github.com/corebox-os/corebox/pkg/kv/daemon"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/node/resolv"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// TestMain gives the tests a mount namespace, for resolv.conf, and enginetest a network namespace.
func TestMain(m *testing.M) {
	const mark = "DISCOVERY_TEST_MOUNTS"
	if os.Getenv(mark) == "" && strings.HasSuffix(os.Args[0], ".test") {
		need.LongPackage()
		err := syscall.Exec("/usr/bin/unshare", append([]string{"unshare", "--mount", "--"}, os.Args...), append(os.Environ(), mark+"=own"))
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	enginetest.Main(m)
}

const nodeAddress = "10.77.0.1"

// A node is service discovery with a real kvd, both in this process.
type node struct {
	*testing.T
	root     local.Root
	store    *clientv3.Client
	endpoint string
	stop     func()
	stopKVD  func()
	reported sync.Map
}

func newNode(t *testing.T) *node {
	dir, err := os.MkdirTemp("", "node") // short, for the unix socket
	require.NoError(t, err)
	n := &node{T: t, root: local.Root(dir), endpoint: "http://" + local.Loopback}
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	n.run("ip", "address", "replace", nodeAddress+"/32", "dev", "lo")
	n.startKVD()
	t.Cleanup(func() { n.stopKVD() })
	n.store, err = local.Access{Endpoints: []string{n.endpoint}}.Dial()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, n.store.Close()) })
	n.put(layout.Nodes+"n1", `{"name":"n1","address":"`+nodeAddress+`"}`)
	for _, dir := range []string{ServicesDir, TemplatesDir} {
		require.NoError(t, os.MkdirAll(n.root.Path(dir), 0o755))
	}
	n.start()
	t.Cleanup(func() { n.stop() })
	n.awaitDig("^"+nodeAddress+"$", "n1.node.corebox")
	return n
}

// startKVD starts an empty store.
func (n *node) startKVD() {
	const peer = "http://127.0.0.1:2380" // in enginetest's network namespace
	c, err := kvconfig.Read([]string{"--data-dir", n.TempDir(), "--initial-cluster", "default=" + peer, "--listen-peer-urls", peer,
		"--initial-advertise-peer-urls", peer, "--listen-client-urls", n.endpoint, "--advertise-client-urls", n.endpoint}, nil)
	require.NoError(n.T, err)
	log := logrus.New()
	log.Out = io.Discard
	n.stopKVD = start(context.Background(), func(ctx context.Context) {
		if err := kvdaemon.Run(ctx, c, logrus.NewEntry(log)); err != nil && ctx.Err() == nil {
			n.Error(err)
		}
	})
}

func (n *node) start() {
	log := logrus.New()
	log.Out = n.Output()
	c := Config{Root: n.root, Node: "n1", Address: netip.MustParseAddr(nodeAddress), Store: n.store, Log: logrus.NewEntry(log),
		Report: func(topic string, err error) { n.reported.Store(topic, fmt.Sprint(err)) }}
	c.DialReplicas = func() (*clientv3.Client, error) { return local.Access{Endpoints: []string{n.endpoint}}.Dial() }
	n.stop = start(context.Background(), func(ctx context.Context) {
		if err := Run(ctx, c); err != nil {
			n.Error(err)
		}
	})
}

func (n *node) put(key, value string) {
	n.Helper()
	ctx, cancel := context.WithTimeout(n.Context(), time.Minute)
	defer cancel()
	_, err := n.store.Put(ctx, key, value)
	require.NoError(n.T, err)
}

func (n *node) write(path, text string) {
	n.Helper()
	path = n.root.Path(path)
	require.NoError(n.T, os.MkdirAll(filepath.Dir(path), 0o755))
	staged := filepath.Join(filepath.Dir(path), ".new")
	require.NoError(n.T, os.WriteFile(staged, []byte(text), 0o755))
	require.NoError(n.T, os.Chtimes(staged, time.Time{}, time.Unix(1, 0))) // or a template would have to settle
	require.NoError(n.T, os.Rename(staged, path))
}

func (n *node) read(path string) string {
	text, _ := os.ReadFile(n.root.Path(path)) // empty if it is missing
	return string(text)
}

func (n *node) run(command ...string) string {
	n.Helper()
	out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
	if err != nil {
		n.Fatalf("%v: %v\n%s", command, err, out)
	}
	return string(out)
}

// systemctl installs a stand-in that logs its arguments and then runs script.
func (n *node) systemctl(script string) {
	n.write("/bin/systemctl", "#!/bin/sh\ncd "+string(n.root)+"\necho \"$*\" >>systemctl.log\n"+script+"\n")
	n.Setenv("PATH", n.root.Path("/bin")+":"+os.Getenv("PATH"))
}

func (n *node) await(pattern string, get func() string) {
	n.Helper()
	want := regexp.MustCompile("(?s)" + pattern)
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(25 * time.Millisecond) {
		got := get()
		if want.MatchString(got) {
			return
		}
		if time.Now().After(deadline) {
			n.Fatalf("want %q, got:\n%s\nstatus: %s", pattern, got, n.status())
		}
	}
}

// dig runs Debian's dig.
func dig(args ...string) string {
	out, _ := exec.Command("dig", append([]string{"@" + resolv.Local, "+tries=1"}, args...)...).CombinedOutput() // the output says why
	return string(out)
}

// awaitDig matches the short answers, sorted and separated by commas.
func (n *node) awaitDig(pattern string, args ...string) {
	n.Helper()
	n.await(pattern, func() string {
		return strings.Join(slices.Sorted(strings.SplitSeq(strings.TrimSpace(dig(append(args, "+short")...)), "\n")), ",")
	})
}

// awaitServices waits until the store has exactly these, as NAME:PORT.
func (n *node) awaitServices(want string) {
	n.Helper()
	n.await("^"+want+"$", func() string {
		instances, err := List(n.Context(), n.store, "")
		require.NoError(n.T, err)
		var names []string
		for _, i := range instances {
			names = append(names, fmt.Sprintf("%s:%d", i.Service, i.Port))
		}
		return strings.Join(names, " ")
	})
}

func (n *node) status() string { return n.read(statusFile) }

func (n *node) report(topic string) func() string {
	return func() string {
		text, _ := n.reported.Load(topic)
		return fmt.Sprint(text)
	}
}

// history returns a service's keys with the revisions that created them, which a deletion changes.
func (n *node) history(name string) (created string, lease int64) {
	n.Helper()
	got, err := n.store.Get(n.Context(), layout.Services+name, clientv3.WithPrefix())
	require.NoError(n.T, err)
	for _, kv := range got.Kvs {
		created, lease = created+fmt.Sprintln(string(kv.Key), kv.CreateRevision), kv.Lease
	}
	return created, lease
}
