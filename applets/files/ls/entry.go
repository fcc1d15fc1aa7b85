package ls

import (
	"bytes"
	"cmp"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/plainfile"
	"github.com/corebox-os/corebox/pkg/tools/versionsort"
)

// An entry is a line of the list. Until look is called, stat has only the type: a plain `ls`
// needs names and types, and those the directory itself has.
type entry struct {
	name, path string
	stat       unix.Stat_t
}

// look asks for everything about the file, or about what it points to if that is there.
func (e *entry) look(follow bool) error { return e.lookAt(unix.AT_FDCWD, e.path, follow) }

func (e *entry) lookAt(dir int, name string, follow bool) error {
	err := error(unix.ENOENT)
	if follow {
		err = unix.Fstatat(dir, name, &e.stat, 0)
	}
	if err != nil {
		err = unix.Fstatat(dir, name, &e.stat, unix.AT_SYMLINK_NOFOLLOW)
	}
	return err
}

// kind returns the type as S_IFDIR and the like.
func (e *entry) kind() uint32 { return e.stat.Mode & unix.S_IFMT }

func (l *lister) read(dir string) ([]*entry, error) {
	fd, err := unix.Open(dir, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = unix.Close(fd) }() // it was only read
	var entries []*entry
	prefix := strings.TrimSuffix(dir, "/") + "/"
	add := func(name []byte, kind uint32) {
		e := &entry{path: prefix + string(name), stat: unix.Stat_t{Mode: kind}}
		e.name = e.path[len(prefix):]
		if l.needsStat() || kind == 0 {
			if err := e.lookAt(fd, e.name, l.follow == followAll); err != nil {
				l.call.Warn(cli.Cannot("access", e.path, err))
				return
			}
		}
		entries = append(entries, e)
	}
	if l.all && !l.almostAll {
		add([]byte("."), unix.S_IFDIR)
		add([]byte(".."), unix.S_IFDIR)
	}
	for found, err := range plainfile.Entries(fd) {
		if err != nil {
			return entries, err
		}
		if l.all || l.almostAll || found.Name[0] != '.' {
			add(found.Name, found.Kind)
		}
	}
	return entries, nil
}

func (l *lister) needsStat() bool {
	return l.long || l.blocks || l.inode || l.color || l.marks == allMarks || l.follow == followAll || l.order == byTime || l.order == bySize
}

type order int

const (
	byName order = iota
	byTime
	bySize
	byExtension
	byVersion
	unsorted
)

func modified(s *unix.Stat_t) unix.Timespec { return s.Mtim }

func (l *lister) time(e *entry) time.Time {
	stamp := l.stamp(&e.stat)
	return time.Unix(stamp.Unix())
}

func (l *lister) sort(entries []*entry) {
	compare := func(a, b *entry) int {
		result := 0
		switch l.order {
		case byTime:
			result = l.time(b).Compare(l.time(a))
		case bySize:
			result = cmp.Compare(b.stat.Size, a.stat.Size)
		case byExtension:
			result = strings.Compare(filepath.Ext(a.name), filepath.Ext(b.name))
		case byVersion:
			x, y := []byte(a.name), []byte(b.name)
			result = cmp.Or(bytes.Compare(versionsort.StemKey(x), versionsort.StemKey(y)), versionsort.CompareTied(x, y))
		}
		if result == 0 {
			result = strings.Compare(a.name, b.name)
		}
		if l.reverse {
			return -result
		}
		return result
	}
	if l.order != unsorted {
		slices.SortFunc(entries, compare)
	}
	if l.dirsTop {
		slices.SortStableFunc(entries, func(a, b *entry) int {
			return cmp.Compare(rank(a), rank(b))
		})
	}
}

func rank(e *entry) int {
	if e.kind() == unix.S_IFDIR {
		return 0
	}
	return 1
}
