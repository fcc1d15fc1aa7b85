// Package awk interprets the awk language of POSIX, for the applet awk. Strings are UTF-8,
// a longer RS is a regular expression, and arrays iterate in the order of insertion.
package awk

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"os/exec"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/posixre"
	"github.com/corebox-os/corebox/pkg/tools/chars"
	"github.com/corebox-os/corebox/pkg/tools/concat"
)

// A Machine is a parsed program and its variables. It runs once.
type Machine struct {
	In  io.Reader
	Out *bufio.Writer
	Err io.Writer
	// Command prepares a shell command, with the standard streams of the process.
	Command func(line string) *exec.Cmd

	begin, end []*node
	rules      []*rule
	functions  map[string]function

	globals                                              map[string]*cell
	nf, nr, fnr, fs, ofs, rs, ors, subsep, convfmt, ofmt *cell
	rstart, rlength                                      *cell
	locals                                               []*cell
	stack                                                []*cell // the locals of all calls, which later calls reuse
	stackTop                                             int
	result                                               value // of return
	depth, line, exitCode                                int

	record          record
	stdin, current  *stream
	operand         int // the last index of ARGV that was used
	hadInput        bool
	inputs, outputs map[string]*stream
	regexps         map[string]*posixre.Regexp
	matches         []int // of the last search, whose memory the next one takes
	joiner          concat.Joiner
	cursor          chars.Cursor
	seed            float64
	random          rand.PCG
}

// A failure unwinds the parser or the interpreter as a panic. None leaves the package.
type failure struct{ error }

func failf(format string, args ...any) failure { return failure{fmt.Errorf(format, args...)} }

func check(err error) {
	if err != nil {
		panic(failure{err})
	}
}

// catch runs do and returns what it panicked with, if that is a T.
func catch[T failure | flow](do func()) (caught T) {
	defer func() {
		if r := recover(); r != nil {
			var ok bool
			if caught, ok = r.(T); !ok {
				panic(r)
			}
		}
	}()
	do()
	return caught
}

// Parse reads a program. The caller sets the exported fields before Run.
func Parse(source string) (*Machine, error) {
	m := &Machine{
		functions: map[string]function{}, globals: map[string]*cell{},
		inputs: map[string]*stream{}, outputs: map[string]*stream{}, regexps: map[string]*posixre.Regexp{},
	}
	define := func(name string, v value) *cell {
		m.global(name).value = v
		return m.global(name)
	}
	m.nf, m.nr, m.fnr = define("NF", number(0)), define("NR", number(0)), define("FNR", number(0))
	m.fs, m.ofs = define("FS", text(" ")), define("OFS", text(" "))
	m.rs, m.ors, m.subsep = define("RS", text("\n")), define("ORS", text("\n")), define("SUBSEP", text("\034"))
	m.convfmt, m.ofmt = define("CONVFMT", text(defaultFormat)), define("OFMT", text(defaultFormat))
	m.rstart, m.rlength = m.global("RSTART"), m.global("RLENGTH")
	p := parser{m: m, rest: strings.ReplaceAll(strings.TrimPrefix(source, "\uFEFF"), "\r\n", "\n"), line: 1}
	return m, catch[failure](p.program).error
}

func (m *Machine) global(name string) *cell {
	if m.globals[name] == nil {
		m.globals[name] = &cell{}
	}
	return m.globals[name]
}

// assign carries out NAME=VALUE, and reports whether the argument has that form.
func (m *Machine) assign(argument string) bool {
	name, v, ok := strings.Cut(argument, "=")
	if ok = ok && name != "" && nameSize(name) == len(name); ok {
		m.store(place{cell: m.global(name)}, input(unescape(v)))
	}
	return ok
}

// Run makes the assignments, runs the program over the operands and returns its exit code.
func (m *Machine) Run(assignments, operands, environ []string) (int, error) {
	m.stdin = m.reader(m.In, func() error { return nil })
	for i, operand := range append([]string{"awk"}, operands...) {
		*m.global("ARGV").elements("ARGV").element(strconv.Itoa(i)) = input(operand)
	}
	m.global("ARGC").value = integer(len(operands) + 1)
	for _, pair := range environ {
		name, v, _ := strings.Cut(pair, "=")
		*m.global("ENVIRON").elements("ENVIRON").element(name) = input(v)
	}
	err := catch[failure](func() {
		for _, a := range assignments {
			if !m.assign(a) {
				panic(failf("cannot assign %q: expected NAME=VALUE", a))
			}
		}
		m.run()
	}).error
	if err != nil && m.line > 0 {
		err = fmt.Errorf("line %d: %w", m.line, err)
	}
	return m.exitCode, cmp.Or(err, catch[failure](m.closeAll).error)
}

func (m *Machine) run() {
	f := m.topLevel(func() flow { return m.block(m.begin) })
	for f != exiting && len(m.rules)+len(m.end) > 0 {
		m.line = 0
		line, ok := m.nextRecord()
		if !ok {
			break
		}
		m.setRecord(line)
		if f = m.topLevel(m.applyRules); f == skippingFile {
			m.endFile()
		}
	}
	m.topLevel(func() flow { return m.block(m.end) })
}

// topLevel also catches the exit or next of a function, which unwinds expressions as a panic.
func (m *Machine) topLevel(do func() flow) (f flow) {
	m.depth, m.stackTop = 0, 0
	if thrown := catch[flow](func() { f = do() }); thrown != onward {
		return thrown
	}
	return f
}

func (m *Machine) applyRules() flow {
	for _, r := range m.rules {
		if m.line = r.action.line; r.from != nil && !r.inRange && !m.eval(r.from).truth() {
			continue
		}
		r.inRange = r.to != nil && !m.eval(r.to).truth()
		if f := m.exec(r.action); f != onward {
			return f
		}
	}
	return onward
}
