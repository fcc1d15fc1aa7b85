package provision

import (
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"unsafe"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// nodectl runs without a network. It returns errPowerCut if cutAt has come.
func (n *node) nodectl(args ...string) error {
	log, err := os.OpenFile(n.messages, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	require.NoError(n.t, err)
	defer func() { _ = log.Close() }()
	before := len(n.printed())
	command := exec.Command("/usr/bin/nodectl", args...)
	command.Dir, command.Env, command.Stdout, command.Stderr = "/", []string{"PATH=/usr/bin"}, log, log
	if n.input != "" {
		command.Stdin = strings.NewReader(n.input)
	}
	command.SysProcAttr = &syscall.SysProcAttr{
		Chroot: n.root, Cloneflags: unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWUTS, Setpgid: true, Ptrace: n.cutAt > 0,
	}
	if n.cutAt > 0 {
		err = n.runUntilCut(command)
	} else {
		err = command.Run()
	}
	if err != nil {
		return fmt.Errorf("nodectl %s: %w: %s", strings.Join(args, " "), err, n.printed()[before:])
	}
	return nil
}

func (n *node) printed() string {
	text, _ := os.ReadFile(n.messages) // absent before the first command
	return string(text)
}

// runUntilCut traces all threads of a command, and counts cutAt down at each fsync.
func (n *node) runUntilCut(command *exec.Cmd) error {
	const atSyscall = unix.SIGTRAP | 0x80
	runtime.LockOSThread() // only the thread that has started a process can trace it
	defer runtime.UnlockOSThread()
	require.NoError(n.t, command.Start())
	defer func() { _ = command.Process.Release() }()
	leader, first := command.Process.Pid, true
	for {
		var status unix.WaitStatus
		thread, err := unix.Wait4(-leader, &status, unix.WALL, nil)
		if err == unix.EINTR {
			continue
		}
		require.NoError(n.t, err)
		if !status.Stopped() && thread == leader {
			return exitError(status, n.cutAt == 0)
		}
		if first {
			require.NoError(n.t, unix.PtraceSetOptions(leader, unix.PTRACE_O_TRACECLONE|unix.PTRACE_O_TRACESYSGOOD|unix.PTRACE_O_EXITKILL))
			first = false
		}
		signal := status.StopSignal()
		if signal == atSyscall && n.cutAt > 0 && entersSync(thread) {
			n.cutAt--
			if n.cutAt == 0 {
				require.NoError(n.t, unix.Kill(leader, unix.SIGKILL))
			}
		}
		if signal == atSyscall || signal == unix.SIGTRAP || signal == unix.SIGSTOP { // these come from tracing
			signal = 0
		}
		if status.Stopped() {
			_ = unix.PtraceSyscall(thread, int(signal)) // the thread may be dead by now
		}
	}
}

func exitError(status unix.WaitStatus, cut bool) error {
	switch {
	case cut:
		return errPowerCut
	case status.ExitStatus() != 0:
		return fmt.Errorf("wait status %#x", uint32(status))
	}
	return nil
}

func entersSync(thread int) bool {
	const numberAt = 24 // in struct ptrace_syscall_info
	var info [88]byte
	_, _, errno := unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_GET_SYSCALL_INFO, uintptr(thread), uintptr(len(info)), uintptr(unsafe.Pointer(&info)), 0, 0)
	number := binary.NativeEndian.Uint64(info[numberAt:])
	return errno == 0 && info[0] == unix.PTRACE_SYSCALL_INFO_ENTRY && (number == unix.SYS_FSYNC || number == unix.SYS_SYNCFS)
}
