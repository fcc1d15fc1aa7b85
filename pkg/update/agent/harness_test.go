package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/gate"
	"github.com/corebox-os/corebox/pkg/update/internal/keytest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

const patience = 3 * time.Minute

// The tests share one set of unlocked keys.
var (
	template *release.Repository
	signing  sync.Mutex
)

func TestMain(m *testing.M) {
	for _, override := range []string{"TZ", "SSL_CERT_DIR", "SSL_CERT_FILE"} { // of the nodes' own files
		_ = os.Unsetenv(override)
	}
	dir, err := os.MkdirTemp("", "agent")
	if err == nil {
		template = &release.Repository{Dir: dir + "/repository", Keys: quickKeys(dir+"/keys", "test passphrase")}
		if err = template.Init(release.InitOptions{Root: release.Quorum{Keys: 1}}); err == nil {
			m.Run()
		}
	}
	if err := errors.Join(err, os.RemoveAll(dir)); err != nil {
		panic(err)
	}
}

// A world is a repository behind an HTTP server, with version 1 published.
type world struct {
	t     *testing.T
	repo  *release.Repository
	url   string
	slots string
	// intercept handles a request instead of the file server if it returns true.
	intercept atomic.Pointer[func(http.ResponseWriter, *http.Request) bool]
}

func newWorld(t *testing.T) *world {
	need.Long(t)
	t.Parallel()
	w := &world{t: t, repo: &release.Repository{Dir: t.TempDir(), Keys: template.Keys}, slots: t.TempDir()}
	require.NoError(t, os.CopyFS(w.repo.Dir, os.DirFS(template.Dir)))
	w.url = w.serve(func(out http.ResponseWriter, r *http.Request) {
		if f := w.intercept.Load(); f == nil || !(*f)(out, r) {
			http.FileServer(http.Dir(w.repo.Dir)).ServeHTTP(out, r)
		}
	})
	w.publish("1")
	return w
}

func (w *world) serve(handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	w.t.Cleanup(server.Close)
	return server.URL
}

func (w *world) sign(change func() error) {
	w.t.Helper()
	signing.Lock()
	defer signing.Unlock()
	require.NoError(w.t, change())
}

func stable() release.AddOptions {
	return release.AddOptions{Schedule: release.Schedule{Channels: []string{"stable"}}, Deltas: 1}
}

func (w *world) publish(version string) { w.add(version, 256<<10, stable()) }

// add publishes a version whose root is incompressible, and nearly that of the others.
func (w *world) add(version string, size int, o release.AddOptions) {
	w.t.Helper()
	root, dir := make([]byte, size), filepath.Join(w.slots, version)
	_, _ = rand.NewChaCha8([32]byte{}).Read(root)
	copy(root, version)
	require.NoError(w.t, disktest.MakeSlotWithRoot(dir, version, root))
	w.sign(func() error {
		_, err := w.repo.Add(w.t.Context(), dir, o)
		return err
	})
}

// A node is an agent on a disk image, which the test reboots in place of systemd.
type node struct {
	t                  *testing.T
	name, dir, running string
	url                string
	boots              int
	client             control.Client
	reboots            chan struct{}
	host               Host
	stop               func()
}

// node boots version 1 with settings that are separated by spaces.
func (w *world) node(name, settings string, adjust ...func(*Host)) *node {
	dir, err := os.MkdirTemp("", "node") // short enough for a socket
	require.NoError(w.t, err)
	n := &node{t: w.t, name: name, dir: dir, url: w.url, client: control.Client{Socket: dir + "/socket"}, reboots: make(chan struct{}, 8), stop: func() {}}
	w.t.Cleanup(func() {
		n.stop()
		require.NoError(w.t, os.RemoveAll(dir))
	})
	no := func(context.Context) bool { return false }
	n.host = Host{
		MachineID: "id-" + name, Name: func() string { return name }, Booting: no, StoreOff: no,
		WakesUpdater: func(context.Context) bool { return true },
		Validate:     func(context.Context, string) error { return nil },
		Baseline:     func(context.Context) (gate.Baseline, error) { return gate.Baseline{Works: map[string]bool{}}, nil },
		Broadcast:    func(string) int { return 0 },
		Reboot:       func(context.Context) error { n.reboots <- struct{}{}; return nil },
	}
	for _, f := range adjust {
		f(&n.host)
	}
	require.NoError(w.t, disktest.MakeImage(dir+"/disk", filepath.Join(w.slots, "1")))
	require.NoError(w.t, os.MkdirAll(dir+"/etc/corebox", 0o755))
	require.NoError(w.t, os.Symlink(filepath.Join(w.repo.Dir, release.RootFile), dir+"/etc/corebox/update-root.json"))
	n.configure(settings)
	n.boot("1")
	return n
}

func (n *node) configure(settings string) {
	text := regexp.MustCompile(` ([A-Z_]+=)`).ReplaceAllString("CHECK_INTERVAL=1s REBOOT_STRATEGY=immediate REPOSITORY="+n.url+" "+settings, "\n$1")
	require.NoError(n.t, atomicfile.Write(n.dir+"/etc/corebox/update.conf", []byte(text), 0o644))
}

func (n *node) openDisk() (*bootdisk.Disk, error) {
	return bootdisk.OpenImage(n.dir+"/disk", n.running)
}

