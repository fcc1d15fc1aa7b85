package pause

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/api"
	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// TestMain lets the test binary be boxd and its caller, so that tests can send them signals.
func TestMain(m *testing.M) {
	switch os.Args[0] {
	case "test-boxd":
		fmt.Println(serve(os.Args[1], os.Args[2]))
	case "test-caller":
		fmt.Println(call(os.Args[1], os.Args[2:]))
	default:
		enginetest.Main(m)
	}
}

func socket(run string) string { return filepath.Join(run, "s") }

func serve(root, run string) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	log := logrus.NewEntry(logrus.New())
	e, err := engine.Open(engine.Config{Root: root, Run: run, Program: program, Log: log})
	if err != nil {
		return err
	}
	_ = os.Remove(socket(run)) // a killed boxd leaves it
	listener, err := net.Listen("unix", socket(run))
	if err != nil {
		return err
	}
	go func() { _ = http.Serve(listener, (&api.API{Engine: e, Log: log}).Handler()) }() // until the process exits
	fmt.Println("ready")
	_, _ = io.Copy(io.Discard, os.Stdin) // its end is the request to stop
	return e.Close()
}

// call works until its input ends, and then prints what its context says.
func call(run string, ids []string) error {
	docker, err := client.New(client.WithHost("unix://" + socket(run)))
	if err != nil {
		return err
	}
	_, err = During(context.Background(), docker, ids, func(ctx context.Context) error {
		fmt.Println("ready")
		_, _ = io.Copy(io.Discard, os.Stdin) // only its end counts
		fmt.Println(context.Cause(ctx))
		return nil
	})
	return err
}

type process struct {
	*os.Process
	in  io.Closer
	out *bufio.Reader
}

type host struct {
	*testing.T
	config engine.Config
	docker *client.Client
	boxd   process
	data   string
}

// newHost starts a boxd in a network namespace of its own, so that tests can run side by side.
func newHost(t *testing.T) *host {
	t.Parallel()
	return newHostWith(t, syscall.CLONE_NEWNET)
}

func newHostWith(t *testing.T, namespaces uintptr) *host {
	h := &host{T: t, config: enginetest.Config(t), data: t.TempDir()}
	var err error
	h.docker, err = client.New(client.WithHost("unix://" + socket(h.config.Run)))
	require.NoError(t, err)
	t.Cleanup(func() { // AFTER boxd was killed
		h.inProcess(func(e *engine.Engine) {
			for _, c := range e.List() {
				require.NoError(t, e.Remove(c, engine.Removal{Force: true}))
			}
		})
	})
	h.inProcess(func(e *engine.Engine) { enginetest.Load(t, e) })
	h.startBoxd(namespaces)
	return h
}

// oneEngine is held by the engine that uses the tests' own network namespace.
var oneEngine = make(chan struct{}, 1)

func (h *host) inProcess(use func(*engine.Engine)) {
	oneEngine <- struct{}{}
	defer func() { <-oneEngine }()
	e := enginetest.Open(h.T, h.config)
	use(e)
	require.NoError(h, e.Close())
}

func (h *host) startBoxd(namespaces uintptr) {
	h.boxd = h.start(namespaces, "test-boxd", h.config.Root, h.config.Run)
}

func (h *host) startCaller(ids ...string) process {
	return h.start(0, append([]string{"test-caller", h.config.Run}, ids...)...)
}

func (h *host) start(namespaces uintptr, args ...string) process {
	cmd := &exec.Cmd{Path: h.config.Program, Args: args, Stderr: os.Stderr, SysProcAttr: &syscall.SysProcAttr{Cloneflags: namespaces}}
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	require.NoError(h, errors.Join(inErr, outErr))
	require.NoError(h, cmd.Start())
	h.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have exited
		_ = cmd.Wait()         // it was killed
	})
	p := process{cmd.Process, in, bufio.NewReader(out)}
	line, _ := p.out.ReadString('\n') // the line shows an error
	require.Equal(h, "ready\n", line)
	return p
}

// run starts a container that appends to a file all the time.
func (h *host) run(name string, edits ...func(*container.Config, *container.HostConfig)) {
	config := &container.Config{Image: "busybox", Cmd: []string{"sh", "-c", "while true; do echo >>/data/" + name + "; sleep 0.02; done"}}
	settings := &container.HostConfig{Binds: []string{h.data + ":/data"}, NetworkMode: "none"}
	for _, edit := range edits {
		edit(config, settings)
	}
	_, err := h.docker.ContainerCreate(h.Context(), client.ContainerCreateOptions{Name: name, Config: config, HostConfig: settings})
	require.NoError(h, err)
	_, err = h.docker.ContainerStart(h.Context(), name, client.ContainerStartOptions{})
	require.NoError(h, err)
	h.awaitWrite(name, time.Now().Add(Limit))
}

func (h *host) written(name string) int {
	text, _ := os.ReadFile(filepath.Join(h.data, name)) // it may not exist yet
	return len(text)
}

func (h *host) awaitWrite(name string, deadline time.Time) {
	h.Helper()
	before := h.written(name)
	require.Eventually(h, func() bool { return h.written(name) > before }, time.Until(deadline), 10*time.Millisecond, "%s does not run", name)
}

// staysStill reports whether a container writes nothing for some time.
func (h *host) staysStill(name string, period time.Duration) bool {
	before := h.written(name)
	<-time.After(period)
	return h.written(name) == before
}

func (h *host) state(name string) *container.State {
	result, err := h.docker.ContainerInspect(h.Context(), name, client.ContainerInspectOptions{})
	require.NoError(h, err)
	return result.Container.State
}

func (h *host) during(work func(context.Context), ids ...string) (time.Duration, error) {
	return During(h.Context(), h.docker, ids, func(ctx context.Context) error {
		work(ctx)
		return nil
	})
}
