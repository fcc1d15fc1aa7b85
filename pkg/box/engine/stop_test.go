package engine_test

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// stubborn starts a container that ignores SIGTERM.
func stubborn(t *testing.T, e *engine.Engine, stopTimeout int) *engine.Container {
	config := &container.Config{Image: "busybox", Cmd: []string{"/bin/sleep", "100000"}, StopTimeout: &stopTimeout}
	c, err := e.Create("", container.CreateRequest{Config: config, HostConfig: &container.HostConfig{NetworkMode: "none"}})
	require.NoError(t, err)
	require.NoError(t, e.Start(c))
	require.Eventually(t, func() bool { // until then it is runc's init, which exits on SIGTERM
		name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", c.Record().PID))
		return string(name) == "sleep\n"
	}, time.Minute, time.Millisecond)
	return c
}

// slowStop begins a stop, and returns when that has the container.
func slowStop(t *testing.T, e *engine.Engine, c *engine.Container, how engine.Halt) <-chan error {
	stopped := make(chan error, 1)
	go func() { stopped <- e.Stop(c, how) }()
	require.Eventually(t, func() bool { return c.Record().Stopped }, time.Minute, time.Millisecond)
	return stopped
}

// Without the overtaking, these calls never return.
func TestShorterStopOvertakes(t *testing.T) {
	e := enginetest.Start(t)
	short := engine.Halt{Wait: new(10 * time.Millisecond)}
	for name, overtake := range map[string]func(*engine.Container) error{
		"stop":    func(c *engine.Container) error { return e.Stop(c, short) },
		"restart": func(c *engine.Container) error { return e.Restart(c, short) },
		"rm -f":   func(c *engine.Container) error { return e.Remove(c, engine.Removal{Force: true}) },
	} {
		c := stubborn(t, e, -1)
		pid := c.Record().PID
		first := slowStop(t, e, c, engine.Halt{})
		require.NoError(t, overtake(c), name)
		require.NoError(t, <-first, name)
		require.NotEqual(t, pid, c.Record().PID, name)
	}
}

func TestStopWithoutTimeoutEndsADrain(t *testing.T) {
	config := enginetest.Config(t)
	config.Drain = func(ctx context.Context, _ string) error { <-ctx.Done(); return ctx.Err() }
	e := enginetest.StartWith(t, config)
	c := stubborn(t, e, -1)
	first := slowStop(t, e, c, engine.Halt{})
	require.NoError(t, e.Stop(c, engine.Halt{Wait: new(time.Duration(0))}))
	require.NoError(t, <-first)
	require.Equal(t, 137, c.Record().ExitCode)
}

func TestDaemonRestartDoesNotCutAStopShort(t *testing.T) {
	config := enginetest.Config(t)
	e := enginetest.Open(t, config)
	enginetest.Load(t, e)
	c := stubborn(t, e, 3600)
	first := slowStop(t, e, c, engine.Halt{})
	require.NoError(t, e.Close())
	require.ErrorContains(t, <-first, "shutting down")

	again, err := enginetest.StartWith(t, config).Find(c.Record().ID)
	require.NoError(t, err)
	require.Equal(t, container.StateRunning, again.Record().Status)
}

func TestShutdownTimeIsTheLongestTimeout(t *testing.T) {
	e := enginetest.Start(t)
	stubborn(t, e, 600)
	c := stubborn(t, e, 5)
	require.Equal(t, 10*time.Minute, e.ShutdownTime())
	first := slowStop(t, e, c, engine.Halt{Wait: new(time.Hour)})
	require.Equal(t, time.Hour, e.ShutdownTime())
	require.NoError(t, e.Remove(c, engine.Removal{Force: true}))
	require.NoError(t, <-first)
}
