package clitest

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLockedProgramsAreNotTheHosts(t *testing.T) {
	host, err := os.Stat("/bin/sh")
	require.NoError(t, err)
	t.Run("locked", func(t *testing.T) {
		UseLocked(t)
		locked, err := os.Stat("/bin/sh")
		require.NoError(t, err)
		require.False(t, os.SameFile(host, locked))
		out, err := exec.Command("/bin/sh", "-c", "test ! -e /usr/bin/git && jq -n 1+1").CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Equal(t, "2\n", string(out))
	})
	after, err := os.Stat("/bin/sh")
	require.NoError(t, err)
	require.True(t, os.SameFile(host, after))
}
