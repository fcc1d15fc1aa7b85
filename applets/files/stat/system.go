package stat

import (
	"cmp"
	"fmt"

	"golang.org/x/sys/unix"
)

type system struct {
	unix.Statfs_t
	name string
}

func systemOf(name string) (*system, error) {
	s := &system{name: name}
	return s, unix.Statfs(name, &s.Statfs_t)
}

func (s *system) format() string {
	return `  File: "%n"
    ID: %-8i Namelen: %-7l Type: %T
Block size: %-10s Fundamental block size: %S
Blocks: Total: %-10b Free: %-10f Available: %a
Inodes: Total: %-10c Free: %d
`
}

func (s *system) terse() string { return "%n %i %l %t %s %S %b %f %a %c %d\n" }

func (s *system) value(directive string) any {
	switch directive {
	case "a":
		return s.Bavail
	case "b":
		return s.Blocks
	case "c":
		return s.Files
	case "d":
		return s.Ffree
	case "f":
		return s.Bfree
	case "i":
		return hex(uint64(uint32(s.Fsid.Val[1]))<<32 | uint64(uint32(s.Fsid.Val[0])))
	case "l":
		return uint64(s.Namelen)
	case "n":
		return s.name
	case "s":
		return uint64(s.Bsize)
	case "S":
		return uint64(s.Frsize)
	case "t":
		return hex(s.Type)
	case "T":
		return typeName(int64(s.Type))
	}
	return nil
}

func typeName(magic int64) string {
	names := map[int64]string{
		unix.BTRFS_SUPER_MAGIC:     "btrfs",
		unix.CGROUP2_SUPER_MAGIC:   "cgroup2fs",
		unix.DEVPTS_SUPER_MAGIC:    "devpts",
		unix.EFIVARFS_MAGIC:        "efivarfs",
		unix.EROFS_SUPER_MAGIC_V1:  "erofs",
		unix.EXT4_SUPER_MAGIC:      "ext2/ext3", // they share the number
		unix.FUSE_SUPER_MAGIC:      "fuseblk",
		unix.MSDOS_SUPER_MAGIC:     "msdos",
		unix.NFS_SUPER_MAGIC:       "nfs",
		unix.OVERLAYFS_SUPER_MAGIC: "overlayfs",
		unix.PROC_SUPER_MAGIC:      "proc",
		unix.RAMFS_MAGIC:           "ramfs",
		unix.SQUASHFS_MAGIC:        "squashfs",
		unix.SYSFS_MAGIC:           "sysfs",
		unix.TMPFS_MAGIC:           "tmpfs",
		unix.XFS_SUPER_MAGIC:       "xfs",
	}
	return cmp.Or(names[magic], fmt.Sprintf("UNKNOWN (0x%x)", magic))
}
