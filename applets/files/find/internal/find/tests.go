package find

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/filemode"
	"github.com/corebox-os/corebox/pkg/base/glob"
	"github.com/corebox-os/corebox/pkg/base/mountinfo"
	"github.com/corebox-os/corebox/pkg/base/owner"
	"github.com/corebox-os/corebox/pkg/base/posixre"
	"github.com/corebox-os/corebox/pkg/tools/tree"
)

func path(f *tree.File) string { return f.Path }

func name(f *tree.File) string { return filepath.Base(f.Path) }

// target is where a symlink points; no pattern matches a file that is none.
func target(f *tree.File) string {
	buffer := make([]byte, unix.PathMax)
	n, err := unix.Readlinkat(f.Dir, f.Name, buffer)
	if err != nil {
		return ""
	}
	return string(buffer[:n])
}

func (p *parser) pattern(text func(*tree.File) string, fold bool) primary {
	return p.text(func(pattern string) (test, error) {
		return func(f *tree.File) bool {
			found := text(f)
			return found != "" && glob.Match(pattern, found, fold)
		}, nil
	})
}

func (p *parser) setDialect(name string) (test, error) {
	switch name {
	case "posix-extended", "posix-egrep", "egrep", "awk", "posix-awk", "gnu-awk":
		p.dialect = "extended"
	case "posix-basic", "posix-minimal-basic", "ed", "sed", "grep":
		p.dialect = "basic"
	case "emacs", "findutils-default":
		p.dialect = ""
	default:
		return nil, fmt.Errorf("unknown regex type %q: use posix-extended, posix-basic or emacs", name)
	}
	return always, nil
}

func (p *parser) regex(fold bool) primary {
	return p.text(func(pattern string) (test, error) {
		flags := posixre.Line
		if fold {
			flags |= posixre.FoldCase
		}
		switch p.dialect {
		case "extended":
			flags |= posixre.Extended
		case "":
			pattern = fromEmacs(pattern)
		}
		re, err := posixre.Compile(pattern, flags)
		return func(f *tree.File) bool { return re.Match([]byte(f.Path)) }, err
	})
}

// fromEmacs turns find's own dialect, where + and ? need no backslash and groups do,
// into a basic expression, where all of them do.
func fromEmacs(pattern string) string {
	var out strings.Builder
	inBracket := false
	for i := 0; i < len(pattern); i++ {
		switch c := pattern[i]; {
		case inBracket:
			inBracket = c != ']' || pattern[i-1] == '[' || pattern[i-1] == '^' && pattern[i-2] == '['
		case c == '\\' && i+1 < len(pattern):
			i++
			if pattern[i] != '+' && pattern[i] != '?' {
				out.WriteByte('\\')
			}
			out.WriteByte(pattern[i])
			continue
		case c == '+' || c == '?':
			out.WriteByte('\\')
		case c == '[':
			inBracket = true
		}
		out.WriteByte(pattern[i])
	}
	return out.String()
}

func (p *parser) kind(of func(*tree.File) uint32) func(string) (test, error) {
	return func(letters string) (test, error) {
		var kinds []uint32
		for letter := range strings.SplitSeq(letters, ",") {
			kind, ok := map[string]uint32{
				"f": unix.S_IFREG, "d": unix.S_IFDIR, "l": unix.S_IFLNK, "p": unix.S_IFIFO,
				"s": unix.S_IFSOCK, "b": unix.S_IFBLK, "c": unix.S_IFCHR,
			}[letter]
			if !ok {
				return nil, fmt.Errorf("%q is not one of f, d, l, p, s, b, c", letter)
			}
			kinds = append(kinds, kind)
		}
		return func(f *tree.File) bool { return slices.Contains(kinds, of(f)) }, nil
	}
}

// otherKind follows a symlink where the search does not, and does not where it does.
func (p *parser) otherKind(f *tree.File) uint32 {
	var stat unix.Stat_t
	flags := 0
	if p.Links == tree.Logical {
		flags = unix.AT_SYMLINK_NOFOLLOW
	}
	if unix.Fstatat(f.Dir, f.Name, &stat, flags) != nil {
		return f.Kind()
	}
	return stat.Mode & unix.S_IFMT
}

