//go:build !client

// Package terminal reads single keys from a terminal and draws on it, with what every
// terminal since the VT100 understands: a node has no terminfo database, and its console
// is often a serial line. The shell's line editor, the pager and vi share it. What a key
// does, and what is on the screen, is decided elsewhere.
package terminal

import (
	"bytes"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// A Terminal is open for as long as its program runs. Between Raw and Restore it hands
// over keys one by one and does not show them.
type Terminal struct {
	in, out int
	cooked  *unix.Termios
	resized [2]int // a pipe, so that one poll waits for keys and for a new size
	signals chan os.Signal
	ahead   []Key
	shown   []string
	size    [2]int      // of the screen when shown was drawn
	gone    atomic.Bool // a signal says that nobody is there any more
	closing sync.Mutex
	closed  bool
}

// Open returns the terminal that in and out are connected to.
func Open(in, out *os.File) (*Terminal, error) {
	t := &Terminal{in: int(in.Fd()), out: int(out.Fd()), signals: make(chan os.Signal, 1)}
	if _, err := unix.IoctlGetTermios(t.in, unix.TCGETS); err != nil {
		return nil, fmt.Errorf("cannot read keys: %s is not a terminal", in.Name())
	}
	if err := unix.Pipe2(t.resized[:], unix.O_CLOEXEC|unix.O_NONBLOCK); err != nil {
		return nil, fmt.Errorf("cannot watch the terminal's size: %w", err)
	}
	signal.Notify(t.signals, unix.SIGWINCH)
	go func() {
		for sig := range t.signals {
			if sig != unix.SIGWINCH {
				t.gone.Store(true)
			}
			t.Wake()
		}
	}()
	return t, nil
}

// EndOn makes signals arrive as the key Closed, so that a program can put its things in
// order before it ends.
func (t *Terminal) EndOn(list ...os.Signal) { signal.Notify(t.signals, list...) }

// Close restores the terminal and stops watching its size.
func (t *Terminal) Close() {
	t.Restore()
	signal.Stop(t.signals)
	close(t.signals)
	t.closing.Lock()
	defer t.closing.Unlock()
	t.closed = true
	unix.Close(t.resized[0])
	unix.Close(t.resized[1])
}

// Raw begins to read keys. Ctrl-C and its like are keys too.
func (t *Terminal) Raw() error {
	cooked, err := unix.IoctlGetTermios(t.in, unix.TCGETS)
	if err != nil {
		return fmt.Errorf("cannot set up the terminal: %w", err)
	}
	raw := *cooked
	raw.Iflag |= unix.ICRNL // so that a line typed ahead ends as the next program expects
	raw.Iflag &^= unix.INLCR | unix.IXON | unix.ISTRIP
	raw.Lflag &^= unix.ICANON | unix.ECHO | unix.ISIG | unix.IEXTEN
	raw.Cc[unix.VMIN], raw.Cc[unix.VTIME] = 1, 0
	if err := unix.IoctlSetTermios(t.in, unix.TCSETSW, &raw); err != nil {
		return fmt.Errorf("cannot set up the terminal: %w", err)
	}
	t.cooked = cooked
	return nil
}

// Restore gives the terminal back as Raw found it.
func (t *Terminal) Restore() {
	if t.cooked != nil {
		unix.IoctlSetTermios(t.in, unix.TCSETSW, t.cooked)
		t.cooked = nil
	}
}

// Size returns the columns and rows, 80 and 24 where the terminal does not know: a serial
// line reports 0 and 0.
func (t *Terminal) Size() (columns, rows int) {
	size, err := unix.IoctlGetWinsize(t.out, unix.TIOCGWINSZ)
	if err != nil || size.Col == 0 || size.Row == 0 {
		return 80, 24
	}
	return int(size.Col), int(size.Row)
}

// KnowsSize reports whether anybody told the kernel how large the terminal is.
func (t *Terminal) KnowsSize() bool {
	size, err := unix.IoctlGetWinsize(t.out, unix.TIOCGWINSZ)
	return err == nil && size.Col != 0 && size.Row != 0
}

// Measure asks the terminal itself how large it is, by sending the cursor to a corner
// that no screen has, and tells the kernel. It needs Raw. A terminal that does not answer
// within the given milliseconds keeps its size; keys typed meanwhile are not lost.
func (t *Terminal) Measure(milliseconds int) bool {
	t.Write("\x1b7\x1b[999;999H\x1b[6n\x1b8")
	var typed []Key
	defer func() { t.ahead = append(typed, t.ahead...) }()
	for {
		key := t.read(milliseconds)
		if key.Name == None {
			return false
		}
		if key.Name != Report {
			typed = append(typed, key)
			continue
		}
		size := &unix.Winsize{Row: uint16(key.Row), Col: uint16(key.Column)}
		return unix.IoctlSetWinsize(t.out, unix.TIOCSWINSZ, size) == nil
	}
}

// Wake makes a Key that is waited for be Resized, so that its owner looks at the screen
// again. Any goroutine may call it.
func (t *Terminal) Wake() {
	t.closing.Lock()
	defer t.closing.Unlock()
	if !t.closed {
		unix.Write(t.resized[1], []byte{0})
	}
}

// Write sends text and control sequences.
func (t *Terminal) Write(text string) {
	for len(text) > 0 {
		n, err := unix.Write(t.out, []byte(text))
		if err != nil && err != unix.EINTR && err != unix.EAGAIN {
			return
		}
		text = text[max(n, 0):]
	}
}

// Full begins to draw on the whole screen, and Leave ends it: what was there before
// comes back where the terminal can do that.
func (t *Terminal) Full() {
	t.Write("\x1b[?1049h\x1b[H\x1b[J")
	t.shown = nil
}

// Leave ends what Full began. The cursor is on an empty line afterwards.
func (t *Terminal) Leave() {
	_, rows := t.Size()
	t.Write(fmt.Sprintf("\x1b[m\x1b[%d;1H\x1b[K\x1b[?1049l", rows))
	t.shown = nil
}

// Redraw forgets what is on the screen, so that Show draws all of it.
func (t *Terminal) Redraw() { t.shown = nil }

// Show makes the screen's rows equal lines, sends only those that changed, and puts the
// cursor at a place counted from 0. Lines must fit the screen.
func (t *Terminal) Show(lines []string, row, column int) {
	var out bytes.Buffer
	columns, rows := t.Size()
	if size := [2]int{columns, rows}; size != t.size {
		t.size, t.shown = size, nil
	}
	out.WriteString("\x1b[?25l")
	if t.shown == nil {
		out.WriteString("\x1b[H\x1b[J")
	}
	for i, line := range lines {
		if i < len(t.shown) && t.shown[i] == line || t.shown == nil && line == "" {
			continue
		}
		fmt.Fprintf(&out, "\x1b[%d;1H%s\x1b[K", i+1, line)
	}
	if len(lines) < len(t.shown) {
		fmt.Fprintf(&out, "\x1b[%d;1H\x1b[J", len(lines)+1)
	}
	fmt.Fprintf(&out, "\x1b[%d;%dH\x1b[?25h", row+1, column+1)
	t.Write(out.String())
	t.shown = append([]string{}, lines...)
}

// Dumb reports whether a terminal type cannot move its cursor.
func Dumb(term string) bool { return term == "" || term == "dumb" || strings.HasPrefix(term, "dumb-") }
