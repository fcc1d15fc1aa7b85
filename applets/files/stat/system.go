package stat

import (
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
	switch magic {
	case unix.BTRFS_SUPER_MAGIC:
		return "btrfs"
	case unix.CGROUP2_SUPER_MAGIC:
		return "cgroup2fs"
	case unix.DEVPTS_SUPER_MAGIC:
		return "devpts"
	case unix.EFIVARFS_MAGIC:
		return "efivarfs"
	case unix.EROFS_SUPER_MAGIC_V1:
		return "erofs"
	case unix.EXT4_SUPER_MAGIC:
		return "ext2/ext3" // they share the number
	case unix.FUSE_SUPER_MAGIC:
		return "fuseblk"
	case unix.MSDOS_SUPER_MAGIC:
		return "msdos"
	case unix.NFS_SUPER_MAGIC:
		return "nfs"
	case unix.OVERLAYFS_SUPER_MAGIC:
		return "overlayfs"
	case unix.PROC_SUPER_MAGIC:
		return "proc"
	case unix.RAMFS_MAGIC:
		return "ramfs"
	case unix.SQUASHFS_MAGIC:
		return "squashfs"
	case unix.SYSFS_MAGIC:
		return "sysfs"
	case unix.TMPFS_MAGIC:
		return "tmpfs"
	case unix.XFS_SUPER_MAGIC:
		return "xfs"
	}
	return fmt.Sprintf("UNKNOWN (0x%x)", magic)
}
