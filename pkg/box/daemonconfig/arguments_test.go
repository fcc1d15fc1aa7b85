package daemonconfig

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFlagsOfDockerd(t *testing.T) {
	c := New()
	_, err := c.CheckFlags(strings.Fields("-s overlay2 --live-restore --debug --exec-opt native.cgroupdriver=cgroupfs --selinux-enabled=false --storage-driver=overlay2"))
	require.NoError(t, err)
	require.True(t, c.Debug)
	require.Empty(t, c.Engine.Warnings, "boxd does all that anyway")

	_, err = c.CheckFlags(strings.Fields("--selinux-enabled --storage-driver btrfs"))
	require.NoError(t, err)
	require.Len(t, c.Engine.Warnings, 2)

	for line, want := range map[string]string{
		"--authorization-plugin a": "would not be authorized", "--default-runtime=kata": "less isolated", "--storage-driver": "needs a value", "--colour": "colour", "daemon": "unexpected argument",
	} {
		_, err := New().CheckFlags(strings.Fields(line))
		require.ErrorContains(t, err, want, line)
	}
}

func TestDockerOptsAdmitNoMoreClientsThanOnFlatcar(t *testing.T) {
	const flags = "-H tcp://:2375 --tls"
	require.Equal(t, strings.Fields("-H tcp://localhost:2375 --tls --tlsverify"), AsDockerd(strings.Fields(flags), flags))
	require.Equal(t, strings.Fields(flags), AsDockerd(strings.Fields(flags), ""))
	const explicit = "-H tcp://0.0.0.0:2376 --tls --tlsverify=false"
	require.Equal(t, strings.Fields(explicit), AsDockerd(strings.Fields(explicit), explicit))
}
