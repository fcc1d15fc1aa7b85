//go:build !client

package cli

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// DefaultSignals lets SIGUSR1, SIGALRM and their like end the process, as they do any
// program that has no use for them; Go's runtime would swallow them. It is for tools that
// wait for long, and only for those that never ask os/signal for one of these.
func DefaultSignals() {
	var byDefault struct {
		handler, flags, restorer uintptr
		mask                     uint64
	}
	for _, signal := range []unix.Signal{unix.SIGUSR1, unix.SIGUSR2, unix.SIGALRM, unix.SIGVTALRM, unix.SIGIO, unix.SIGPWR} {
		unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(signal), uintptr(unsafe.Pointer(&byDefault)), 0, unsafe.Sizeof(byDefault.mask), 0, 0)
	}
}
