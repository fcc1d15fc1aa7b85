package ls

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// An entry is a line of the list. stat is only there once look was called: a plain `ls`
// needs names and types, and those the directory itself has.
type entry struct {
	name, path string
	stat       unix.Stat_t
	known      bool
	mode       fs.FileMode // from the directory; its type only
	err        error
}

// look asks for everything about the file, or about what it points to if that is there.
func (e *entry) look(follow bool) error {
	err := error(unix.ENOENT)
	if follow {
		err = unix.Stat(e.path, &e.stat)
	}
	if err != nil {
		err = unix.Lstat(e.path, &e.stat)
	}
	e.known = err == nil
	return err
}

// kind returns the type as S_IFDIR and the like.
func (e *entry) kind() uint32 {
	switch {
	case e.known:
		return e.stat.Mode & unix.S_IFMT
	case e.mode.IsDir():
		return unix.S_IFDIR
	case e.mode&fs.ModeSymlink != 0:
		return unix.S_IFLNK
	}
	return unix.S_IFREG
}

func (l *lister) read(dir string) ([]*entry, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	found, err := f.ReadDir(-1)
	var entries []*entry
	if l.all && !l.almostAll {
		for _, name := range []string{".", ".."} {
			entries = append(entries, &entry{name: name, path: filepath.Join(dir, name), mode: fs.ModeDir})
		}
	}
	prefix := strings.TrimSuffix(dir, "/") + "/"
	for _, f := range found {
		if !l.all && !l.almostAll && strings.HasPrefix(f.Name(), ".") {
			continue
		}
		entries = append(entries, &entry{name: f.Name(), path: prefix + f.Name(), mode: f.Type()})
	}
	if l.needsStat() {
		entries = slices.DeleteFunc(entries, func(e *entry) bool {
			if err := e.look(l.follow == followAll); err != nil {
				l.call.Warn(cli.Cannot("access", e.path, err))
				return true
			}
			return false
		})
	}
	return entries, err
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
