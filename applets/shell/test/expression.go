package test

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// An expression is what is left of the arguments. Both sides of -a and -o are read, and
// so errors are found in either.
type expression struct {
	args []string
	err  error
}

func (e *expression) take() string {
	if len(e.args) == 0 {
		e.err = cmp.Or(e.err, errors.New("syntax error: missing argument"))
		return ""
	}
	arg := e.args[0]
	e.args = e.args[1:]
	return arg
}

func (e *expression) next(word string) bool {
	if len(e.args) == 0 || e.args[0] != word {
		return false
	}
	e.args = e.args[1:]
	return true
}

func (e *expression) or() bool {
	value := e.and()
	for e.next("-o") {
		value = e.and() || value
	}
	return value
}

func (e *expression) and() bool {
	value := e.not()
	for e.next("-a") {
		value = e.not() && value
	}
	return value
}

func (e *expression) not() bool {
	if len(e.args) > 1 && !e.binaryNext() && e.next("!") {
		return !e.not()
	}
	return e.primary()
}

// binaryNext tells whether the second argument compares the first with the third. POSIX
// looks for that first, so that any text can be compared.
func (e *expression) binaryNext() bool {
	binary := []string{"=", "==", "!=", "<", ">", "-eq", "-ne", "-lt", "-le", "-gt", "-ge", "-nt", "-ot", "-ef"}
	return len(e.args) >= 3 && slices.Contains(binary, e.args[1])
}

func (e *expression) primary() bool {
	switch {
	case e.binaryNext():
		return e.compare(e.take(), e.take(), e.take())
	case len(e.args) > 2 && e.next("("):
		value := e.or()
		if !e.next(")") && e.err == nil {
			e.err = errors.New("cannot find the closing )")
		}
		return value
	case len(e.args) > 1 && len(e.args[0]) == 2 && e.args[0][0] == '-' && strings.Contains("bcdefgGhkLnNOprsStuwxz", e.args[0][1:]):
		return e.unary(e.take()[1], e.take())
	}
	return e.take() != ""
}

func (e *expression) compare(a, operator, b string) bool {
	switch operator {
	case "=", "==":
		return a == b
	case "!=":
		return a != b
	case "<":
		return a < b
	case ">":
		return a > b
	case "-nt", "-ot", "-ef":
		return compareFiles(a, operator, b)
	}
	x, y := e.number(a), e.number(b)
	switch operator {
	case "-eq":
		return x == y
	case "-ne":
		return x != y
	case "-lt":
		return x < y
	case "-le":
		return x <= y
	case "-gt":
		return x > y
	}
	return x >= y
}

func (e *expression) number(text string) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil && e.err == nil {
		e.err = fmt.Errorf("cannot compare %q: it is not a number", text)
	}
	return n
}

func compareFiles(a, operator, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	switch {
	case operator == "-ef":
		return errX == nil && errY == nil && os.SameFile(x, y)
	case operator == "-ot":
		x, errX, y, errY = y, errY, x, errX
	}
	return errX == nil && (errY != nil || x.ModTime().After(y.ModTime()))
}

func (e *expression) unary(operator byte, arg string) bool {
	switch operator {
	case 'n':
		return arg != ""
	case 'z':
		return arg == ""
	case 't':
		return term.IsTerminal(int(e.number(arg)))
	case 'r':
		return mayAccess(arg, unix.R_OK)
	case 'w':
		return mayAccess(arg, unix.W_OK)
	case 'x':
		return mayAccess(arg, unix.X_OK)
	case 'L', 'h':
		info, err := os.Lstat(arg)
		return err == nil && info.Mode()&fs.ModeSymlink != 0
	}
	info, err := os.Stat(arg)
	if err != nil {
		return false
	}
	var stat unix.Stat_t
	unix.Stat(arg, &stat)
	switch mode := info.Mode(); operator {
	case 'f':
		return mode.IsRegular()
	case 'd':
		return mode.IsDir()
	case 's':
		return info.Size() > 0
	case 'p':
		return mode&fs.ModeNamedPipe != 0
	case 'S':
		return mode&fs.ModeSocket != 0
	case 'b':
		return mode&fs.ModeDevice != 0 && mode&fs.ModeCharDevice == 0
	case 'c':
		return mode&fs.ModeCharDevice != 0
	case 'u':
		return mode&fs.ModeSetuid != 0
	case 'g':
		return mode&fs.ModeSetgid != 0
	case 'k':
		return mode&fs.ModeSticky != 0
	case 'O':
		return int(stat.Uid) == os.Geteuid()
	case 'G':
		return int(stat.Gid) == os.Getegid()
	case 'N':
		return unix.TimespecToNsec(stat.Mtim) > unix.TimespecToNsec(stat.Atim)
	}
	return true // -e
}

func mayAccess(name string, how uint32) bool {
	return unix.Faccessat(unix.AT_FDCWD, name, how, unix.AT_EACCESS) == nil
}
