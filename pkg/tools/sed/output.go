package sed

import (
	"bufio"
	"io"
)

// An output remembers that the last line written had no end, as the last of its input
// had none, and adds it when more follows.
type output struct {
	w       *bufio.Writer
	closer  io.Closer // nil for what is not ours to close
	missing bool
}

func (o *output) write(text []byte, end byte, ended bool) {
	o.complete(end)
	o.w.Write(text)
	if ended {
		o.w.WriteByte(end)
	}
	o.missing = !ended
}

func (o *output) complete(end byte) {
	if o.missing {
		o.w.WriteByte(end)
		o.missing = false
	}
}

// file returns the output that a script calls name.
func (m *Machine) file(name string) (*output, error) {
	if name == "/dev/stdout" {
		return m.stdout, nil
	}
	if o, ok := m.files[name]; ok {
		return o, nil
	}
	f, err := m.host.Create(name)
	if err != nil {
		return nil, err
	}
	o := &output{w: bufio.NewWriter(f), closer: f}
	m.files[name] = o
	return o, nil
}

// later is what a, r and R put out at the end of the cycle.
type later struct {
	text []byte
	file string
}

func (m *Machine) flushLater() error {
	for _, next := range m.queue {
		if next.file == "" {
			m.out.complete(m.end)
			m.out.w.Write(next.text)
			continue
		}
		// A file that cannot be read is an empty one, says POSIX.
		if f, err := m.host.Open(next.file); err == nil {
			m.out.complete(m.end)
			_, err = io.Copy(m.out.w, f)
			f.Close()
			if err != nil {
				return err
			}
		}
	}
	m.queue = m.queue[:0]
	return nil
}

// A reader is a file of the command R.
type reader struct {
	lines
	source io.Reader // nil if it cannot be opened
}

// rewind leaves a pipe where it is.
func (r *reader) rewind() {
	file, canSeek := r.source.(io.Seeker)
	if !canSeek {
		return
	}
	if _, err := file.Seek(0, io.SeekStart); err == nil {
		r.file, r.err = bufio.NewReader(r.source), nil
	}
}

// lineOf reads the next line of a file for the command R.
func (m *Machine) lineOf(name string) ([]byte, bool) {
	l, ok := m.readers[name]
	if !ok {
		l = &reader{lines: lines{end: m.end, next: func() (Input, bool) { return Input{}, false }}}
		if f, err := m.host.Open(name); err == nil {
			l.file, l.source = bufio.NewReader(f), f
		}
		m.readers[name] = l
	}
	text, _, ok := l.line()
	return text, ok
}