func (n *node) onDisk(do func(*bootdisk.Disk) error) {
	n.t.Helper()
	disk, err := n.openDisk()
	require.NoError(n.t, err)
	require.NoError(n.t, errors.Join(do(disk), disk.Close()))
}

func (n *node) options() Options {
	log := logrus.New()
	log.Out = io.Discard
	return Options{Root: n.dir, Dir: n.dir + "/state", Socket: n.client.Socket, Disk: n.openDisk, Host: n.host, Log: log}
}

// boot resets the node, which has to come up in a version.
func (n *node) boot(version string) {
	n.t.Helper()
	n.stop()
	var err error
	if n.running, err = disktest.Boot(n.dir + "/disk"); err != nil || n.running != version {
		n.t.Fatalf("%s booted %s, want %s: %v", n.name, n.running, version, err)
	}
	n.onDisk(func(d *bootdisk.Disk) error {
		if state, err := d.State(); err != nil || state.Running.Status != bootdisk.Good {
			return err
		}
		return d.Bless()
	})
	n.boots++
	n.host.BootID = fmt.Sprint(n.boots)
	ctx, cancel := context.WithCancel(context.Background())
	o, ready, done := n.options(), make(chan struct{}), make(chan error, 1)
	o.Ready = func() { close(ready) }
	go func() { done <- Run(ctx, o) }()
	n.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			n.t.Error(err)
		}
	})
	select {
	case <-ready:
	case err := <-done:
		close(done)
		n.t.Fatal(err)
	}
}

// rebootsInto waits until the agent asks for a reboot.
func (n *node) rebootsInto(version string) {
	n.t.Helper()
	select {
	case <-n.reboots:
	case <-time.After(patience):
		n.t.Fatalf("%s does not reboot:\n%s", n.name, n.report())
	}
	n.boot(version)
}

func (n *node) updatesTo(version string) {
	n.t.Helper()
	n.rebootsInto(version)
	n.onDisk((*bootdisk.Disk).Bless)
	n.await(`running ` + version + ` good.*` + version + ` completed`)
}

// failsGate does what the boot units do to an unhealthy version.
func (n *node) failsGate(reason, previous string) {
	n.t.Helper()
	require.NoError(n.t, gate.Condemn(n.dir+"/state", n.running, reason))
	n.onDisk((*bootdisk.Disk).Reject)
	n.await("^trial")
	n.boot(previous)
}

// write creates a file below the node's root.
func (n *node) write(name, text string, mode os.FileMode) {
	n.t.Helper()
	file := filepath.Join(n.dir, name)
	require.NoError(n.t, os.MkdirAll(filepath.Dir(file), 0o755))
	require.NoError(n.t, atomicfile.Write(file, []byte(text), mode))
}

// read returns a file below the node's root, or "absent".
func (n *node) read(name string) func() string {
	return func() string {
		text, err := os.ReadFile(filepath.Join(n.dir, name))
		if err != nil {
			return "absent"
		}
		return string(text)
	}
}

// report is the status and the history as text.
func (n *node) report() string {
	s, err := n.client.Status(n.t.Context())
	require.NoError(n.t, err)
	events, err := n.client.History(n.t.Context())
	require.NoError(n.t, err)
	text := fmt.Sprintf("%s: %s\nerror: %s\nrunning %s %s, other %s %s, next %s\n", s.State, s.Reason, s.Error, s.Running.Version, s.Running.Status, s.Other.Version, s.Other.Status, s.NextBoot)
	for _, e := range events {
		text += fmt.Sprintln(e.Version, e.Kind, e.Detail)
	}
	return text
}

func (n *node) await(pattern string) {
	n.t.Helper()
	await(n.t, pattern, n.report)
}

// waitsFor checks the code by which `nodectl upgrade` decides.
func (n *node) waitsFor(want errcode.Code) {
	n.t.Helper()
	if s, err := n.client.Status(n.t.Context()); s.ReasonCode != want {
		n.t.Fatalf("the code of %q is %q, want %q (%v)", s.Reason, s.ReasonCode, want, err)
	}
}

func await(t *testing.T, pattern string, look func() string) {
	t.Helper()
	wanted := regexp.MustCompile("(?s)" + pattern)
	for start := time.Now(); !wanted.MatchString(look()); time.Sleep(100 * time.Millisecond) {
		if time.Since(start) > patience {
			t.Fatalf("want %q, have:\n%s", pattern, look())
		}
	}
}

// do sends a command, which has to be refused with a text unless that is "".
func (n *node) do(c control.Command, refusal string) {
	n.t.Helper()
	if _, err := n.client.Do(n.t.Context(), c); !strings.Contains(fmt.Sprint(err), cmp.Or(refusal, "<nil>")) {
		n.t.Fatalf("%+v: %v, want %q", c, err, refusal)
	}
}

// metrics returns what Prometheus would scrape.
func (n *node) metrics() string {
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", n.client.Socket)
	}}
	response, err := (&http.Client{Transport: transport}).Get("http://node/metrics")
	require.NoError(n.t, err)
	text, err := io.ReadAll(response.Body)
	require.NoError(n.t, err)
	require.NoError(n.t, response.Body.Close())
	return string(text)
}

// quickKeys are not encrypted.
func quickKeys(dir, passphrase string) *release.Keys {
	keys := release.NewKeys(dir, passphrase)
	keys.Cipher = keytest.Plain{}
	return keys
}
