package terminaltest

import (
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"
)

// patience is for a machine that is busy with everything else; nothing waits this long
// when it works.
const patience = 20 * time.Second

// A Session is a program on a terminal of its own, with a person who looks and types.
type Session struct {
	t       *testing.T
	tty     *os.File
	cmd     *exec.Cmd
	mu      sync.Mutex
	changed *sync.Cond
	screen  *Screen
	seen    int // up to here Expect has looked
	ended   bool
}

// Start runs cmd on a terminal of this size; 0 and 0 is a serial line, which does not
// know, with an 80x24 terminal at its other end.
func Start(t *testing.T, cmd *exec.Cmd, columns, rows int) *Session {
	t.Helper()
	tty, err := pty.StartWithSize(cmd, &pty.Winsize{Cols: uint16(columns), Rows: uint16(rows)})
	if err != nil {
		t.Fatal(err)
	}
	if columns == 0 {
		columns, rows = 80, 24
	}
	s := &Session{t: t, tty: tty, cmd: cmd, screen: NewScreen(columns, rows)}
	s.changed = sync.NewCond(&s.mu)
	s.screen.answer = func(text string) { tty.WriteString(text) }
	done := make(chan struct{})
	go func() {
		defer close(done)
		buffer := make([]byte, 4096)
		for {
			n, err := tty.Read(buffer)
			s.mu.Lock()
			s.screen.Write(buffer[:n])
			s.ended = err != nil
			s.changed.Broadcast()
			s.mu.Unlock()
			if err != nil {
				return
			}
		}
	}()
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		tty.Close()
		<-done
		if len(s.screen.Unknown) > 0 {
			t.Errorf("sequences that not every terminal knows: %q", s.screen.Unknown)
		}
	})
	return s
}

// Type presses keys.
func (s *Session) Type(keys string) {
	s.t.Helper()
	if _, err := s.tty.WriteString(keys); err != nil {
		s.t.Fatalf("cannot type %q: %v", keys, err)
	}
}

// Expect waits until the program prints text after what earlier calls saw. Control
// sequences do not count.
func (s *Session) Expect(text string) {
	s.t.Helper()
	s.wait(text, func() bool {
		i := strings.Index(s.screen.text.String()[s.seen:], text)
		if i >= 0 {
			s.seen += i + len(text)
		}
		return i >= 0
	})
}

// Shows waits until text is on the screen, wherever.
func (s *Session) Shows(text string) {
	s.t.Helper()
	s.wait(text, func() bool { return strings.Contains(strings.ReplaceAll(s.screen.String(), "█", ""), text) })
}

func (s *Session) wait(what string, there func() bool) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	late := false
	timer := time.AfterFunc(patience, func() {
		s.mu.Lock()
		late = true
		s.changed.Broadcast()
		s.mu.Unlock()
	})
	defer timer.Stop()
	for !there() {
		if late || s.ended {
			s.t.Fatalf("%q did not come; the screen:\n%s\nprinted since: %q", what, s.screen, s.screen.text.String()[s.seen:])
		}
		s.changed.Wait()
	}
}

// Resize gives the terminal another size.
func (s *Session) Resize(columns, rows int) {
	s.t.Helper()
	s.mu.Lock()
	s.screen.columns, s.screen.rows, s.screen.cells = columns, rows, nil
	s.screen.clear(0, rows)
	s.screen.row, s.screen.column = 0, 0
	s.mu.Unlock()
	if err := pty.Setsize(s.tty, &pty.Winsize{Cols: uint16(columns), Rows: uint16(rows)}); err != nil {
		s.t.Fatal(err)
	}
}

// Ends waits for the program's end and returns its exit code.
func (s *Session) Ends() int {
	s.t.Helper()
	s.wait("the end", func() bool { return s.ended })
	s.cmd.Wait()
	return s.cmd.ProcessState.ExitCode()
}

// Hangup tells the program that its terminal is gone, and waits for its end.
func (s *Session) Hangup() {
	s.t.Helper()
	if err := s.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		s.t.Fatal(err)
	}
	s.Ends()
}
