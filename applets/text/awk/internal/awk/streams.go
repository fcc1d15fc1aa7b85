package awk

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// A stream is a file or command that is open for reading or for writing.
type stream struct {
	scanner *bufio.Scanner
	writer  *bufio.Writer
	close   func() error
}

// A flushingReader shows the output so far before it waits for input.
type flushingReader struct {
	io.Reader
	out        *bufio.Writer
	unfinished int // bytes of a record whose end has not come
}

const bufferSize = 64 << 10

// Read goes on while a long record streams in, up to as much again. The search for its end begins anew after each
// Read, and a pipe gives only 64 KiB at a time.
func (r *flushingReader) Read(p []byte) (int, error) {
	check(r.out.Flush())
	n, err := r.Reader.Read(p)
	for err == nil && r.unfinished > bufferSize && n < min(len(p), r.unfinished) && hasMore(r.Reader) {
		var more int
		more, err = r.Reader.Read(p[n:])
		n += more
	}
	return n, err
}

// hasMore waits only briefly, so that a record which is complete is not held back.
func hasMore(r io.Reader) bool {
	const milliseconds = 20
	file, isFile := r.(*os.File)
	if !isFile {
		return false
	}
	ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(file.Fd()), Events: unix.POLLIN}}, milliseconds)
	return ready > 0
}

func (m *Machine) reader(r io.Reader, close func() error) *stream {
	in := &flushingReader{Reader: r, out: m.Out}
	scanner := bufio.NewScanner(in)
	scanner.Buffer(make([]byte, bufferSize), maxRecord)
	scanner.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		size, record, err := m.scanRecord(data, atEOF)
		in.unfinished = len(data) - size
		return size, record, err
	})
	return &stream{scanner: scanner, close: close}
}

func (m *Machine) openInput(op, name string) (*stream, error) {
	if op == "|" {
		cmd := m.command(name)
		cmd.Stdout = nil
		pipe, err := cmd.StdoutPipe()
		if err != nil {
			return nil, err
		}
		return m.reader(pipe, func() error { return errors.Join(pipe.Close(), cmd.Wait()) }), cmd.Start()
	}
	if name == "-" || name == "/dev/stdin" {
		return m.stdin, nil
	}
	f, err := os.Open(name)
	return m.reader(f, f.Close), err
}

// nextRecord reads from the files that ARGV names.
func (m *Machine) nextRecord() (string, bool) {
	for m.current != nil || m.nextFile() {
		if m.current.scanner.Scan() {
			m.nr.value, m.fnr.value = number(m.nr.number()+1), number(m.fnr.number()+1)
			return m.current.scanner.Text(), true
		}
		check(m.current.scanner.Err())
		m.endFile()
	}
	return "", false
}

func (m *Machine) nextFile() bool {
	name := ""
	for name == "" && m.operand+1 < m.global("ARGC").integer() {
		m.operand++
		if v := m.global("ARGV").array.find(strconv.Itoa(m.operand)); v != nil && !m.assign(m.string(*v)) {
			name = m.string(*v)
		}
	}
	if name == "" && m.hadInput {
		return false
	}
	name = cmp.Or(name, "-")
	s, err := m.openInput("<", name)
	if err != nil {
		panic(failf("cannot %w", err))
	}
	m.current, m.hadInput, m.fnr.value, m.global("FILENAME").value = s, true, number(0), input(name)
	return true
}

func (m *Machine) endFile() {
	if m.current != nil {
		check(m.current.close())
		m.current = nil
	}
}

func (m *Machine) getline(n *node) int {
	if n.args[0] == nil {
		line, ok := m.nextRecord()
		if !ok {
			return 0
		}
		m.store(m.place(n.args[1]), input(line))
		return 1
	}
	name := m.text(n.args[0])
	if m.inputs[name] == nil {
		s, err := m.openInput(n.text, name)
		if err != nil {
			return -1
		}
		m.inputs[name] = s
	}
	switch scanner := m.inputs[name].scanner; {
	case scanner.Scan():
		m.store(m.place(n.args[1]), input(scanner.Text()))
		return 1
	case scanner.Err() != nil:
		return -1
	}
	return 0
}

func (m *Machine) output(op, name string) *bufio.Writer {
	if s := m.outputs[name]; s != nil {
		return s.writer
	}
	s := &stream{close: func() error { return nil }}
	switch {
	case op == "|":
		cmd := m.command(name)
		cmd.Stdin = nil
		pipe, err := cmd.StdinPipe()
		check(err)
		check(cmd.Start())
		s.writer, s.close = bufio.NewWriter(pipe), func() error { return errors.Join(pipe.Close(), cmd.Wait()) }
	case name == "/dev/stdout":
		s.writer = m.Out
	case name == "/dev/stderr":
		s.writer = bufio.NewWriter(m.Err)
	default:
		mode := os.O_TRUNC
		if op == ">>" {
			mode = os.O_APPEND
		}
		f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|mode, 0o666)
		if err != nil {
			panic(failf("cannot %w", err))
		}
		s.writer, s.close = bufio.NewWriter(f), f.Close
	}
	m.outputs[name] = s
	return s.writer
}

func (s *stream) flush() {
	if err := s.writer.Flush(); !errors.Is(err, syscall.EPIPE) {
		check(err)
	}
}

func (m *Machine) flush() {
	check(m.Out.Flush())
	for _, s := range m.outputs {
		s.flush()
	}
}

func (m *Machine) command(line string) *exec.Cmd {
	m.flush()
	return m.Command(line)
}

// status is what close and system return: the exit code, or 256 and the signal.
func status(err error) int {
	exit, isExit := errors.AsType[*exec.ExitError](err)
	if !isExit {
		check(err)
		return 0
	}
	if wait := exit.Sys().(syscall.WaitStatus); wait.Signaled() {
		return 256 + int(wait.Signal())
	}
	return exit.ExitCode()
}

func (m *Machine) close(name string) int {
	result := -1
	if s := m.outputs[name]; s != nil {
		delete(m.outputs, name)
		check(m.Out.Flush())
		s.flush()
		result = status(s.close())
	}
	if s := m.inputs[name]; s != nil {
		delete(m.inputs, name)
		result = status(s.close())
	}
	return result
}

// closeAll waits for the commands that are written to, but not for those that are read.
func (m *Machine) closeAll() {
	for _, name := range slices.Sorted(maps.Keys(m.outputs)) {
		m.close(name)
	}
	check(m.Out.Flush())
}
