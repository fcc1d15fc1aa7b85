package runtime

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/opencontainers/cgroups"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/atomicfile"
	"github.com/corebox-os/corebox/pkg/thread"
)

// With cgroups of version 1 libcontainer reads the whole table of mounts to find their hierarchies,
// once in each process, and cannot be told where they are. Every container adds two lines to that
// table, so n starts take n² steps. A launch with Shortcuts has it read an excerpt.

const mountTable = "/proc/thread-self/mountinfo"

// excerpt is a root folder with nothing but a mountTable.
func (r Runtime) excerpt() string { return r.Root + "-hierarchies" }

// NoteHierarchies writes down, beside Root, where this machine has its cgroups of version 1.
func (r Runtime) NoteHierarchies() error {
	if cgroups.IsCgroup2UnifiedMode() {
		return nil
	}
	table, err := os.ReadFile("/proc/self/mountinfo")
	if err := cmp.Or(err, os.MkdirAll(filepath.Dir(r.excerpt()+mountTable), 0o700)); err != nil {
		return err
	}
	lines := slices.DeleteFunc(strings.SplitAfter(string(table), "\n"), func(l string) bool { return !strings.Contains(l, " - cgroup ") })
	return atomicfile.Write(r.excerpt()+mountTable, []byte(strings.Join(lines, "")), 0o600)
}

// recallHierarchies has libcontainer read that note, if there is one.
func (r Runtime) recallHierarchies() {
	if cgroups.IsCgroup2UnifiedMode() || unix.Access(r.excerpt()+mountTable, 0) != nil {
		return
	}
	_ = thread.Run(func() error {
		if err := unix.Unshare(unix.CLONE_FS); err != nil {
			return err
		}
		if err := unix.Chroot(r.excerpt()); err != nil {
			return err
		}
		_, err := cgroups.GetCgroupMounts(false) // keeps the table, and then misses the rest of /proc
		return err
	})
}