func (p *parser) empty(f *tree.File) bool {
	switch f.Kind() {
	case unix.S_IFREG:
		stat := p.stat(f)
		return stat != nil && stat.Size == 0
	case unix.S_IFDIR:
		fd, err := unix.Openat(f.Dir, f.Name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
		if err != nil {
			p.Warn(fmt.Errorf("cannot open %s: %w", f.Path, err))
			return false
		}
		dir := os.NewFile(uintptr(fd), f.Path)
		defer dir.Close()
		names, _ := dir.Readdirnames(1)
		return len(names) == 0
	}
	return false
}

// onStat makes a test of a file's status. It is false for a file whose status cannot be read.
func (p *parser) onStat(holds func(*unix.Stat_t) bool) test {
	return func(f *tree.File) bool {
		stat := p.stat(f)
		return stat != nil && holds(stat)
	}
}

// size counts units, rounded up: -size -1M is an empty file.
func (p *parser) size(word string) (test, error) {
	unit, digits := int64(512), word
	if word != "" {
		units := map[byte]int64{'b': 512, 'c': 1, 'w': 2, 'k': 1 << 10, 'M': 1 << 20, 'G': 1 << 30}
		if found, ok := units[word[len(word)-1]]; ok {
			unit, digits = found, word[:len(word)-1]
		}
	}
	compare, err := comparison(digits)
	if err != nil {
		return nil, fmt.Errorf("%q is not a size such as 10k, +1M or -512c", word)
	}
	return p.onStat(func(s *unix.Stat_t) bool { return compare((s.Size + unit - 1) / unit) }), nil
}

// perm takes the mode alone for just these permissions, with - for all of them, with /
// for any.
func (p *parser) perm(word string) (test, error) {
	text := strings.TrimLeft(word, "-/")
	if len(word)-len(text) > 1 {
		return nil, fmt.Errorf("%q is not a mode such as 644, -u+w or /222", word)
	}
	change, err := filemode.Parse(text)
	if err != nil {
		return nil, err
	}
	wanted := change.Apply(0, 0)
	return p.onStat(func(stat *unix.Stat_t) bool {
		switch mode := stat.Mode & filemode.Permissions; word[0] {
		case '-':
			return mode&wanted == wanted
		case '/':
			return mode&wanted != 0 || wanted == 0
		default:
			return mode == wanted
		}
	}), nil
}

func (p *parser) user(name string) (test, error) {
	uid, err := owner.UserID(name)
	return p.onStat(func(stat *unix.Stat_t) bool { return stat.Uid == uid }), err
}

func (p *parser) group(name string) (test, error) {
	gid, err := owner.GroupID(name)
	return p.onStat(func(stat *unix.Stat_t) bool { return stat.Gid == gid }), err
}

func (p *parser) nameless(group bool) test {
	return p.onStat(func(stat *unix.Stat_t) bool {
		if group {
			return p.names.Group(stat.Gid) == strconv.FormatUint(uint64(stat.Gid), 10)
		}
		return p.names.User(stat.Uid) == strconv.FormatUint(uint64(stat.Uid), 10)
	})
}

func (p *parser) sameFile(name string) (test, error) {
	var wanted unix.Stat_t
	if err := unix.Stat(name, &wanted); err != nil {
		return nil, fmt.Errorf("cannot find %s: %w", name, err)
	}
	return p.onStat(func(stat *unix.Stat_t) bool { return stat.Ino == wanted.Ino && stat.Dev == wanted.Dev }), nil
}

func (p *parser) fileSystem(name string) (test, error) {
	types, err := typesByDevice()
	return p.onStat(func(stat *unix.Stat_t) bool { return types[stat.Dev] == name }), err
}

func typesByDevice() (map[uint64]string, error) {
	mounts, err := mountinfo.Self()
	types := map[uint64]string{}
	for _, m := range mounts {
		types[m.Device] = m.Type
	}
	return types, err
}

func access(mode uint32) test {
	return func(f *tree.File) bool { return unix.Faccessat(f.Dir, f.Name, mode, unix.AT_EACCESS) == nil }
}
