package plainfile

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// SetTimes is like os.Chtimes, which overflows for a time before 1678 or after 2262. A zero time is left unchanged.
func SetTimes(name string, accessed, modified time.Time) error {
	timespec := func(t time.Time) unix.Timespec {
		if t.IsZero() {
			return unix.Timespec{Nsec: unix.UTIME_OMIT}
		}
		return unix.Timespec{Sec: t.Unix(), Nsec: int64(t.Nanosecond())}
	}
	if err := unix.UtimesNano(name, []unix.Timespec{timespec(accessed), timespec(modified)}); err != nil {
		return &os.PathError{Op: "utimensat", Path: name, Err: err}
	}
	return nil
}
