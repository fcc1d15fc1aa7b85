package shim

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/box/internal/logdriver"
)

// maxLine is how many bytes of a line go into one record, as in Docker's.
const maxLine = 16 << 10

// A logger writes what a process prints in the format of Docker's json-file, a record for
// each line. It puts a full file aside and removes the oldest. A plain one writes as
// Kubernetes wants it: "TIME STREAM F LINE", with P in place of F when the line goes on.
type logger struct {
	path  string
	plain bool
	limit int64
	files int

	attrs      []byte                // a JSON object for each record; may be empty
	remote     *logdriver.Sender     // nil without
	forward    func(logdriver.Entry) // to the journal or the server; nil without
	forwarding sync.Mutex
	queues     []*logdriver.Queue // of all destinations, if the process must not wait for them

	mu     sync.Mutex
	file   *os.File // nil while it cannot be opened
	size   int64
	torn   bool // the file ends within a record
	record []byte
}

func openLog(path string, plain bool, limit int64, files int) (*logger, error) {
	l := &logger{path: path, plain: plain, limit: limit, files: files}
	return l, l.open()
}

func (l *logger) open() (err error) {
	if l.file, err = os.OpenFile(l.path, os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o640); err != nil {
		return fmt.Errorf("cannot open the log: %w", err)
	}
	return l.measure()
}

// measure reads the state of the file, which a power cut may have torn or an administrator truncated.
func (l *logger) measure() error {
	info, err := l.file.Stat()
	if err != nil {
		return err
	}
	l.size = info.Size()
	last := []byte{'\n'}
	if l.size > 0 {
		_, err = l.file.ReadAt(last, l.size-1)
	}
	l.torn = last[0] != '\n'
	return err
}

// A stream gathers the lines of one output.
type stream struct {
	name string
	rest []byte
}

// write logs the whole lines of what came, and keeps the rest for later. It goes on after an
// error of the file, because a server may still take the lines.
func (l *logger) write(s *stream, b []byte, now time.Time) (failed error) {
	for len(b) > 0 {
		end := bytes.IndexByte(b, '\n') + 1
		room := maxLine - len(s.rest)
		switch {
		case end == 0 && len(b) < room:
			s.rest = append(s.rest, b...)
			return failed
		case end == 0 || end > room:
			end = room
		}
		line := b[:end]
		if len(s.rest) > 0 {
			line = append(s.rest, line...)
		}
		whole := wholeCharacters(line)
		entry := logdriver.Entry{Stream: s.name, Line: line[:whole], More: line[len(line)-1] != '\n', Time: now}
		failed = cmp.Or(failed, l.dispatch(entry))
		s.rest = append(s.rest[:0], line[whole:]...)
		b = b[end:]
	}
	return failed
}

// wholeCharacters returns the length of b without a UTF-8 sequence that is cut off at its end.
func wholeCharacters(b []byte) int {
	for at := len(b) - 1; at >= max(0, len(b)-utf8.UTFMax+1); at-- {
		if utf8.RuneStart(b[at]) && !utf8.FullRune(b[at:]) {
			return at
		}
	}
	return len(b)
}

// flush logs a last line that has no end.
func (l *logger) flush(s *stream, now time.Time) error {
	if len(s.rest) == 0 {
		return nil
	}
	return l.dispatch(logdriver.Entry{Stream: s.name, Line: s.rest, Time: now})
}

// store writes an entry to the file.
func (l *logger) store(e logdriver.Entry) error {
	stream, line, now := e.Stream, e.Line, e.Time
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.plain {
		l.record = appendPlain(l.record[:0], stream, line, now)
	} else {
		l.record = appendString(append(l.record[:0], `{"log":`...), line)
		l.record = append(append(l.record, `,"stream":"`...), stream...)
		l.record = append(l.record, '"')
		if len(l.attrs) > 0 {
			l.record = append(append(l.record, `,"attrs":`...), l.attrs...)
		}
		l.record = now.UTC().AppendFormat(append(l.record, `,"time":"`...), time.RFC3339Nano)
		l.record = append(l.record, "\"}\n"...)
	}
	if err := l.prepare(len(l.record)); err != nil {
		return err
	}
	if l.torn { // or this record would be lost with the one before
		l.record = slices.Insert(l.record, 0, '\n')
	}
	n, err := l.file.Write(l.record)
	l.size += int64(n)
	if n > 0 {
		l.torn = l.record[n-1] != '\n'
	}
	return err
}

// prepare leaves a file open that may grow by a record of that length.
func (l *logger) prepare(length int) error {
	if l.file == nil { // the last rotation failed
		if err := l.open(); err != nil {
			return err
		}
	}
	full := func() bool { return l.limit > 0 && l.size > 0 && l.size+int64(length) > l.limit }
	if !full() {
		return nil
	}
	if err := l.measure(); err != nil || !full() {
		return err
	}
	return l.rotate()
}

func appendPlain(to []byte, stream string, line []byte, now time.Time) []byte {
	const nineDigits = "2006-01-02T15:04:05.000000000Z07:00"
	to = append(append(now.UTC().AppendFormat(to, nineDigits), ' '), stream...)
	text, whole := bytes.CutSuffix(line, []byte("\n"))
	if whole {
		to = append(to, " F "...)
	} else {
		to = append(to, " P "...)
	}
	return append(append(to, text...), '\n')
}

// reopen goes on in a new file when somebody has put the log aside.
func (l *logger) reopen() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.file
	if err := l.open(); err != nil {
		l.file = old
		return err
	}
	return old.Close()
}

// rotate makes FILE.1 of FILE, FILE.2 of FILE.1 and so on.
func (l *logger) rotate() error {
	l.file.Close()
	l.file = nil
	for n := l.files - 1; n > 0; n-- {
		from := l.path
		if n > 1 {
			from = fmt.Sprintf("%s.%d", l.path, n-1)
		}
		if err := os.Rename(from, fmt.Sprintf("%s.%d", l.path, n)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if l.files <= 1 {
		if err := os.Remove(l.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return l.open()
}

// appendString appends b as a JSON string. What is no UTF-8 becomes U+FFFD.
func appendString(to, b []byte) []byte {
	const digits = "0123456789abcdef"
	to = append(to, '"')
	for len(b) > 0 {
		r, size := utf8.DecodeRune(b)
		switch {
		case r == utf8.RuneError && size == 1:
			to = append(to, `\ufffd`...)
		case r == '"' || r == '\\':
			to = append(to, '\\', byte(r))
		case r == '\n':
			to = append(to, '\\', 'n')
		case r < ' ':
			to = append(to, '\\', 'u', '0', '0', digits[r>>4], digits[r&15])
		default:
			to = append(to, b[:size]...)
		}
		b = b[size:]
	}
	return append(to, '"')
}
