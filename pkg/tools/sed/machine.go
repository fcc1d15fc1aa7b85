package sed

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/posixre"
)

// A Machine runs a script. Each Run begins with an empty hold space, and goes on writing the same files.
type Machine struct {
	script *Script
	host   Host
	end    byte
	quiet  bool

	in      *lines
	out     *output
	stdout  *output
	files   map[string]*output // by w and W
	readers map[string]*reader // by R
	queue   []later

	spare    []byte // is kept for the next substitution, as matches is
	matches  []int
	space    []byte
	hold     []byte
	ended    bool // the line that went into space last had an end
	held     bool // the same of hold
	line     int
	ranges   []span
	replaced bool            // since the last line or t
	used     *posixre.Regexp // the last one
	err      error
}

// New returns a machine for a script. It creates the files that the script writes.
func New(script *Script, host Host) (*Machine, error) {
	m := &Machine{
		script: script, host: host, end: script.options.End, quiet: script.quiet || script.options.Quiet, held: true,
		stdout: &output{w: host.Stdout}, files: map[string]*output{}, readers: map[string]*reader{},
	}
	for _, c := range script.commands {
		name := ""
		switch {
		case c.name == 'w', c.name == 'W':
			name = c.text
		case c.sub != nil:
			name = c.sub.file
		}
		if name == "" {
			continue
		}
		if _, err := m.file(name); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// Flush writes out what the commands w and W have written so far.
func (m *Machine) Flush() error {
	first := m.stdout.w.Flush()
	for _, o := range m.files {
		first = cmp.Or(first, o.w.Flush())
	}
	return first
}

// Close writes out the files of the commands w and W.
func (m *Machine) Close() error {
	var first error
	for _, o := range m.files {
		first = cmp.Or(first, o.w.Flush(), o.closer.Close())
	}
	return first
}

// Run edits the inputs that next returns as one text, until it returns false. quit is
// true when the script ended before its input, with the exit code that it gave.
func (m *Machine) Run(next func() (Input, bool), w *bufio.Writer) (code int, quit bool, err error) {
	m.in = &lines{next: next, end: m.end}
	if m.out = m.stdout; w != m.stdout.w {
		m.out = &output{w: w}
	}
	m.line, m.hold = 0, m.hold[:0]
	for _, r := range m.readers {
		r.rewind()
	}
	m.ranges = make([]span, len(m.script.commands))
	for again := false; again || m.read(); {
		var do action
		do, code = m.cycle()
		if m.err != nil {
			return 0, false, m.err
		}
		if do&silent == 0 && !m.quiet {
			m.print(m.space)
		}
		if err := m.flushLater(); err != nil {
			return 0, false, err
		}
		if do&stop != 0 {
			return code, true, m.in.failure()
		}
		again = do&restart != 0
	}
	return 0, false, m.in.failure()
}

// read takes the next line into the pattern space.
func (m *Machine) read() bool {
	text, ended, ok := m.in.line()
	if !ok {
		return false
	}
	if len(text) <= cap(m.space) { // G would have to grow a new buffer for each line
		text = append(m.space[:0], text...)
	}
	m.space, m.ended, m.replaced = text, ended, false
	m.line++
	return true
}

func (m *Machine) last() bool { return !m.in.more() }

func (m *Machine) print(text []byte) { m.out.write(text, m.end, m.ended) }

// regexp returns re, or the last one that was used.
func (m *Machine) regexp(re *posixre.Regexp) *posixre.Regexp {
	if re == nil && m.used == nil {
		m.err = errors.New("cannot use an empty pattern: none was used before")
		re, _ = posixre.Compile("", 0)
	}
	if re != nil {
		m.used = re
	}
	return m.used
}

// An action is how a cycle ends; 0 is as usual.
type action int

const (
	silent  action = 1 << iota // without printing the pattern space
	restart                    // the next one begins without reading a line
	stop                       // there is no next one
)

// cycle runs the commands on the pattern space.
func (m *Machine) cycle() (do action, code int) {
	commands := m.script.commands
	for i := 0; i < len(commands) && m.err == nil; i++ {
		c := &commands[i]
		if !m.selected(i) {
			if c.name == '{' {
				i = c.target - 1
			}
			continue
		}
		switch c.name {
		case 'b':
			i = c.target - 1
		case 't', 'T':
			if m.replaced == (c.name == 't') {
				i = c.target - 1
			}
			m.replaced = false
		case 'c':
			if c.to == nil || c.not || !m.ranges[i].open {
				m.out.complete(m.end)
				m.out.w.WriteString(c.text)
			}
			return silent, 0
		case 'd':
			return silent, 0
		case 'D':
			newline := bytes.IndexByte(m.space, m.end)
			if newline < 0 {
				return silent, 0
			}
			m.space = m.space[newline+1:]
			return silent | restart, 0
		case 'n', 'N':
			if m.last() { // unlike q, this ends only the present Run
				return 0, 0
			}
			m.next(c.name == 'N')
		case 'q':
			return stop, max(c.number, 0)
		case 'Q':
			return stop | silent, max(c.number, 0)
		default:
			m.run(c)
		}
	}
	return 0, 0
}

// next reads a line in the middle of a cycle, behind the pattern space or over it.
func (m *Machine) next(join bool) {
	if !join && !m.quiet {
		m.print(m.space)
	}
	if err := m.flushLater(); err != nil {
		m.err = err
	}
	if join {
		m.space = append(m.space, m.end)
	} else {
		m.space = m.space[:0]
	}
	text, ended, _ := m.in.line() // the caller has seen that there is one
	m.space, m.ended = append(m.space, text...), ended
	m.line++
}

// run runs a command that does not change which one follows.
func (m *Machine) run(c *command) {
	switch c.name {
	case '=':
		m.out.write(strconv.AppendInt(nil, int64(m.line), 10), '\n', true)
	case 'a':
		m.queue = append(m.queue, later{text: []byte(c.text)})
	case 'i':
		m.out.complete(m.end)
		m.out.w.WriteString(c.text)
	case 'r':
		m.queue = append(m.queue, later{file: c.text})
	case 'R':
		if text, ok := m.lineOf(c.text); ok {
			m.queue = append(m.queue, later{text: append(bytes.Clone(text), m.end)})
		}
	case 'F':
		m.out.write([]byte(m.in.name), '\n', true)
	case 'g':
		m.space, m.ended = append(m.space[:0], m.hold...), m.held
	case 'G':
		m.space, m.ended = append(append(m.space, m.end), m.hold...), m.held
	case 'h':
		m.hold, m.held = append(m.hold[:0], m.space...), m.ended
	case 'H':
		m.hold, m.held = append(append(m.hold, m.end), m.space...), m.ended
	case 'x':
		m.space, m.hold = m.hold, m.space
		m.ended, m.held = m.held, m.ended
	case 'l':
		m.list(c.number)
	case 'p':
		m.print(m.space)
	case 'P':
		first, _, _ := bytes.Cut(m.space, []byte{m.end})
		m.out.write(first, m.end, true)
	case 's':
		m.substitute(c.sub)
	case 'w', 'W':
		text, ended := m.space, m.ended
		if c.name == 'W' {
			text, _, _ = bytes.Cut(m.space, []byte{m.end})
			ended = true
		}
		m.write(c.text, text, ended)
	case 'y':
		m.space = transliterated(m.space, c.letters)
	case 'z':
		m.space = m.space[:0]
	}
}

// transliterated leaves bytes that are not UTF-8 as they are.
func transliterated(text []byte, letters map[rune]rune) []byte {
	var mayChange [256]bool // by the first byte
	for from := range letters {
		mayChange[string(from)[0]] = true
	}
	out, done := make([]byte, 0, len(text)), 0
	for i, b := range text {
		if !mayChange[b] {
			continue
		}
		from, size := utf8.DecodeRune(text[i:])
		if to, ok := letters[from]; ok && size == utf8.RuneLen(from) {
			out, done = utf8.AppendRune(append(out, text[done:i]...), to), i+size
		}
	}
	return append(out, text[done:]...)
}

func (m *Machine) write(file string, text []byte, ended bool) {
	o, err := m.file(file)
	if err != nil {
		m.err = err
		return
	}
	o.write(text, m.end, ended)
}

// list prints the pattern space so that every character can be seen.
func (m *Machine) list(width int) {
	if width < 0 {
		width = m.script.options.Width
	}
	var line []byte
	column := 0
	for _, b := range m.space {
		shown := []byte{b}
		if i := bytes.IndexByte([]byte("\a\b\f\n\r\t\v\\"), b); i >= 0 {
			shown = []byte{'\\', `abfnrtv\`[i]}
		} else if b < ' ' || b >= 0x7f {
			shown = fmt.Appendf(nil, `\%03o`, b)
		}
		if width > 1 && column+len(shown) > width-1 {
			line = append(line, "\\\n"...)
			column = 0
		}
		line = append(line, shown...)
		column += len(shown)
	}
	m.out.write(append(line, '$'), '\n', true)
}
