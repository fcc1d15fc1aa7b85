package sftpserver

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/pkg/sftp"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/login/sshconfig/sftpoptions"
)

// connect starts a session in a new directory, which is also the test's.
func connect(t *testing.T) (client *sftp.Client, dir string) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	t.Chdir(dir)
	near, far := net.Pipe()
	go func() {
		_ = Session{Options: sftpoptions.Options{Umask: -1, Directory: dir}, In: far, Out: far, Err: os.Stderr}.Serve() // the client sees a failure
		_ = far.Close()
	}()
	client, err = sftp.NewClientPipe(near, near)
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client, dir
}

func requireText(t *testing.T, name, want string) {
	t.Helper()
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Equal(t, want, string(text))
}

func TestAppendingIgnoresTheOffset(t *testing.T) {
	client, _ := connect(t)
	_, err := client.OpenFile("missing/log", os.O_WRONLY|os.O_APPEND)
	require.ErrorIs(t, err, os.ErrNotExist)
	open := func(flags int) *sftp.File {
		file, err := client.OpenFile("log", os.O_WRONLY|os.O_CREATE|flags)
		require.NoError(t, err)
		return file
	}
	first, second, plain := open(os.O_APPEND), open(os.O_APPEND), open(0)
	for _, w := range []struct {
		file *sftp.File
		text string
	}{{first, "one "}, {second, "two "}, {first, "three"}, {plain, "O"}} {
		_, err := w.file.WriteAt([]byte(w.text), 0)
		require.NoError(t, err)
	}
	require.NoError(t, first.Close())
	requireText(t, "log", "One two three")
}

func TestAPathIsResolvedAsByTheKernel(t *testing.T) {
	client, dir := connect(t)
	require.NoError(t, os.MkdirAll("releases/1", 0o700))
	require.NoError(t, client.Symlink("releases/1", "current"))
	require.NoError(t, os.WriteFile("a", []byte("outer"), 0o600))

	file, err := client.Create("current/../a")
	require.NoError(t, err)
	require.NoError(t, file.Close())
	require.NoError(t, client.Rename("current/../a", "current/../b"))
	require.NoError(t, client.Link("current/../b", "current/../c"))
	require.NoError(t, client.PosixRename("current/../b", "current/../a"))
	require.NoError(t, client.Remove("current/../a"))
	requireText(t, "a", "outer")
	requireText(t, "releases/c", "")

	for path, want := range map[string]string{".": dir, "": dir, "current": dir + "/releases/1", dir + "/current/../new": dir + "/releases/new"} {
		resolved, err := client.RealPath(path)
		require.NoError(t, err)
		require.Equal(t, want, resolved)
	}
}
