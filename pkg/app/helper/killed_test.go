//go:build full

package helper_test

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheReaderEndsWithAKilledCommand(t *testing.T) {
	dir := t.TempDir()
	pipe := filepath.Join(dir, "variables")
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "compose.yaml"), []byte("services: {web: {image: web}}"), 0o600))
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "deploy", "--dry-run", "--env-file", pipe)
	cmd.Args[0], cmd.Dir, cmd.Stderr = "appctl", dir, io.Discard // so Wait lasts while any process has that stream
	require.NoError(t, cmd.Start())
	unfinished, err := os.OpenFile(pipe, os.O_WRONLY, 0) // returns when the reader has begun to wait for the variables
	require.NoError(t, err)
	defer func() { _ = unfinished.Close() }()

	require.NoError(t, cmd.Process.Kill())
	killed := time.Now()
	require.Error(t, cmd.Wait())
	require.Less(t, time.Since(killed), 5*time.Second, "it gives up on a pipe by itself only after 10 seconds")
}
