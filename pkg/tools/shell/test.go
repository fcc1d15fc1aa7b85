package shell

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"github.com/corebox-os/corebox/pkg/base/posixre"
	"github.com/corebox-os/corebox/pkg/base/tty"
)

func testBuiltin(sh *Shell, args []string) int {
	t := tester{sh: sh, args: args}
	ok, err := t.all()
	if err != nil {
		return sh.fail("test", err)
	}
	return truth(ok)
}

func bracketBuiltin(sh *Shell, args []string) int {
	if len(args) == 0 || args[len(args)-1] != "]" {
		return sh.fail("[", errors.New("cannot find the closing ]"))
	}
	return testBuiltin(sh, args[:len(args)-1])
}

// A tester evaluates the arguments of test: by their number up to four, as POSIX says,
// and beyond with -a, -o and parentheses.
type tester struct {
	sh   *Shell
	args []string
}

func (t *tester) all() (bool, error) {
	switch a := t.args; {
	case len(a) == 0:
		return false, nil
	case len(a) == 1:
		return a[0] != "", nil
	case len(a) == 3 && binaryOperator(a[1]):
		return t.sh.binaryTest(a[1], a[0], a[2])
	case len(a) == 3 && a[1] == "-a":
		return a[0] != "" && a[2] != "", nil
	case len(a) == 3 && a[1] == "-o":
		return a[0] != "" || a[2] != "", nil
	case (len(a) == 3 || len(a) == 4) && a[0] == "(" && a[len(a)-1] == ")":
		return (&tester{t.sh, a[1 : len(a)-1]}).all()
	case (len(a) == 2 || len(a) == 4 || len(a) == 3) && a[0] == "!":
		ok, err := (&tester{t.sh, a[1:]}).all()
		return !ok, err
	case len(a) == 2:
		if !unaryOperator(a[0]) {
			return false, fmt.Errorf("cannot test with %q: there is no such operator", a[0])
		}
		return t.sh.unaryTest(a[0], a[1])
	}
	ok, err := t.or()
	if err == nil && len(t.args) > 0 {
		err = fmt.Errorf("unexpected %q", t.args[0])
	}
	return ok, err
}

func (t *tester) next() string {
	if len(t.args) == 0 {
		return ""
	}
	arg := t.args[0]
	t.args = t.args[1:]
	return arg
}

func (t *tester) or() (bool, error) {
	ok, err := t.and()
	for err == nil && len(t.args) > 0 && t.args[0] == "-o" {
		t.next()
		var other bool
		other, err = t.and()
		ok = ok || other
	}
	return ok, err
}

func (t *tester) and() (bool, error) {
	ok, err := t.one()
	for err == nil && len(t.args) > 0 && t.args[0] == "-a" {
		t.next()
		var other bool
		other, err = t.one()
		ok = ok && other
	}
	return ok, err
}

func (t *tester) one() (bool, error) {
	if len(t.args) == 0 {
		return false, errors.New("missing operand")
	}
	if len(t.args) > 2 && binaryOperator(t.args[1]) {
		x, op, y := t.next(), t.next(), t.next()
		return t.sh.binaryTest(op, x, y)
	}
	switch arg := t.next(); {
	case arg == "!":
		ok, err := t.one()
		return !ok, err
	case arg == "(":
		ok, err := t.or()
		if err == nil && t.next() != ")" {
			err = errors.New("cannot find the closing )")
		}
		return ok, err
	case unaryOperator(arg) && len(t.args) > 0:
		return t.sh.unaryTest(arg, t.next())
	default:
		return arg != "", nil
	}
}

func unaryOperator(s string) bool {
	return len(s) == 2 && s[0] == '-' && strings.Contains("abcdefghkLnNoOGprsStuvwxzR", s[1:])
}

func binaryOperator(s string) bool {
	switch s {
	case "=", "==", "!=", "<", ">", "-eq", "-ne", "-lt", "-le", "-gt", "-ge", "-nt", "-ot", "-ef":
		return true
	}
	return false
}

