package shell

import (
	"io/fs"
	"os"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestAClosedDirectoryInPathHasNoCommands(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(dir+"/closed", 0))
	require.NoError(t, os.WriteFile(dir+"/text", nil, 0o644))
	// Root can search any directory, so this thread gives that up. It ends with the test.
	runtime.LockOSThread()
	var none [2]unix.CapUserData
	require.NoError(t, unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]))
	_, err := os.Stat(dir + "/closed/absent")
	require.ErrorIs(t, err, unix.EACCES)

	sh, path := &Shell{}, dir+"/closed:"+dir
	_, err = sh.findIn(path, "absent")
	require.ErrorIs(t, err, fs.ErrNotExist, "which is status 127")
	_, err = sh.findIn(path, "text")
	require.ErrorIs(t, err, fs.ErrPermission, "which is status 126")
}
