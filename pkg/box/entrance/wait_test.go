package entrance

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

func TestOnlyAnUpgradeThatWaitsCanBeAskedToOpen(t *testing.T) {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	require.NoError(t, os.MkdirAll(l.Path(), 0o700))
	read := func() Wait {
		w, err := ReadWait(l)
		require.NoError(t, err)
		return w
	}
	wait := Wait{Reason: "service web is starting", Lines: []string{"web | migrating"}}
	require.NoError(t, SetWait(l, wait))
	require.Zero(t, read())
	require.ErrorContains(t, AskToOpen(l), "is not closed")

	require.NoError(t, Write(l, Closed))
	require.Equal(t, wait, read())
	require.False(t, IsAskedToOpen(l))
	require.NoError(t, AskToOpen(l))
	require.True(t, IsAskedToOpen(l))
	require.NoError(t, ForgetWait(l))
	require.False(t, IsAskedToOpen(l))
	require.Zero(t, read())

	require.NoError(t, SetHalted(l, true))
	require.ErrorContains(t, AskToOpen(l), "has failed")
}
