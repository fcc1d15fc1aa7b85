// Package filemode reads the modes that people type ("755", "u+rwX,g-s") and writes the
// modes that they read ("drwxr-xr-x"). A mode is the st_mode of stat(2): the type of the
// file and twelve bits of permissions. It touches no file: chmod, mkdir, find and ls do.
package filemode

import (
	"fmt"
	"strconv"
	"strings"
	"syscall"
)

// Permissions are the bits that chmod(2) can change.
const Permissions = 0o7777

// Umask returns the permissions that this process leaves out of new files.
func Umask() uint32 {
	mask := syscall.Umask(0o077)
	syscall.Umask(mask)
	return uint32(mask)
}

// special bits of a directory stay when a change does not name them: 755 keeps setgid.
const special = syscall.S_ISUID | syscall.S_ISGID

// A Change turns one mode into another.
type Change []step

type step struct {
	op      byte   // + - =
	who     uint32 // the bits that this step may touch; 0 when nobody was named: all that the umask leaves
	bits    uint32
	copied  uint32 // rwx of a class whose present permissions are given to who
	search  bool   // X: x where it is a directory or somebody has x
	numeric bool
	names   uint32 // special bits that the text names
}

// Parse reads a mode as chmod takes it (POSIX, chmod, "Extended description"): octal, or
// symbolic clauses separated by commas.
func Parse(text string) (Change, error) {
	var change Change
	for clause := range strings.SplitSeq(text, ",") {
		steps, ok := parseClause(clause)
		if !ok {
			return nil, fmt.Errorf("%q is not a mode such as 644 or u+rwx,go-w", text)
		}
		change = append(change, steps...)
	}
	return change, nil
}

func parseClause(text string) ([]step, bool) {
	digits := strings.TrimLeft(text, "+-=")
	if bits, err := strconv.ParseUint(digits, 8, 32); err == nil && len(text)-len(digits) <= 1 {
		s := step{op: '=', who: Permissions, bits: uint32(bits), numeric: true, names: uint32(bits) & special}
		if digits != text {
			s.op = text[0]
		}
		if len(digits) > 4 || digits != text {
			s.names = special
		}
		return []step{s}, bits <= Permissions
	}
	operator := strings.IndexAny(text, "+-=")
	if operator < 0 {
		return nil, false
	}
	var who uint32
	for _, class := range text[:operator] {
		bits, ok := classBits(class)
		if !ok {
			return nil, false
		}
		who |= bits
	}
	var steps []step
	for rest := text[operator:]; rest != ""; {
		end := strings.IndexAny(rest[1:], "+-=") + 1
		if end == 0 {
			end = len(rest)
		}
		s := step{op: rest[0], who: who}
		if !s.permissions(rest[1:end]) {
			return nil, false
		}
		steps = append(steps, s)
		rest = rest[end:]
	}
	return steps, true
}

func classBits(class rune) (uint32, bool) {
	switch class {
	case 'u':
		return syscall.S_ISUID | 0o700, true
	case 'g':
		return syscall.S_ISGID | 0o070, true
	case 'o':
		return syscall.S_ISVTX | 0o007, true
	case 'a':
		return Permissions, true
	}
	return 0, false
}

func (s *step) permissions(letters string) bool {
	if len(letters) == 1 && strings.Contains("ugo", letters) {
		bits, _ := classBits(rune(letters[0]))
		s.copied = bits & 0o777
		return true
	}
	for _, letter := range letters {
		switch letter {
		case 'r':
			s.bits |= 0o444
		case 'w':
			s.bits |= 0o222
		case 'x':
			s.bits |= 0o111
		case 'X':
			s.search = true
		case 's':
			s.bits |= special
			s.names |= special
		case 't':
			s.bits |= syscall.S_ISVTX
		default:
			return false
		}
	}
	return true
}

// Apply returns the permissions that a file of this mode has after the change. Where
// the text names no user class, as in "+w", the bits of umask stay as they are.
func (c Change) Apply(mode, umask uint32) uint32 {
	directory := mode&syscall.S_IFMT == syscall.S_IFDIR
	mode &= Permissions
	for _, s := range c {
		bits := s.bits
		if s.copied != 0 {
			bits = spread(mode & s.copied)
		}
		if s.search && (directory || mode&0o111 != 0) {
			bits |= 0o111
		}
		who, cleared := s.who, s.who
		if who == 0 {
			who, cleared = Permissions&^umask, Permissions
		}
		if directory {
			who &^= special &^ s.names
			cleared &^= special &^ s.names
		}
		switch bits &= who; s.op {
		case '+':
			mode |= bits
		case '-':
			mode &^= bits
		case '=':
			mode = mode&^cleared | bits
		}
	}
	return mode
}

// spread gives the rwx of one class to all three.
func spread(bits uint32) uint32 {
	one := (bits>>6 | bits>>3 | bits) & 7
	return one<<6 | one<<3 | one
}

// String writes a mode as ls -l does: "drwxr-xr-x", "-rwsr-xr-x".
func String(mode uint32) string {
	text := []byte{Letter(mode), 'r', 'w', 'x', 'r', 'w', 'x', 'r', 'w', 'x'}
	for i := range 9 {
		if mode&(1<<(8-i)) == 0 {
			text[i+1] = '-'
		}
	}
	for _, s := range []struct {
		bit   uint32
		place int
		set   byte
	}{{syscall.S_ISUID, 3, 's'}, {syscall.S_ISGID, 6, 's'}, {syscall.S_ISVTX, 9, 't'}} {
		switch {
		case mode&s.bit == 0:
		case text[s.place] == 'x':
			text[s.place] = s.set
		default:
			text[s.place] = s.set - 'a' + 'A'
		}
	}
	return string(text)
}

// Letter returns the first letter of String: the type of the file.
func Letter(mode uint32) byte {
	switch mode & syscall.S_IFMT {
	case syscall.S_IFREG:
		return '-'
	case syscall.S_IFDIR:
		return 'd'
	case syscall.S_IFLNK:
		return 'l'
	case syscall.S_IFIFO:
		return 'p'
	case syscall.S_IFSOCK:
		return 's'
	case syscall.S_IFBLK:
		return 'b'
	case syscall.S_IFCHR:
		return 'c'
	}
	return '?'
}
