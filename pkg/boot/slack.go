package boot

import (
	"os"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"
)

// calmRuntime lets the timers of Go's own threads be 2 ms late. One of them wakes every 20 µs
// while init makes system calls, which is costly on a slow or emulated CPU. The caller stays on
// its thread, whose timers systemd inherits unchanged.
func calmRuntime() {
	runtime.LockOSThread()
	own := strconv.Itoa(unix.Gettid())
	threads, _ := os.ReadDir("/proc/self/task") // a failure only costs time
	for _, thread := range threads {
		if thread.Name() != own {
			_ = os.WriteFile("/proc/"+thread.Name()+"/timerslack_ns", []byte("2000000"), 0)
		}
	}
}
