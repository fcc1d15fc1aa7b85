package shell

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/sys/unix"
	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"github.com/corebox-os/corebox/pkg/base/tty"
	"github.com/corebox-os/corebox/pkg/tools/printf"
)

// echoBuiltin prints as the program echo does: escapes only with -e.
func echoBuiltin(sh *Shell, args []string) int {
	end, escapes := "\n", false
	for len(args) > 0 && len(args[0]) > 1 && args[0][0] == '-' && strings.Trim(args[0][1:], "neE") == "" {
		for _, letter := range args[0][1:] {
			switch letter {
			case 'n':
				end = ""
			default:
				escapes = letter == 'e'
			}
		}
		args = args[1:]
	}
	text := strings.Join(args, " ")
	if escapes {
		var stopped bool
		if text, stopped = printf.BashUnescape(text); stopped {
			end = ""
		}
	}
	return sh.printed("echo", sh.write(1, text+end))
}

func (sh *Shell) printed(name string, err error) int {
	if err != nil && sh.flow != exiting {
		sh.errorf(syntax.Pos{}, "%s: cannot write: %v", name, err)
	}
	return truth(err == nil)
}

func printfBuiltin(sh *Shell, args []string) int {
	if len(args) > 1 && args[0] == "-v" {
		return sh.printfTo(args[1], args[2:])
	}
	if len(args) > 1 && strings.HasPrefix(args[0], "-v") && syntax.ValidName(args[0][2:]) {
		return sh.printfTo(args[0][2:], args[1:])
	}
	text, err := formatIn(sh.zone, afterDashes(args))
	if err != nil {
		sh.write(1, text)
		return min(sh.fail("printf", err), 1)
	}
	return sh.printed("printf", sh.write(1, text))
}

func (sh *Shell) printfTo(name string, args []string) int {
	text, err := formatIn(sh.zone, afterDashes(args))
	if err == nil {
		err = sh.setString(name, text)
	}
	if err != nil {
		return sh.fail("printf", err)
	}
	return 0
}

func cdBuiltin(sh *Shell, args []string) int {
	flags, args, err := letters(args, "LPe")
	if err != nil {
		return sh.fail("cd", err)
	}
	target, tell := sh.value("HOME"), false
	if len(args) > 0 {
		target = args[0]
	}
	switch {
	case len(args) > 1:
		return sh.fail("cd", errors.New("too many arguments; quote a name with spaces"))
	case target == "-":
		if target, tell = sh.value("OLDPWD"), true; target == "" {
			return sh.fail("cd", errors.New("OLDPWD is not set"))
		}
	case target == "" && len(args) == 0:
		return sh.fail("cd", errors.New("HOME is not set"))
	case !strings.HasPrefix(target, "/") && !strings.HasPrefix(target, "."):
		for _, dir := range filepath.SplitList(sh.value("CDPATH")) {
			if info, err := os.Stat(sh.path(filepath.Join(dir, target))); dir != "" && err == nil && info.IsDir() {
				target, tell = filepath.Join(dir, target), true
				break
			}
		}
	}
	if err := sh.changeDir(target, flags['P'] || sh.opts[physicalPaths] && !flags['L']); err != nil {
		sh.errorf(syntax.Pos{}, "cd: %v", err)
		return 1
	}
	if tell {
		sh.write(1, sh.dir+"\n")
	}
	return 0
}

func (sh *Shell) changeDir(target string, physical bool) error {
	dir := target
	if !filepath.IsAbs(dir) {
		dir = sh.dir + "/" + dir
	}
	if physical {
		var err error
		if dir, err = filepath.EvalSymlinks(dir); err != nil {
			return fmt.Errorf("cannot change to %s: %w", target, err)
		}
	}
	if before, _, climbs := strings.Cut(target, "/.."); climbs && before != "" { // missing/.. is missing too
		if _, err := os.Stat(filepath.Clean(strings.TrimSuffix(dir, target) + before)); err != nil && !physical {
			return fmt.Errorf("cannot change to %s: %w", target, errors.Unwrap(err))
		}
	}
	dir = filepath.Clean(dir)
	info, err := os.Stat(dir)
	switch {
	case err != nil:
		return fmt.Errorf("cannot change to %s: %w", target, errors.Unwrap(err))
	case !info.IsDir():
		return fmt.Errorf("cannot change to %s: not a directory", target)
	case unix.Access(dir, unix.X_OK) != nil:
		return fmt.Errorf("cannot change to %s: %w", target, unix.EACCES)
	}
	if !sh.inline { // so that the shell does not keep a file system busy that it left
		if err := os.Chdir(dir); err != nil {
			return fmt.Errorf("cannot change to %s: %w", target, errors.Unwrap(err))
		}
	}
	environ{sh}.Set("OLDPWD", expand.Variable{Set: true, Exported: true, Kind: expand.String, Str: sh.dir})
	sh.dir = dir
	pwd := stringVariable(dir)
	pwd.Exported = true
	return environ{sh}.Set("PWD", pwd)
}

