package fsynctest

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// These are struct seccomp_notif and struct seccomp_notif_resp of seccomp_unotify(2).
type (
	request struct {
		id     uint64
		thread uint32
		_      uint32
		call   int32
		_      [12]byte
		fd     uint64
		_      [5]uint64
	}
	response struct {
		id    uint64
		_     int64
		errno int32
		flags uint32
	}
)

// Intercept runs an operation in another goroutine, and returns its error. Each fsync, fdatasync and
// syncfs of that goroutine waits for result, which runs in the caller's, and returns that instead of syncing.
func Intercept(t testing.TB, operation func() error, result func(call, path string) unix.Errno) error {
	t.Helper()
	var pipe [2]int // it is closed when the operation has ended
	require.NoError(t, unix.Pipe2(pipe[:], unix.O_CLOEXEC))
	defer func() { _ = unix.Close(pipe[0]) }()
	var listener int
	var failure error
	started, ended := make(chan error), make(chan struct{})
	go func() {
		defer close(ended)
		defer func() { _ = unix.Close(pipe[1]) }()
		runtime.LockOSThread() // never unlocked, because a thread cannot lose its filter
		var err error
		listener, err = listen()
		started <- err
		if err == nil {
			failure = operation()
		}
	}()
	require.NoError(t, <-started, "cannot install a seccomp listener; a container runtime that has its own, such as LXD, prevents that")
	defer func() {
		_ = unix.Close(listener) // if the test has failed, this ends the sync that waits
		<-ended
	}()
	for {
		ready := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}, {Fd: int32(pipe[0]), Events: unix.POLLIN}}
		if _, err := unix.Poll(ready, -1); !errors.Is(err, unix.EINTR) {
			require.NoError(t, err)
		}
		if ready[1].Revents != 0 {
			<-ended
			return failure
		}
		if ready[0].Revents&unix.POLLIN != 0 {
			require.NoError(t, respond(listener, result))
		}
	}
}

// listen sends the syncs of the calling thread to the descriptor that it returns.
func listen() (int, error) {
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, err
	}
	const ifEqual = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: ifEqual, K: unix.SYS_FSYNC, Jt: 3},
		{Code: ifEqual, K: unix.SYS_FDATASYNC, Jt: 2},
		{Code: ifEqual, K: unix.SYS_SYNCFS, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	// A signal must not restart a sync that has been received, or it would count twice.
	listener, err := install(filter, unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV)
	if !errors.Is(err, unix.EINVAL) {
		return listener, err
	}
	// Linux before 5.19 lacks that flag. Block the signals that a test gets.
	var signals unix.Sigset_t
	signals.Val[0] = 1<<(unix.SIGURG-1) | 1<<(unix.SIGCHLD-1)
	if err := unix.PthreadSigmask(unix.SIG_BLOCK, &signals, nil); err != nil {
		return 0, err
	}
	return install(filter, 0)
}

func install(filter []unix.SockFilter, flags uintptr) (int, error) {
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	flags |= unix.SECCOMP_FILTER_FLAG_NEW_LISTENER
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, errno
	}
	return int(listener), nil
}

func respond(listener int, result func(call, path string) unix.Errno) error {
	var r request
	err := ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&r))
	if errors.Is(err, unix.ENOENT) { // a signal has come first, and the call starts again
		return nil
	}
	if err != nil {
		return err
	}
	path, err := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", r.thread, r.fd))
	if err != nil {
		return err
	}
	names := map[int32]string{unix.SYS_FSYNC: "fsync", unix.SYS_FDATASYNC: "fdatasync", unix.SYS_SYNCFS: "syncfs"}
	errno := result(names[r.call], path)
	return ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&response{id: r.id, errno: -int32(errno)}))
}

func ioctl(fd int, operation uintptr, argument unsafe.Pointer) error {
	for {
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), operation, uintptr(argument))
		if errno == 0 {
			return nil
		}
		if errno != unix.EINTR {
			return errno
		}
	}
}
