package sed

import (
	"bufio"
	"io"
)

// An Input is a file to be edited.
type Input struct {
	Name string
	io.Reader
}

// lines reads the inputs as one text, a line ahead, so that the last one is known.
type lines struct {
	next  func() (Input, bool)
	end   byte
	file  *bufio.Reader
	name  string
	ahead []byte
	found bool // ahead is a line
	err   error
}

// line returns the next line without its end, and whether it had one.
func (l *lines) line() (text []byte, ended, ok bool) {
	l.peek()
	if !l.found {
		return nil, false, false
	}
	l.found = false
	text = l.ahead
	if n := len(text); n > 0 && text[n-1] == l.end {
		return text[:n-1], true, true
	}
	return text, false, true
}

// more tells whether another line follows.
func (l *lines) more() bool { l.peek(); return l.found }

// failure returns the error that has ended the input early, or nil.
func (l *lines) failure() error {
	if l.err == io.EOF {
		return nil
	}
	return l.err
}

func (l *lines) peek() {
	for !l.found && l.err == nil {
		if l.file == nil {
			input, ok := l.next()
			if !ok {
				l.err = io.EOF
				return
			}
			l.file, l.name = bufio.NewReaderSize(input, 64<<10), input.Name
		}
		text, err := l.file.ReadBytes(l.end)
		l.ahead, l.found = text, len(text) > 0
		if err == io.EOF {
			l.file = nil
		} else if err != nil {
			l.err = err
		}
	}
}

// Unread is how many bytes the last Run read ahead, and from which input.
func (m *Machine) Unread() (name string, size int) {
	if m.in.file != nil {
		size = m.in.file.Buffered()
	}
	if m.in.found {
		size += len(m.in.ahead)
	}
	return m.in.name, size
}
