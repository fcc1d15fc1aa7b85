package network

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestAHelperThatHangsIsKilled(t *testing.T) {
	log := logrus.NewEntry(logrus.New())
	if socket := os.Getenv("BOXNET_SOCKET"); socket != "" {
		require.NoError(t, RunHelper(socket, log))
		return
	}
	var process *exec.Cmd
	h := &Helper{Socket: filepath.Join(t.TempDir(), "socket")}
	h.Command = func() *exec.Cmd {
		process = exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^"+t.Name()+"$")
		process.Env = append(os.Environ(), "BOXNET_SOCKET="+h.Socket)
		return process
	}
	c, err := h.start()
	require.NoError(t, err)
	defer c.close()
	require.NoError(t, c.apply(update{}))

	require.NoError(t, process.Process.Signal(unix.SIGSTOP))
	require.NoError(t, unix.Waitid(unix.P_PID, process.Process.Pid, new(unix.Siginfo), unix.WSTOPPED, nil))
	c.timeout = time.Millisecond
	require.ErrorIs(t, c.apply(update{}), errHelperLost)
	require.Eventually(t, func() bool { return c.lost.Err() != nil }, time.Minute, time.Millisecond, "boxnet still runs")
}
