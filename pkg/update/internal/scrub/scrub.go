// Package scrub reads the whole root device. The kernel compares every block with the
// signed hash tree as it is read (dm-verity) and panics on a wrong one, so a slot that rots
// where nobody looks is found at the next boot, not on the day the block is needed.
package scrub

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

const chunk = 1 << 20

// Root reads the device that holds / and returns its size in bytes.
func Root() (int64, error) {
	var stat unix.Stat_t
	if err := unix.Stat("/", &stat); err != nil {
		return 0, fmt.Errorf("cannot find the root device: %w", err)
	}
	uevent, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/uevent", unix.Major(stat.Dev), unix.Minor(stat.Dev)))
	if err != nil {
		return 0, fmt.Errorf("cannot find the root device: %w", err)
	}
	for line := range strings.Lines(string(uevent)) {
		if name, ok := strings.CutPrefix(strings.TrimSpace(line), "DEVNAME="); ok {
			return Device("/dev/" + name)
		}
	}
	return 0, errors.New("cannot find the root device: the kernel gives it no name")
}

// Device reads a block device, or a file, from the disk itself and not from memory, and
// leaves nothing of it in the page cache.
func Device(path string) (int64, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECT, 0)
	if err != nil {
		return 0, fmt.Errorf("cannot open the root device: %w", err)
	}
	defer f.Close()
	// O_DIRECT wants memory that is aligned to the device's blocks: whole pages are.
	buffer, err := unix.Mmap(-1, 0, chunk, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return 0, fmt.Errorf("cannot allocate memory for a scrub: %w", err)
	}
	defer unix.Munmap(buffer)
	var size int64
	for {
		n, err := f.Read(buffer)
		size += int64(n)
		if err == io.EOF {
			return size, nil
		}
		if err != nil {
			return size, fmt.Errorf("cannot read %s at byte %d: %w", path, size, err)
		}
	}
}
