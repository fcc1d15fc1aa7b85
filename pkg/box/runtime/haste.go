package runtime

import (
	"os/exec"
	"path/filepath"
	goruntime "runtime"
	"sync"
	"time"

	"github.com/opencontainers/cgroups"
	"golang.org/x/sys/unix"
)

// WarmCgroups saves a launch that follows within warmFor the wait for the kernel's lock
// on moves between cgroups. After a quiet time the first to take it waits for a grace period of
// RCU, 5 to 20 ms (cgroup_threadgroup_rwsem; "favordynmods" in Documentation/admin-guide/
// cgroup-v2.rst). The caller does that waiting, by a move to where it is already.
func WarmCgroups() {
	if !warming.TryLock() {
		return
	}
	defer warming.Unlock()
	own, err := cgroups.ParseCgroupFile("/proc/self/cgroup")
	if err != nil {
		return
	}
	controller := "freezer"
	if cgroups.IsCgroup2UnifiedMode() {
		controller = ""
	}
	path, ok := own[controller]
	if !ok {
		return
	}
	procs, err := cgroups.OpenFile(filepath.Join(cgroupRoot, controller, path), "cgroup.procs", unix.O_WRONLY)
	if err != nil {
		return // then the launch waits
	}
	defer procs.Close()
	for until := time.Now().Add(warmFor); err == nil && time.Now().Before(until); time.Sleep(warmEvery) {
		_, err = procs.WriteString("0")
	}
}

const (
	warmFor   = 25 * time.Millisecond
	warmEvery = 3 * time.Millisecond // the lock is cold again after one more grace period
)

var warming sync.Mutex

// Nanoseconds by which the kernel may let a timer be late (PR_SET_TIMERSLACK in prctl(2)).
const (
	usualSlack = 50_000
	calmSlack  = 2_000_001 // odd, so that it is nobody else's
)

// StartCalm starts a process that is going to launch one, with timers that may be late. Go's monitor
// thread wakes every 20 µs while a program makes system calls, which took an eighth of a launch's
// processor time. The container gets the usual timers.
func StartCalm(cmd *exec.Cmd) error {
	goruntime.LockOSThread() // a child inherits from the thread
	defer goruntime.UnlockOSThread()
	unix.Prctl(unix.PR_SET_TIMERSLACK, calmSlack, 0, 0, 0)
	defer punctual()
	return cmd.Start()
}

// punctual takes StartCalm back for the calling thread.
func punctual() {
	if slack, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); slack == calmSlack {
		unix.Prctl(unix.PR_SET_TIMERSLACK, usualSlack, 0, 0, 0)
	}
}
