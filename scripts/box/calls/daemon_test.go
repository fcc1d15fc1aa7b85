// Package calls generates sequences of Docker API calls, and checks what boxd keeps and deletes.
//
// TestAgainstDockerd sends each call to boxd and to dockerd, and compares what exists afterwards.
// TestAtOnce sends several calls to boxd at the same time, and checks that nothing in use is removed.
// TestWithFaults adds kills, a full disk, damaged records and bind mounts into the data root.
// These have the tag full. TestRecorded compares boxd with answers that dockerd gave earlier.
package calls

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// TestMain runs the tests in mount and PID namespaces of their own, so that even a killed test
// leaves no daemon, container or mount. The shell is their init.
func TestMain(m *testing.M) {
	need.LongPackage()
	const mark = "CALLS_NAMESPACES"
	if os.Getenv(mark) != "" {
		os.Exit(m.Run())
	}
	unshare, err := exec.LookPath("unshare")
	if err == nil {
		args := []string{"unshare", "--mount", "--pid", "--kill-child", "--mount-proc", "sh", "-c", `"$@"; exit $?`, "-"}
		err = syscall.Exec(unshare, append(args, os.Args...), append(os.Environ(), mark+"=1"))
	}
	_, _ = fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

// patience is how long a daemon may take for anything.
const patience = 2 * time.Minute

// A daemon is boxd or dockerd, with its data in memory and a network namespace of its own.
type daemon struct {
	t       *testing.T
	dir     string
	command []string
	process *process
	client  *http.Client
	ballast bool // its images have many files, so that filling a volume can be interrupted

	mu      sync.Mutex
	ids     map[string]string // by symbol, also of what was removed
	symbols map[string]string // by ID, and by its first 12 digits
}

func newDaemon(t *testing.T) *daemon {
	dir, err := os.MkdirTemp("", "calls") // t.TempDir is too long for a socket
	require.NoError(t, err)
	require.NoError(t, syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=2g"))
	t.Cleanup(func() {
		require.NoError(t, syscall.Unmount(dir, syscall.MNT_DETACH))
		require.NoError(t, os.Remove(dir))
	})
	require.NoError(t, os.Mkdir(dir+"/bind", 0o755))
	require.NoError(t, os.WriteFile(dir+"/net", nil, 0o600))
	out, err := exec.Command("unshare", "--net="+dir+"/net", "busybox", "ip", "link", "set", "lo", "up").CombinedOutput()
	require.NoError(t, err, "%s", out)
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", dir+"/s")
	}
	return &daemon{
		t: t, dir: dir, client: &http.Client{Transport: &http.Transport{DialContext: dial}, Timeout: patience},
		ids: map[string]string{"bind": dir + "/bind"}, symbols: map[string]string{},
	}
}

func startBoxd(t *testing.T) *daemon {
	d := newDaemon(t)
	d.serve(filepath.Join(sequence.Build(t), "corebox"), "boxd")
	return d
}

// serve starts the daemon, and removes its containers and stops it after the test.
func (d *daemon) serve(command ...string) {
	d.command = append(command, "-H", "unix://"+d.dir+"/s", "--data-root", d.dir+"/root", "--exec-root", d.dir+"/run")
	require.NoError(d.t, d.start())
	d.t.Cleanup(func() {
		if d.process.exited() { // the containers end with the PID namespace
			return
		}
		defer d.process.stop(syscall.SIGTERM)
		var containers []struct{ ID string }
		d.get("/containers/json?all=1", &containers)
		for _, c := range containers {
			d.send("DELETE", "/containers/"+c.ID+"?force=1", nil)
		}
	})
}

func (d *daemon) start() error {
	d.process = d.spawn(d.command...)
	for deadline := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		response, err := d.client.Get("http://daemon/_ping")
		if err == nil {
			return response.Body.Close()
		}
		if d.process.exited() || time.Now().After(deadline) {
			log, _ := os.ReadFile(d.dir + "/log")
			return fmt.Errorf("%s does not respond: %w\n%s", d.command[0], err, log[max(0, len(log)-2000):])
		}
	}
}

func (d *daemon) restart(signal syscall.Signal) {
	d.client.CloseIdleConnections()
	d.process.stop(signal)
	require.NoError(d.t, d.start())
}

type process struct {
	*os.Process
	done chan struct{}
}

func (d *daemon) spawn(command ...string) *process {
	log, err := os.OpenFile(d.dir+"/log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	require.NoError(d.t, err)
	defer func() { _ = log.Close() }()
	cmd := exec.Command("nsenter", append([]string{"--net=" + d.dir + "/net", "--"}, command...)...)
	cmd.Stdout, cmd.Stderr = log, log
	require.NoError(d.t, cmd.Start())
	p := &process{cmd.Process, make(chan struct{})}
	go func() {
		_ = cmd.Wait() // it may be killed
		close(p.done)
	}()
	return p
}

func (p *process) exited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

func (p *process) stop(signal syscall.Signal) {
	_ = p.Signal(signal) // it may have crashed
	select {
	case <-p.done:
	case <-time.After(patience):
		_ = p.Kill()
		<-p.done
	}
}

// A response has the code 0 if the daemon gave none.
type response struct {
	code int
	body string
}

func (r response) ok() bool { return r.code >= 200 && r.code < 400 }

func (d *daemon) send(method, path string, body []byte) response {
	if !strings.HasPrefix(path, "/v1.") {
		path = "/v1.45" + path // the newest of Debian's dockerd
	}
	request, err := http.NewRequest(method, "http://daemon"+path, bytes.NewReader(body))
	if err != nil {
		return response{body: err.Error()}
	}
	request.Header.Set("Content-Type", "application/json")
	got, err := d.client.Do(request)
	if err != nil {
		return response{body: err.Error()}
	}
	defer func() { _ = got.Body.Close() }()
	text, err := io.ReadAll(got.Body)
	if err != nil {
		return response{body: err.Error()}
	}
	return response{got.StatusCode, strings.TrimSpace(string(text))}
}
