//go:build client

package screen

import (
	"io"
	"os"
	"time"

	"golang.org/x/term"
)

// A Session is the time in which a program has the terminal for itself. This one works on every
// system, but a process can have only one, because its read of the next key cannot be cancelled.
type Session struct {
	in, out *os.File
	before  *term.State
	keys    chan byte
}

// Begin takes over the terminal that in and out are.
func Begin(in, out *os.File) (*Session, error) {
	before, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return nil, err
	}
	s := &Session{in: in, out: out, before: before, keys: make(chan byte)}
	go s.readKeys()
	enableSequences(out)
	_, err = out.WriteString(enter)
	return s, err
}

func (s *Session) readKeys() {
	defer close(s.keys)
	for key := make([]byte, 1); ; s.keys <- key[0] {
		if _, err := io.ReadFull(s.in, key); err != nil {
			return
		}
	}
}

// End gives the terminal back.
func (s *Session) End() {
	_, _ = s.out.WriteString(leave)
	_ = term.Restore(int(s.in.Fd()), s.before)
}

// Draw fills the screen with text.
func (s *Session) Draw(text string) error {
	width, height, err := term.GetSize(int(s.out.Fd()))
	if err != nil || width == 0 || height == 0 {
		width, height = 80, 24
	}
	return Draw(s.out, text, width, height)
}

// Key returns the next key that is pressed, or None after some time.
func (s *Session) Key(wait time.Duration) (byte, error) {
	select {
	case key, isOpen := <-s.keys:
		if !isOpen {
			return Interrupt, nil
		}
		return key, nil
	case <-time.After(wait):
		return None, nil
	}
}
