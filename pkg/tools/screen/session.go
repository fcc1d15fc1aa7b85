//go:build !client

package screen

import (
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// A Session is the time in which a program has the terminal for itself. What stood there
// before is back when it ends.
type Session struct {
	in, out *os.File
	before  *unix.Termios
}

// Size returns the width and height of the terminal f, or zeros when f is none or does
// not know.
func Size(f *os.File) (width, height int) {
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0, 0
	}
	return int(size.Col), int(size.Row)
}

// Begin takes over the terminal that in and out are.
func Begin(in, out *os.File) (*Session, error) {
	before, err := unix.IoctlGetTermios(int(in.Fd()), unix.TCGETS)
	if err != nil {
		return nil, err
	}
	now := *before
	now.Lflag &^= unix.ICANON | unix.ECHO | unix.ISIG
	now.Iflag &^= unix.ICRNL
	now.Cc[unix.VMIN], now.Cc[unix.VTIME] = 1, 0
	if err := unix.IoctlSetTermios(int(in.Fd()), unix.TCSETS, &now); err != nil {
		return nil, err
	}
	_, err = out.WriteString(enter)
	return &Session{in, out, before}, err
}

// End gives the terminal back.
func (s *Session) End() {
	s.out.WriteString(leave)
	unix.IoctlSetTermios(int(s.in.Fd()), unix.TCSETS, s.before)
}

// Draw fills the screen with text.
func (s *Session) Draw(text string) error {
	width, height := Size(s.out)
	if width == 0 || height == 0 {
		width, height = 80, 24
	}
	return Draw(s.out, text, width, height)
}

// Key returns the next key that is pressed, or None after some time. A negative time is
// for ever.
func (s *Session) Key(wait time.Duration) (byte, error) {
	end := time.Now().Add(wait)
	for {
		milliseconds := -1
		if wait >= 0 {
			milliseconds = int(max(0, (time.Until(end) + time.Millisecond - 1).Milliseconds()))
		}
		ready, err := unix.Poll([]unix.PollFd{{Fd: int32(s.in.Fd()), Events: unix.POLLIN}}, milliseconds)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return None, err
		case ready == 0:
			return None, nil
		}
		key := make([]byte, 1)
		n, err := s.in.Read(key)
		if n == 0 || err != nil {
			return Interrupt, nil
		}
		return key[0], nil
	}
}

// Ask lets the person type a line below a text. It is "" when they change their mind.
func (s *Session) Ask(above, question string) (string, error) {
	answer := ""
	for {
		if err := s.Draw(above + "\n" + Reverse + question + Plain + " " + answer + "_"); err != nil {
			return "", err
		}
		key, err := s.Key(-1)
		switch {
		case err != nil:
			return "", err
		case key == Interrupt || key == Escape:
			return "", nil
		case key == Enter || key == '\n':
			return answer, nil
		case key == Backspace || key == '\b':
			answer = answer[:max(0, len(answer)-1)]
		case key >= ' ':
			answer += string(rune(key))
		}
	}
}
