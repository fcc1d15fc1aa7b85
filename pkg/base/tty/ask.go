package tty

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// ErrInterrupted is the error of Secret after Ctrl-C.
var ErrInterrupted = errors.New("interrupted")

// maxLine bounds what anybody at a console can make us remember.
const maxLine = 4096

// ReadLine reads a line and not a byte more, so that what was typed ahead is there for the
// next question or program.
func ReadLine(r io.Reader) (string, error) {
	var line []byte
	for b := make([]byte, 1); ; {
		switch n, err := r.Read(b); {
		case n == 1 && b[0] == '\n':
			return string(line), nil
		case n == 1 && len(line) < maxLine:
			line = append(line, b[0])
		case err == io.EOF && len(line) > 0:
			return string(line), nil
		case err != nil:
			return "", err
		}
	}
}

// Secret prints a question on a terminal and reads the answer without showing it. Where f
// is no terminal, it reads a line.
func Secret(f *os.File, question string) (string, error) {
	fd := int(f.Fd())
	before, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	if err != nil {
		return ReadLine(f)
	}
	// Keys arrive one by one and send no signals, so that no way out leaves the echo off.
	quiet := *before
	quiet.Lflag &^= unix.ECHO | unix.ICANON | unix.ISIG | unix.IEXTEN
	quiet.Iflag |= unix.ICRNL
	quiet.Cc[unix.VMIN], quiet.Cc[unix.VTIME] = 1, 0
	if err := unix.IoctlSetTermios(fd, unix.TCSETSW, &quiet); err != nil {
		return "", err
	}
	defer unix.IoctlSetTermios(fd, unix.TCSETSW, before)
	io.WriteString(f, question)
	defer io.WriteString(f, "\n")

	var answer []byte
	for key := make([]byte, 1); ; {
		if _, err := f.Read(key); err != nil {
			return "", err
		}
		switch {
		case key[0] == '\n':
			return string(answer), nil
		case key[0] == before.Cc[unix.VINTR] || key[0] == before.Cc[unix.VQUIT]:
			return "", ErrInterrupted
		case key[0] == before.Cc[unix.VEOF]:
			if len(answer) == 0 {
				return "", io.EOF
			}
			return string(answer), nil
		case key[0] == before.Cc[unix.VERASE] || key[0] == '\b' || key[0] == 0x7f:
			answer = answer[:max(0, len(answer)-1)]
		case key[0] == before.Cc[unix.VKILL]:
			answer = nil
		case len(answer) < maxLine:
			answer = append(answer, key[0])
		}
	}
}
