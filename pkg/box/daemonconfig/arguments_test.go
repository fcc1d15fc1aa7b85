package daemonconfig

import (
	"fmt"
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
	const explicit = "--log-opt syslog-address=tcp://log -H tcp://0.0.0.0:2376 --tls --tlsverify=false"
	require.Equal(t, strings.Fields(explicit), AsDockerd(strings.Fields(explicit), explicit))
	const others = "--tlsverify=false --tls --log-opt tcp://:2375"
	require.Equal(t, strings.Fields(others), AsDockerd(strings.Fields(others), others))
}

func TestTLSInTheFileVerifiesClients(t *testing.T) {
	c := New()
	c.Hosts, c.TLS.Enabled = []string{"tcp://0.0.0.0:2376"}, true
	require.Empty(t, c.OpenHosts())
}

func TestEverySpellingInDockerOpts(t *testing.T) {
	for flags, want := range map[string]string{
		"-H tcp://[]:2375":                 "[tcp://localhost:2375] []",
		"-Htcp://:2375 --host=tcp://:1":    "[tcp://localhost:2375 tcp://localhost:1] []",
		"-H=tcp://:2375":                   "[tcp://localhost:2375] []",
		"-H :2375":                         "[tcp://localhost:2375] []",
		`-H tcp://":2375"`:                 "[tcp://localhost:2375] []",
		"-H unix:// -H tcp://":             "[unix:///run/docker.sock tcp://localhost:2375] []",
		"-H tcp://[::1]":                   "[tcp://[::1]:2375] []",
		"-H tcp://0.0.0.0":                 "[tcp://0.0.0.0:2375] [tcp://0.0.0.0:2375]",
		"-H 0.0.0.0:1 --tls=1":             "[tcp://0.0.0.0:1] []",
		"-H 0.0.0.0:1 --tls=True":          "[tcp://0.0.0.0:1] []",
		"-H 0.0.0.0:1 --tls --tls=false":   "[tcp://0.0.0.0:1] [tcp://0.0.0.0:1]",
		"-H 0.0.0.0:1 --tls --tlsverify=0": "[tcp://0.0.0.0:1] [tcp://0.0.0.0:1]",
	} {
		c := New()
		_, err := c.CheckFlags(AsDockerd(strings.Fields(strings.ReplaceAll(flags, `"`, "")), flags))
		require.NoError(t, err, flags)
		require.Equal(t, want, fmt.Sprint(c.Hosts, c.OpenHosts()), flags)
	}
}
