package pid1

import (
	"bufio"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// asInit runs the test binary, which has the constructor, as the engine would.
func asInit(command ...string) *exec.Cmd {
	return &exec.Cmd{Path: "/proc/self/exe", Args: append([]string{"/sbin/docker-init", "--"}, command...)}
}

func TestStatus(t *testing.T) {
	t.Setenv("PATH", "/usr/bin:/bin") // with a directory that it cannot search, execvp fails with EACCES
	for _, test := range []struct {
		command []string
		output  string
		status  int
	}{
		{[]string{"sh", "-c", "grep Threads /proc/$PPID/status; exit 3"}, "Threads:\t1\n", 3},
		{[]string{"grep", "SigBlk", "/proc/self/status"}, "SigBlk:\t0000000000000000\n", 0},
		{[]string{"sh", "-c", "kill -9 $$"}, "", 137},
		{[]string{"absent"}, "docker-init: cannot run absent: No such file or directory\n", 127},
		{[]string{"/dev/null"}, "docker-init: cannot run /dev/null: Permission denied\n", 126},
	} {
		cmd := asInit(test.command...)
		out, _ := cmd.CombinedOutput()
		if string(out) != test.output || cmd.ProcessState.ExitCode() != test.status {
			t.Errorf("%q: %q, %v; want %q and status %d", test.command, out, cmd.ProcessState, test.output, test.status)
		}
	}
}

func TestReapsAndForwards(t *testing.T) {
	need.Root(t)
	// kill -0 finds an orphan until it has been reaped.
	cmd := asInit("sh", "-c", `trap "exit 7" TERM; orphan=$(sh -c 'sleep 0.05 & echo $!')
		for i in $(seq 3000); do kill -0 $orphan 2>/dev/null || { echo reaped; sleep 60 & wait; }; sleep 0.02; done`)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	line, _ := bufio.NewReader(out).ReadString('\n')
	_ = cmd.Process.Signal(syscall.SIGTERM)
	_ = cmd.Wait()
	if strings.TrimSpace(line) != "reaped" || cmd.ProcessState.ExitCode() != 7 {
		t.Errorf("%q, %v", line, cmd.ProcessState)
	}
}
