package engine_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/sirupsen/logrus"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// busy is an engine in a process of its own that makes, starts, commits and removes
// containers until it is killed. Each step is a line on standard output before it begins.
func busy(root, run, cgroup string) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	e, err := engine.Open(engine.Config{Root: root, Run: run, Cgroup: cgroup, Program: program, Log: logrus.NewEntry(logrus.New())})
	if err != nil {
		return err
	}
	for {
		fmt.Println("create")
		config := shell("echo x >/x; busybox sleep 1000")
		config.Volumes = map[string]struct{}{"/data": {}}
		c, err := e.Create("", container.CreateRequest{Config: config})
		if err != nil {
			return err
		}
		fmt.Println("start")
		if err := e.Start(c); err != nil {
			return err
		}
		fmt.Println("commit")
		if _, _, err := e.Commit(context.Background(), c, true); err != nil {
			return err
		}
		fmt.Println("remove")
		if err := e.Remove(c, engine.Removal{Force: true, Volumes: true}); err != nil {
			return err
		}
	}
}

// TestKilled kills an engine at many moments of its work. The next one finds every container
// either whole or not at all, and nothing else is left.
func TestKilled(t *testing.T) {
	settings := enginetest.Config(t)
	settings.Cgroup = fmt.Sprintf("killed-%d", os.Getpid())
	e := enginetest.Open(t, settings)
	enginetest.Load(t, e)
	first, _, _ := run(t, e, container.CreateRequest{Config: shell("")}) // makes what stays
	if err := errors.Join(e.Remove(first, engine.Removal{}), e.Close()); err != nil {
		t.Fatal(err)
	}
	before := traces(t, settings)
	steps := []string{"create", "start", "commit", "remove"}
	const moments = 6 // in each step
	lasts := interrupt(t, settings, steps[0], time.Minute)
	for round := range len(steps) * moments {
		step := steps[round%len(steps)]
		interrupt(t, settings, step, lasts[step]*time.Duration(round/len(steps))/moments)

		e := enginetest.Open(t, settings)
		for _, c := range e.List() {
			r := c.Record()
			for deadline := time.Now().Add(20 * time.Second); r.Running() && unix.Kill(r.PID, 0) != nil; r = c.Record() { // its shim may be about to say so
				if time.Now().After(deadline) {
					t.Fatalf("killed in %s: %s is said to run", step, r.ID)
				}
				time.Sleep(10 * time.Millisecond)
			}
			if !r.Running() {
				if err := e.Start(c); err != nil {
					t.Errorf("killed in %s: cannot start what was made: %v", step, err)
				}
			}
			if err := e.Remove(c, engine.Removal{Force: true, Volumes: true}); err != nil {
				t.Errorf("killed in %s: %v", step, err)
			}
		}
		if err := e.Close(); err != nil {
			t.Error(err)
		}
		expectNoTraces(t, settings, before)
		if volumes, err := filepath.Glob(settings.Root + "/volumes/*"); err != nil || len(volumes) > 0 {
			t.Errorf("killed in %s: left %q, %v", step, volumes, err)
		}
		if t.Failed() {
			break
		}
	}
}

// interrupt starts a busy engine and kills it some time after the beginning of a step, or when
// all steps have been taken. It returns how long each lasted.
func interrupt(t *testing.T, settings engine.Config, at string, after time.Duration) map[string]time.Duration {
	t.Helper()
	cmd := exec.Command(settings.Program, settings.Root, settings.Run, settings.Cgroup)
	cmd.Args[0], cmd.Stderr = "busy", t.Output()
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	lasted, last, since := map[string]time.Duration{}, "", time.Now()
	for lines := bufio.NewScanner(out); lines.Scan(); {
		now, step := time.Now(), lines.Text()
		if last != "" {
			lasted[last] = now.Sub(since)
		}
		if _, again := lasted[step]; again {
			break
		}
		if last, since = step, now; step == at {
			time.AfterFunc(after, func() { cmd.Process.Kill() })
		}
	}
	cmd.Process.Kill()
	return lasted
}

// TestMachineRestarts takes away what ends with a machine, with and without a word before, and
// looks which containers run afterwards.
func TestMachineRestarts(t *testing.T) {
	for name, shutdown := range map[string]bool{"power cut": false, "shutdown": true} {
		t.Run(name, func(t *testing.T) { restartMachine(t, shutdown) })
	}
}

