package find

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/filemode"
	"github.com/corebox-os/corebox/pkg/base/strftime"
	"github.com/corebox-os/corebox/pkg/tools/printf"
	"github.com/corebox-os/corebox/pkg/tools/tree"
)

// long is the line that -ls prints.
func (p *parser) long(f *tree.File) string {
	s := p.stat(f)
	if s == nil {
		return ""
	}
	path := f.Path
	if f.Kind() == unix.S_IFLNK {
		path += " -> " + target(f)
	}
	size := strconv.FormatInt(s.Size, 10)
	if kind := f.Kind(); kind == unix.S_IFBLK || kind == unix.S_IFCHR {
		size = fmt.Sprintf("%3d, %3d", unix.Major(s.Rdev), unix.Minor(s.Rdev))
	}
	return fmt.Sprintf("%9d %6d %s %3d %-8s %-8s %8s %s %s\n", s.Ino, (s.Blocks+1)/2, filemode.String(s.Mode), s.Nlink,
		p.names.User(s.Uid), p.names.Group(s.Gid), size, strftime.List(modified(s), p.Now), path)
}

// A piece of a format writes a part of the line.
type piece func(*tree.File, *unix.Stat_t) string

func (p *parser) printf(format string) (test, error) {
	p.acts = true
	var pieces []piece
	for format != "" && !strings.HasPrefix(format, `\c`) {
		next, length, err := p.piece(format)
		if err != nil {
			return nil, err
		}
		pieces = append(pieces, next)
		format = format[length:]
	}
	return func(f *tree.File) bool {
		s := p.stat(f)
		if s == nil {
			return false
		}
		for _, write := range pieces {
			p.Out.WriteString(write(f, s))
		}
		return true
	}, nil
}

func (p *parser) piece(format string) (piece, int, error) {
	literal := func(text string) piece { return func(*tree.File, *unix.Stat_t) string { return text } }
	if end := strings.IndexAny(format, `\%`); end != 0 {
		if end < 0 {
			end = len(format)
		}
		return literal(format[:end]), end, nil
	}
	if format[0] == '\\' {
		text, length := escape(format)
		return literal(text), length, nil
	}
	end := 1 + len(format[1:]) - len(strings.TrimLeft(format[1:], "-+ #0123456789."))
	if end == len(format) {
		return nil, 0, fmt.Errorf("%q ends within a directive", format)
	}
	flags, letter := format[1:end], format[end]
	if !printf.ValidSpec(flags) {
		return nil, 0, fmt.Errorf("invalid directive %q", format[:end+1])
	}
	if letter == '%' {
		return literal("%"), end + 1, nil
	}
	if strings.IndexByte("ACTB", letter) >= 0 {
		of, ok := stampOf(map[byte]byte{'A': 'a', 'C': 'c', 'T': 'm'}[letter])
		if !ok || end+1 == len(format) {
			return nil, 0, fmt.Errorf("unknown directive %q", format[:end+1])
		}
		verb := format[end+1]
		return func(_ *tree.File, s *unix.Stat_t) string { return fmt.Sprintf("%"+flags+"s", moment(verb, of(s))) }, end + 2, nil
	}
	write, ok := p.directives()[letter]
	if !ok {
		return nil, 0, fmt.Errorf("unknown directive %q", format[:end+1])
	}
	return func(f *tree.File, s *unix.Stat_t) string {
		value := write(f, s)
		if _, isText := value.(string); isText {
			return fmt.Sprintf("%"+strings.Trim(flags, "+ #0")+"s", value)
		}
		verb := "d"
		if letter == 'm' {
			verb = "o"
		}
		return fmt.Sprintf("%"+flags+verb, value)
	}, end + 1, nil
}

func (p *parser) directives() map[byte]func(*tree.File, *unix.Stat_t) any {
	type (
		file = *tree.File
		stat = *unix.Stat_t
	)
	return map[byte]func(file, stat) any{
		'a': func(_ file, s stat) any { return moment('t', accessed(s)) },
		'b': func(_ file, s stat) any { return s.Blocks },
		'c': func(_ file, s stat) any { return moment('t', changed(s)) },
		'd': func(f file, _ stat) any { return f.Depth },
		'D': func(_ file, s stat) any { return s.Dev },
		'f': func(f file, _ stat) any { return name(f) },
		'F': func(_ file, s stat) any { return p.typeOf(s.Dev) },
		'g': func(_ file, s stat) any { return p.names.Group(s.Gid) },
		'G': func(_ file, s stat) any { return s.Gid },
		'h': func(f file, _ stat) any { return strings.TrimSuffix(directory(f, true), "/") },
		'H': func(file, stat) any { return p.root },
		'i': func(_ file, s stat) any { return s.Ino },
		'k': func(_ file, s stat) any { return (s.Blocks + 1) / 2 },
		'l': func(f file, _ stat) any { return target(f) },
		'm': func(_ file, s stat) any { return s.Mode & filemode.Permissions },
		'M': func(_ file, s stat) any { return filemode.String(s.Mode) },
		'n': func(_ file, s stat) any { return s.Nlink },
		'p': func(f file, _ stat) any { return f.Path },
		'P': func(f file, _ stat) any { return strings.TrimPrefix(f.Path[len(p.root):], "/") },
		's': func(_ file, s stat) any { return s.Size },
		't': func(_ file, s stat) any { return moment('t', modified(s)) },
		'u': func(_ file, s stat) any { return p.names.User(s.Uid) },
		'U': func(_ file, s stat) any { return s.Uid },
		'y': func(f file, _ stat) any { return kindLetter(f.Kind()) },
		'Y': func(f file, _ stat) any {
			var s unix.Stat_t
			if err := unix.Fstatat(f.Dir, f.Name, &s, 0); err == unix.ELOOP {
				return "L"
			} else if err != nil {
				return "N"
			}
			return kindLetter(s.Mode)
		},
	}
}

func (p *parser) typeOf(device uint64) string {
	if p.types == nil {
		p.types, _ = typesByDevice()
	}
	return p.types[device]
}

func kindLetter(mode uint32) string {
	if letter := filemode.Letter(mode); letter != '-' {
		return string(letter)
	}
	return "f"
}

// moment writes a time as the letter behind %T asks. Seconds have ten decimals here.
func moment(verb byte, at time.Time) string {
	fraction := fmt.Sprintf(".%09d0", at.Nanosecond())
	switch verb {
	case '@':
		return strconv.FormatInt(at.Unix(), 10) + fraction
	case 'S', 'T', 'X':
		return strftime.Format("%"+string(verb), at) + fraction
	case '+':
		return strftime.Format("%F+%T", at) + fraction
	case 't':
		return strftime.Format("%a %b %e %T", at) + fraction + strftime.Format(" %Y", at)
	}
	return strftime.Format("%"+string(verb), at)
}

func escape(text string) (string, int) {
	if len(text) == 1 {
		return `\`, 1
	}
	if letter := strings.IndexByte(`abfnrtv\`, text[1]); letter >= 0 {
		return "\a\b\f\n\r\t\v\\"[letter : letter+1], 2
	}
	end := 1
	for end < len(text) && end < 4 && text[end] >= '0' && text[end] <= '7' {
		end++
	}
	if code, err := strconv.ParseUint(text[1:end], 8, 8); err == nil {
		return string([]byte{byte(code)}), end
	}
	return text[:2], 2
}