func pwdBuiltin(sh *Shell, args []string) int {
	flags, _, err := letters(args, "LP")
	if err != nil {
		return sh.fail("pwd", err)
	}
	dir := sh.dir
	if flags['P'] || sh.opts[physicalPaths] && !flags['L'] {
		if real, err := filepath.EvalSymlinks(dir); err == nil {
			dir = real
		}
	}
	return sh.printed("pwd", sh.write(1, dir+"\n"))
}

// readLine reads up to a delimiter, or count characters, one byte at a time: what
// follows belongs to the next reader. Unless raw, a backslash joins lines. ok is false
// at the end of input; what was read comes along.
func (sh *Shell) readLine(delimiter byte, count int, raw bool) (line string, ok bool) {
	return sh.readUntil(time.Time{}, delimiter, count, raw)
}

// readUntil is readLine with a deadline, unless that is zero.
func (sh *Shell) readUntil(deadline time.Time, delimiter byte, count int, raw bool) (line string, ok bool) {
	f := sh.file(0)
	if f == nil {
		return "", false
	}
	text := make([]byte, 0, 256)
	escaped, counted := false, 0
	var in input
	in.open(sh, f.fd, deadline)
	defer in.close()
	in.delimiter, in.takesLine = delimiter, count < 0
	for count != 0 {
		b, ok := in.next()
		if !ok {
			return string(text), false
		}
		switch {
		case !raw && escaped && b == '\n':
			text = text[:len(text)-1]
			escaped = false
			continue
		case !escaped && b == delimiter:
			return string(text), true
		case b == 0:
			continue
		}
		escaped = !raw && !escaped && b == '\\'
		text = append(text, b)
		if count < 0 {
			continue
		}
		if !escaped && utf8.FullRune(bytes.TrimPrefix(text[counted:], []byte{'\\'})) || b == '\\' && raw {
			count, counted = count-1, len(text)
		}
	}
	return string(text), true
}

// readable waits until there is something to read, a signal comes, or time is up.
func (sh *Shell) readable(fd int, milliseconds int) bool {
	fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
	if !sh.inline && sh.shared.signals.caught != nil {
		fds = append(fds, unix.PollFd{Fd: int32(sh.shared.signals.wake[0]), Events: unix.POLLIN})
	}
	for {
		n, err := unix.Poll(fds, milliseconds)
		if err == unix.EINTR {
			continue
		}
		if len(fds) > 1 && fds[1].Revents != 0 {
			sh.runTraps()
			if sh.flow != onward {
				return false
			}
			continue
		}
		return n > 0 || err != nil
	}
}

