package tree

import "golang.org/x/sys/unix"

// A File is what a Walk has come to. It is valid only until the walk leaves it.
type File struct {
	Path  string // as a person sees it: the path that the walk began with, and the names below
	Name  string // what Dir knows it by
	Dir   int    // descriptor of the directory that holds it, for the system calls that end in "at"
	Depth int    // 0 for the path that the walk began with

	follow bool
	kind   uint32
	stat   unix.Stat_t
	known  bool
}

// Stat returns what stat(2) says of the file: of the target where the walk follows the
// link and there is a target.
func (f *File) Stat() (*unix.Stat_t, error) {
	if f.known {
		return &f.stat, nil
	}
	err := error(unix.ENOENT)
	if f.follow {
		err = unix.Fstatat(f.Dir, f.Name, &f.stat, 0)
	}
	if err == unix.ENOENT || err == unix.ELOOP {
		err = unix.Fstatat(f.Dir, f.Name, &f.stat, unix.AT_SYMLINK_NOFOLLOW)
	}
	if err != nil {
		return nil, err
	}
	f.known, f.kind = true, f.stat.Mode&unix.S_IFMT
	return &f.stat, nil
}

// Kind returns the type of the file as st_mode has it, S_IFDIR for instance, or 0 when
// it cannot be found out. It is cheaper than Stat.
func (f *File) Kind() uint32 {
	if f.kind == 0 || f.kind == unix.S_IFLNK && f.follow {
		f.Stat()
	}
	return f.kind
}

// KindName says what a file of this Kind is, as stat and file do.
func KindName(kind uint32) string {
	switch kind & unix.S_IFMT {
	case unix.S_IFREG:
		return "regular file"
	case unix.S_IFDIR:
		return "directory"
	case unix.S_IFLNK:
		return "symbolic link"
	case unix.S_IFIFO:
		return "fifo"
	case unix.S_IFSOCK:
		return "socket"
	case unix.S_IFBLK:
		return "block special file"
	case unix.S_IFCHR:
		return "character special file"
	}
	return "weird file"
}
