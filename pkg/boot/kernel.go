package boot

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Tests replace what needs a block device.
var (
	sysMount     = unix.Mount
	stateChecker = e2fsck
)

// mount is mount(2) with an error that says what and where.
func mount(source, target, kind string, flags uintptr, data string) error {
	if err := os.MkdirAll(target, 0o755); err != nil {
		return fmt.Errorf("cannot mount %s: %w", target, err)
	}
	if err := sysMount(source, target, kind, flags, data); err != nil {
		return fmt.Errorf("cannot mount %s (%s) at %s: %w", source, kind, target, err)
	}
	return nil
}

// mountKernel mounts the file systems that the kernel and systemd talk through. systemd
// takes them over as they are; the options are those it would use.
func mountKernel() error {
	const none = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	for _, m := range []struct {
		kind, target string
		flags        uintptr
		data         string
	}{
		{"devtmpfs", "/dev", unix.MS_NOSUID, "mode=0755"}, // first: /dev/console is for complaints
		{"proc", "/proc", none, ""},
		{"sysfs", "/sys", none, ""},
		{"tmpfs", "/run", unix.MS_NOSUID | unix.MS_NODEV, "mode=0755,size=20%,nr_inodes=800k"},
	} {
		if err := mount(m.kind, m.target, m.kind, m.flags, m.data); err != nil && !errors.Is(err, unix.EBUSY) {
			return err
		}
	}
	// systemd would start two programs for each of these. It still does where one fails here.
	_ = mount("hugetlbfs", "/dev/hugepages", "hugetlbfs", unix.MS_NOSUID|unix.MS_NODEV, "")
	_ = mount("mqueue", "/dev/mqueue", "mqueue", none, "")
	_ = mount("tracefs", "/sys/kernel/tracing", "tracefs", none, "")
	_ = mount("fusectl", "/sys/fs/fuse/connections", "fusectl", none, "")
	// A panic that does not restart the machine would keep the boot counter waiting.
	const onPanic = "/proc/sys/kernel/panic"
	if seconds, err := os.ReadFile(onPanic); err != nil || string(seconds) != "0\n" {
		return nil
	}
	if err := os.WriteFile(onPanic, []byte("10"), 0); err != nil {
		return fmt.Errorf("cannot make the kernel restart after a panic: %w", err)
	}
	return nil
}

// setClock moves a clock that is behind the build of this image to that moment. Dates
// before it are certainly wrong, and no certificate is valid in 1970.
func (b *boot) setClock() {
	info, err := os.Stat("/init")
	if err != nil {
		b.say(problem, "cannot read the build date of this image: %v", err)
		return
	}
	now, built := time.Now(), info.ModTime()
	if !now.Before(built) {
		return
	}
	ts := unix.NsecToTimespec(built.UnixNano())
	if err := unix.ClockSettime(unix.CLOCK_REALTIME, &ts); err != nil {
		b.say(problem, "cannot set the clock, which is at %s: %v", now.UTC().Format(time.DateOnly), err)
		return
	}
	b.say(problem, "the clock was at %s: it is set to the date of this image, %s", now.UTC().Format(time.DateOnly), built.UTC().Format(time.DateOnly))
}
