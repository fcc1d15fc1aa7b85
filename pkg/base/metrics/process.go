package metrics

import (
	"math"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/proc"
)

// Process writes what the kernel knows about this process (proc(5)).
func (w *Writer) Process() {
	self, err := proc.Root.Process(os.Getpid())
	if err != nil {
		return // there is no /proc here
	}
	var usage unix.Rusage
	var files, memory unix.Rlimit
	unix.Getrusage(unix.RUSAGE_SELF, &usage)
	unix.Getrlimit(unix.RLIMIT_NOFILE, &files)
	unix.Getrlimit(unix.RLIMIT_AS, &memory)
	open, _ := os.ReadDir("/proc/self/fd")
	w.Counter("process_cpu_seconds_total", "Total user and system CPU time spent in seconds.",
		time.Duration(usage.Utime.Nano()+usage.Stime.Nano()).Seconds())
	w.Gauge("process_open_fds", "Number of open file descriptors.", float64(len(open)))
	w.Gauge("process_max_fds", "Maximum number of open file descriptors.", limit(files.Cur))
	w.Gauge("os_fd_used", "The number of used file descriptors.", float64(len(open)))
	w.Gauge("os_fd_limit", "The file descriptor limit.", limit(files.Cur))
	w.Gauge("process_resident_memory_bytes", "Resident memory size in bytes.", float64(self.Resident))
	w.Gauge("process_resident_memory_anon_bytes", "Resident memory that no file backs, in bytes.", float64(self.Resident-min(self.Shared, self.Resident)))
	w.Gauge("process_virtual_memory_bytes", "Virtual memory size in bytes.", float64(self.Virtual))
	w.Gauge("process_virtual_memory_max_bytes", "Maximum amount of virtual memory available in bytes.", limit(memory.Cur))
	up, _ := proc.Root.Uptime()
	started := time.Now().Add(time.Duration(self.Start)*time.Second/proc.Ticks - up)
	w.Gauge("process_start_time_seconds", "Start time of the process since unix epoch in seconds.", float64(started.UnixMilli())/1e3)
	w.Gauge("go_threads", "Number of threads of the process.", float64(self.Threads))
}

func limit(n uint64) float64 {
	if n == math.MaxUint64 {
		return math.Inf(1)
	}
	return float64(n)
}
