package engine_test

import (
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// The engine reads the causes from libcontainer's text, so this fails if a new version rewords them.
func TestWhyAProgramDoesNotStart(t *testing.T) {
	e := enginetest.Start(t)
	create := func(limits container.Resources, command ...string) container.CreateRequest {
		return container.CreateRequest{
			Config:     &container.Config{Image: "busybox", Cmd: command},
			HostConfig: &container.HostConfig{NetworkMode: "none", Resources: limits},
		}
	}
	running, err := e.Create("", create(container.Resources{}, "sleep", "100000"))
	require.NoError(t, err)
	require.NoError(t, e.Start(running))

	for program, want := range map[string]int{"missing": 127, "/missing": 127, "/proc/version": 126, "/etc": 126} {
		c, err := e.Create("", create(container.Resources{}, program))
		require.NoError(t, err)
		require.ErrorIs(t, e.Start(c), errdefs.ErrInvalidArgument, program)
		require.Equal(t, want, c.Record().ExitCode, program)

		x, err := e.Exec(running, container.ExecCreateRequest{Cmd: []string{program}})
		require.NoError(t, err)
		_, err = e.ExecStart(t.Context(), x, true)
		require.ErrorIs(t, err, errdefs.ErrInvalidArgument, program)
		_, code := x.State()
		require.Equal(t, want, *code, program)
	}

	const tooMany = 1 << 40 // fs.nr_open is below 2^31
	c, err := e.Create("", create(container.Resources{Ulimits: []*container.Ulimit{{Name: "nofile", Soft: tooMany, Hard: tooMany}}}, "true"))
	require.NoError(t, err)
	require.ErrorContains(t, e.Start(c), "the kernel refuses this limit")
}