func (sh *Shell) unaryTest(op, arg string) (bool, error) {
	switch op {
	case "-n":
		return arg != "", nil
	case "-z":
		return arg == "", nil
	case "-t":
		fd, err := strconv.Atoi(arg)
		f := sh.file(fd)
		return err == nil && f != nil && tty.Is(f.fd), nil
	case "-v":
		if sh.hasKey(arg) {
			return true, nil
		}
		p, err := sh.lookupReference(arg)
		return err == nil && len(p.values) > 0, nil
	case "-R":
		return sh.vars.get(arg).Kind == expand.NameRef, nil
	case "-o":
		option, err := sh.opts.byName(arg, 0, lastOption)
		return err == nil && *option, nil
	case "-r":
		return unix.Faccessat(unix.AT_FDCWD, sh.path(arg), unix.R_OK, unix.AT_EACCESS) == nil, nil
	case "-w":
		return unix.Faccessat(unix.AT_FDCWD, sh.path(arg), unix.W_OK, unix.AT_EACCESS) == nil, nil
	case "-x":
		return unix.Faccessat(unix.AT_FDCWD, sh.path(arg), unix.X_OK, unix.AT_EACCESS) == nil, nil
	}
	if arg == "" {
		return false, nil
	}
	var st unix.Stat_t
	stat := unix.Stat
	if op == "-h" || op == "-L" {
		stat = unix.Lstat
	}
	if fd, ok := standardFile(arg); ok && sh.file(fd) != nil {
		stat = func(_ string, st *unix.Stat_t) error { return unix.Fstat(sh.file(fd).fd, st) }
	}
	if stat(sh.path(arg), &st) != nil {
		return false, nil
	}
	is := func(kind uint32) (bool, error) { return st.Mode&unix.S_IFMT == kind, nil }
	switch op {
	case "-b":
		return is(unix.S_IFBLK)
	case "-c":
		return is(unix.S_IFCHR)
	case "-d":
		return is(unix.S_IFDIR)
	case "-f":
		return is(unix.S_IFREG)
	case "-h", "-L":
		return is(unix.S_IFLNK)
	case "-p":
		return is(unix.S_IFIFO)
	case "-S":
		return is(unix.S_IFSOCK)
	case "-g":
		return st.Mode&unix.S_ISGID != 0, nil
	case "-u":
		return st.Mode&unix.S_ISUID != 0, nil
	case "-k":
		return st.Mode&unix.S_ISVTX != 0, nil
	case "-s":
		return st.Size > 0, nil
	case "-O":
		return int(st.Uid) == os.Geteuid(), nil
	case "-G":
		return int(st.Gid) == os.Getegid(), nil
	case "-N":
		return isLater(st.Mtim, st.Atim), nil
	}
	return true, nil // -e
}

func (sh *Shell) binaryTest(op, x, y string) (bool, error) {
	switch op {
	case "=", "==":
		return x == y, nil
	case "!=":
		return x != y, nil
	case "<":
		return x < y, nil
	case ">":
		return x > y, nil
	case "-nt", "-ot", "-ef":
		return sh.compareFiles(op, x, y), nil
	}
	a, errA := strconv.ParseInt(strings.TrimSpace(x), 10, 64)
	b, errB := strconv.ParseInt(strings.TrimSpace(y), 10, 64)
	if err := errors.Join(errA, errB); err != nil {
		wrong := x
		if errA == nil {
			wrong = y
		}
		return false, fmt.Errorf("cannot compare %q as a number", wrong)
	}
	switch op {
	case "-eq":
		return a == b, nil
	case "-ne":
		return a != b, nil
	case "-lt":
		return a < b, nil
	case "-le":
		return a <= b, nil
	case "-gt":
		return a > b, nil
	}
	return a >= b, nil
}

func (sh *Shell) compareFiles(op, x, y string) bool {
	var a, b unix.Stat_t
	errA, errB := unix.Stat(sh.path(x), &a), unix.Stat(sh.path(y), &b)
	switch {
	case op == "-ef":
		return errA == nil && errB == nil && a.Dev == b.Dev && a.Ino == b.Ino
	case op == "-ot":
		errA, errB, a, b = errB, errA, b, a
	}
	return errA == nil && (errB != nil || isLater(a.Mtim, b.Mtim))
}

func isLater(a, b unix.Timespec) bool { return a.Sec > b.Sec || a.Sec == b.Sec && a.Nsec > b.Nsec }

// extendedTest evaluates what stands between [[ and ]].
func (sh *Shell) extendedTest(x syntax.TestExpr) (bool, error) {
	switch x := x.(type) {
	case *syntax.Word:
		s, err := sh.text(x, 0)
		return s != "", err
	case *syntax.ParenTest:
		return sh.extendedTest(x.X)
	case *syntax.UnaryTest:
		if x.Op == syntax.TsNot {
			ok, err := sh.extendedTest(x.X)
			return !ok, err
		}
		s, err := sh.text(x.X.(*syntax.Word), 0)
		if err != nil {
			return false, err
		}
		return sh.unaryTest(x.Op.String(), s)
	case *syntax.BinaryTest:
		return sh.extendedBinary(x)
	}
	return false, errors.New("invalid expression")
}

