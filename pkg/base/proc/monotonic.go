package proc

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// Monotonic returns the time since the boot without suspensions, by which systemd's timers count.
func Monotonic() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // cannot fail for this clock
	return time.Duration(now.Nano())
}

// TimerOption returns the option of systemd-run for a timer that elapses after a delay. It names
// the moment, because every daemon-reload starts the delay of --on-active anew.
func TimerOption(delay time.Duration) string {
	return fmt.Sprintf("--on-boot=%dms", (Monotonic() + delay).Milliseconds())
}