func restartMachine(t *testing.T, shutdown bool) {
	settings := enginetest.Config(t)
	e := enginetest.Open(t, settings)
	enginetest.Load(t, e)
	for name, policy := range map[string]container.RestartPolicyMode{"always": "always", "running": "unless-stopped", "stopped": "unless-stopped", "never": "no"} {
		config := shell("busybox sleep 1000")
		config.StopTimeout = new(int) // the shell does not hear SIGTERM
		c := start(t, e, name, container.CreateRequest{Config: config, HostConfig: &container.HostConfig{RestartPolicy: container.RestartPolicy{Name: policy}}})
		if name == "stopped" {
			if err := e.Stop(c, engine.Halt{}); err != nil {
				t.Fatal(err)
			}
		}
	}
	names := map[string]bool{"always": true, "running": true, "stopped": false, "never": false}
	for other, host := range map[string]container.HostConfig{
		"linked":  {Links: []string{"always:db"}},
		"sharing": {NetworkMode: "container:always"},
	} {
		config := shell("busybox sleep 1000")
		config.StopTimeout = new(int)
		host.RestartPolicy.Name = "always"
		start(t, e, other, container.CreateRequest{Config: config, HostConfig: &host})
		names[other] = true
	}
	if shutdown {
		c, err := e.Find("running")
		if err != nil {
			t.Fatal(err)
		}
		done := make(chan struct{})
		go func() {
			defer close(done)
			e.Shutdown()
		}()
		for ended := false; !ended; {
			select {
			case <-done:
				ended = true
			case <-time.After(time.Millisecond):
			}
			if c.Record().Stopped { // the power may fail now
				t.Error("a container is noted as stopped by a person during the shutdown")
				break
			}
		}
		<-done
	}
	list := e.List()
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	for _, c := range list {
		if r := c.Record(); r.Running() {
			if shutdown {
				t.Errorf("%s runs after the shutdown", r.Name)
			}
			unix.Kill(r.Shim, unix.SIGKILL)
			unix.Kill(r.PID, unix.SIGKILL)
		}
	}
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(mounts)) {
		if target := strings.Fields(line)[1]; strings.HasPrefix(target, settings.Run) {
			unix.Unmount(target, unix.MNT_DETACH)
		}
	}
	settings.Run = t.TempDir()
	e = enginetest.Open(t, settings)
	defer e.Close()
	for name, want := range names {
		c, err := e.Find(name)
		if err != nil {
			t.Fatal(err)
		}
		for deadline := time.Now().Add(20 * time.Second); want && c.Record().Status != container.StateRunning && time.Now().Before(deadline); {
			time.Sleep(20 * time.Millisecond)
		}
		if r := c.Record(); r.Running() != want {
			t.Errorf("%s is %s after the restart", name, r.Status)
		}
	}
	for _, c := range e.List() {
		if err := e.Remove(c, engine.Removal{Force: true}); err != nil {
			t.Error(err)
		}
	}
}

// TestKilledInArrival leaves the files of a container that has not arrived, beside those of one whose
// record is lost. The next engine removes the first alone.
func TestKilledInArrival(t *testing.T) {
	settings := enginetest.Config(t)
	e := enginetest.Open(t, settings)
	place, err := e.Place(engine.NewID())
	_, lost := e.Folders(engine.NewID())
	must(t, errors.Join(err, os.WriteFile(place+"/file", nil, 0o600), os.MkdirAll(lost, 0o700), e.Close()))
	must(t, enginetest.Open(t, settings).Close())
	if left, _ := filepath.Glob(settings.Root + "/containers/*/*"); len(left) != 1 || left[0] != lost {
		t.Errorf("left: %q, want %q", left, lost)
	}
}

// TestKilledBeforeBegin leaves what a shim does whose engine never noted the start: it has ended its
// process, and said so.
func TestKilledBeforeBegin(t *testing.T) {
	settings := enginetest.Config(t)
	e := enginetest.Open(t, settings)
	enginetest.Load(t, e)
	c, err := e.Create("", container.CreateRequest{Config: shell("")})
	must(t, err)
	root, _, err := e.Mount(c)
	must(t, errors.Join(err, os.WriteFile(filepath.Join(root, "../exit"), []byte("137 1\n"), 0o600), e.Close()))
	must(t, enginetest.Open(t, settings).Close())
	if unix.Unmount(root, unix.MNT_DETACH) == nil {
		t.Error("the container's files stayed mounted")
	}
}
