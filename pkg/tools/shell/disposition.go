package shell

import (
	"os"
	"os/signal"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// swallowed are signals that should end a script, but that the Go runtime discards.
var swallowed = [...]unix.Signal{unix.SIGUSR1, unix.SIGUSR2, unix.SIGALRM}

// setDefault gives a signal the kernel's default action, which os/signal cannot do.
func setDefault(sig unix.Signal) {
	var action struct {
		_    [3]uintptr // handler, flags, restorer
		mask uint64
	}
	// This fails only for SIGKILL and SIGSTOP, which have no other action.
	_, _, _ = unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(sig), uintptr(unsafe.Pointer(&action)), 0, unsafe.Sizeof(action.mask), 0, 0)
}

func resetSignal(sig unix.Signal) {
	if signal.Reset(sig); slices.Contains(swallowed[:], sig) {
		setDefault(sig)
	}
}

// stopIgnoring undoes signal.Ignore, which signal.Reset does not. The runtime goes back to
// the disposition that it found at Notify, so that has to be the default.
func stopIgnoring(sig unix.Signal) {
	if signal.Ignored(sig) && sig != unix.SIGURG && sig != unix.SIGPROF && sig != unix.SIGSEGV { // the runtime's own
		setDefault(sig)
	}
	signal.Notify(make(chan os.Signal, 1), sig)
	resetSignal(sig)
}