func (sh *Shell) extendedBinary(x *syntax.BinaryTest) (bool, error) {
	if x.Op == syntax.AndTest || x.Op == syntax.OrTest {
		ok, err := sh.extendedTest(x.X)
		if err != nil || ok == (x.Op == syntax.OrTest) {
			return ok, err
		}
		return sh.extendedTest(x.Y)
	}
	left, err := sh.text(x.X.(*syntax.Word), 0)
	if err != nil {
		return false, err
	}
	y := x.Y.(*syntax.Word)
	switch x.Op {
	case syntax.TsMatch, syntax.TsMatchShort, syntax.TsNoMatch:
		ok, err := sh.matchesWord(y, left)
		return ok == (x.Op != syntax.TsNoMatch), err
	case syntax.TsReMatch:
		return sh.matchExpression(left, y)
	}
	right, err := sh.text(y, 0)
	if err != nil {
		return false, err
	}
	switch x.Op {
	case syntax.TsEql, syntax.TsNeq, syntax.TsLss, syntax.TsLeq, syntax.TsGtr, syntax.TsGeq:
		a, errA := sh.calculate(left)
		b, errB := sh.calculate(right)
		if err := errors.Join(errA, errB); err != nil {
			return false, err
		}
		return sh.binaryTest(x.Op.String(), strconv.Itoa(a), strconv.Itoa(b))
	}
	return sh.binaryTest(x.Op.String(), left, right)
}

// matchExpression is =~. Quoted parts of the expression are literal; BASH_REMATCH
// receives the groups.
func (sh *Shell) matchExpression(text string, word *syntax.Word) (bool, error) {
	var source strings.Builder
	pieces, err := sh.pieces(word, 0)
	if err != nil {
		return false, err
	}
	for _, p := range pieces {
		if p.kind == quotedPiece && !endsInBracket(source.String()) {
			p.text = regexp.QuoteMeta(p.text)
		}
		source.WriteString(p.text)
	}
	flags := posixre.Extended
	if sh.opts[nocasematch] {
		flags |= posixre.FoldCase
	}
	expression, err := sh.regexp(regexpSource{source.String(), flags})
	if err != nil {
		return false, fmt.Errorf("cannot read %q as a regular expression", source.String())
	}
	var groups []string
	for _, match := range expression.FindAll([]byte(text), 1) {
		for span := range slices.Chunk(match, 2) {
			groups = append(groups, text[max(span[0], 0):max(span[1], 0)])
		}
	}
	err = environ{sh}.Set("BASH_REMATCH", expand.Variable{Set: true, Kind: expand.Indexed, List: append([]string{}, groups...)})
	return groups != nil, err
}

type regexpSource struct {
	text  string
	flags posixre.Flags
}

// regexp saves a loop from compiling its expressions in each round.
func (sh *Shell) regexp(source regexpSource) (*posixre.Regexp, error) {
	const maxCached = 16
	if compiled := sh.regexps[source]; compiled != nil {
		return compiled, nil
	}
	if sh.regexps == nil || len(sh.regexps) == maxCached {
		sh.regexps = map[regexpSource]*posixre.Regexp{}
	}
	compiled, err := posixre.Compile(source.text, source.flags)
	sh.regexps[source] = compiled
	return compiled, err
}

// endsInBracket reports whether a regular expression ends inside a bracket expression,
// where a backslash would not quote.
func endsInBracket(source string) bool {
	for i := 0; i < len(source); i++ {
		switch source[i] {
		case '\\':
			i++
		case '[':
			size := bracketSize(strings.ReplaceAll(source[i:], `\`, "."))
			if size == 0 {
				return true
			}
			i += size - 1
		}
	}
	return false
}

// hasKey reports whether NAME[KEY] is an element of an associative array. KEY is any text, and no expression.
func (sh *Shell) hasKey(element string) bool {
	name, rest, _ := strings.Cut(element, "[")
	key, isElement := strings.CutSuffix(rest, "]")
	_, array := sh.vars.get(name).Resolve(environ{sh})
	_, found := array.Map[key]
	return isElement && found
}