func readBuiltin(sh *Shell, args []string) int {
	flags, values, names, err := lettersWithValues(args, "rse", "apdinNtu")
	if err != nil {
		return sh.fail("read", err)
	}
	delimiter, count := byte('\n'), -1
	if d, ok := values['d']; ok {
		delimiter = append([]byte(d), 0)[0]
	}
	if name, ok := values['a']; ok {
		flags['a'], names = true, []string{name}
	}
	if _, flags['N'] = values['N']; flags['N'] {
		delimiter = 0
	}
	for _, letter := range "nN" {
		if n, ok := values[letter]; ok {
			if count, err = strconv.Atoi(n); err != nil || count < 0 {
				return sh.fail("read", fmt.Errorf("cannot read %q as a number", n))
			}
		}
	}
	if u, ok := values['u']; ok {
		restore, err := sh.readFrom(u)
		if err != nil {
			return min(sh.fail("read", err), 1)
		}
		defer restore()
	}
	in := sh.file(0)
	if in == nil {
		return sh.fail("read", errors.New("cannot read: standard input is closed"))
	}
	terminal := tty.Is(in.fd)
	if terminal {
		sh.write(2, values['p'])
	}
	hasDefault := terminal && flags['e'] && values['i'] != ""
	if hasDefault {
		sh.write(2, "["+values['i']+"] ")
	}
	var deadline time.Time
	if t, ok := values['t']; ok {
		seconds, err := strconv.ParseFloat(t, 64)
		if err != nil || seconds < 0 {
			return sh.fail("read", fmt.Errorf("cannot read %q as seconds", t))
		}
		if seconds == 0 {
			return truth(sh.readable(in.fd, 0))
		}
		deadline = time.Now().Add(time.Duration(seconds * float64(time.Second)))
	}
	if terminal && (flags['s'] || count > 0) {
		defer sh.quietTerminal(in.fd, flags['s'], count > 0)()
	}
	line, ok := sh.readUntil(deadline, delimiter, count, flags['r'])
	if hasDefault && ok && line == "" {
		line = values['i']
	}
	if len(names) == 0 && !flags['a'] {
		names = []string{"REPLY"}
		if !flags['r'] {
			line = unescape(line)
		}
		err = sh.setString("REPLY", line)
	} else {
		err = sh.assignFields(names, line, flags)
	}
	if err != nil {
		return sh.fail("read", err)
	}
	if !ok && !deadline.IsZero() && time.Now().After(deadline) {
		return 128 + int(unix.SIGALRM)
	}
	return truth(ok)
}

func unescape(line string) string {
	var text strings.Builder
	for i := 0; i < len(line); i++ {
		if line[i] == '\\' {
			i++
		}
		if i < len(line) {
			text.WriteByte(line[i])
		}
	}
	return text.String()
}

func (sh *Shell) assignFields(names []string, line string, flags map[rune]bool) error {
	ifs := sh.separators()
	if flags['N'] {
		ifs = ""
	}
	if flags['a'] {
		name := append(names, "REPLY")[0]
		if target, _ := sh.vars.get(name).Resolve(environ{sh}); target != "" {
			name = target
		}
		return environ{sh}.Set(name, expand.Variable{Set: true, Kind: expand.Indexed, List: append([]string{}, splitLine(line, ifs, -1, flags['r'])...)})
	}
	fields := splitLine(line, ifs, len(names), flags['r'])
	for i, name := range names {
		value := ""
		if i < len(fields) {
			value = fields[i]
		}
		if err := sh.setString(name, value); err != nil {
			return err
		}
	}
	return nil
}

// quietTerminal switches echo and line editing of a terminal off, until the function it
// returns is called.
func (sh *Shell) quietTerminal(fd int, silent, single bool) func() {
	old, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	if err != nil {
		return func() {}
	}
	mode := *old
	if silent {
		mode.Lflag &^= unix.ECHO
	}
	if single {
		mode.Lflag &^= unix.ICANON
	}
	unix.IoctlSetTermios(fd, unix.TCSETSW, &mode)
	return func() { unix.IoctlSetTermios(fd, unix.TCSETSW, old) }
}

// readFrom makes a descriptor the standard input, for the option -u.
func (sh *Shell) readFrom(descriptor string) (restore func(), err error) {
	fd, err := strconv.Atoi(descriptor)
	if err != nil || fd < 0 || sh.file(fd) == nil {
		return nil, fmt.Errorf("cannot read descriptor %s: it is not open", descriptor)
	}
	before := sh.files
	sh.files = retain(before)
	sh.setFile(0, sh.file(fd).retain())
	return func() { release(sh.files); sh.files = before }, nil
}

func timesBuiltin(sh *Shell, _ []string) int {
	for _, who := range []int{unix.RUSAGE_SELF, unix.RUSAGE_CHILDREN} {
		var r unix.Rusage
		unix.Getrusage(who, &r)
		for i, d := range []time.Duration{time.Duration(r.Utime.Nano()), time.Duration(r.Stime.Nano())} {
			sh.printf("%dm%.3fs%s", int(d.Minutes()), (d % time.Minute).Seconds(), []string{" ", "\n"}[i])
		}
	}
	return 0
}
