package tty

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/creack/pty"
	"golang.org/x/sys/unix"
)

func open(t *testing.T) (keyboard, line *os.File) {
	keyboard, line, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { keyboard.Close(); line.Close() })
	return keyboard, line
}

// readUntil returns what a terminal shows, up to and with end.
func readUntil(t *testing.T, f *os.File, end string) string {
	var seen strings.Builder
	for b := make([]byte, 1); !strings.HasSuffix(seen.String(), end); {
		if _, err := f.Read(b); err != nil {
			t.Fatalf("the terminal showed %q: %v", seen.String(), err)
		}
		seen.Write(b)
	}
	return seen.String()
}

func TestSecret(t *testing.T) {
	for _, test := range []struct {
		keys, want string
		err        error
	}{
		{"secret\r", "secret", nil},
		{"secretX\x7f\n", "secret", nil},
		{"wrong\x15secret\n", "secret", nil},
		{"\x7f\n", "", nil},
		{"secret\x04", "secret", nil},
		{"\x04", "", io.EOF},
		{"sec\x03", "", ErrInterrupted},
	} {
		keyboard, line := open(t)
		before, err := unix.IoctlGetTermios(int(line.Fd()), unix.TCGETS)
		if err != nil {
			t.Fatal(err)
		}
		done := make(chan struct{})
		go func() {
			defer close(done)
			answer, err := Secret(line, "Password: ")
			if answer != test.want || !errors.Is(err, test.err) {
				t.Errorf("%q gave %q, %v", test.keys, answer, err)
			}
		}()
		readUntil(t, keyboard, "Password: ") // the echo is off before the question is shown
		if _, err := keyboard.WriteString(test.keys); err != nil {
			t.Fatal(err)
		}
		if shown := readUntil(t, keyboard, "\n"); shown != "\r\n" {
			t.Errorf("%q: the terminal showed %q", test.keys, shown)
		}
		<-done
		if after, err := unix.IoctlGetTermios(int(line.Fd()), unix.TCGETS); err != nil || *after != *before {
			t.Errorf("%q left the terminal changed (%v)", test.keys, err)
		}
	}
}

func TestReset(t *testing.T) {
	_, line := open(t)
	fd := int(line.Fd())
	if err := unix.IoctlSetTermios(fd, unix.TCSETS, &unix.Termios{}); err != nil {
		t.Fatal(err)
	}
	if err := (Line{Baud: 115200, Local: true}).Reset(fd); err != nil {
		t.Fatal(err)
	}
	set, err := unix.IoctlGetTermios(fd, unix.TCGETS2)
	if err != nil {
		t.Fatal(err)
	}
	if set.Lflag&unix.ICANON == 0 || set.Lflag&unix.ECHO == 0 || set.Iflag&unix.ICRNL == 0 || set.Cc[unix.VINTR] != 3 || set.Ospeed != 115200 {
		t.Errorf("the terminal is not sane: %+v", set)
	}
	if size, err := unix.IoctlGetWinsize(fd, unix.TIOCGWINSZ); err != nil || size.Row != 24 || size.Col != 80 {
		t.Errorf("size %+v, %v", size, err)
	}
}

func TestReadLine(t *testing.T) {
	r := strings.NewReader("one\n\nlast")
	for _, want := range []string{"one", "", "last"} {
		if line, err := ReadLine(r); line != want || err != nil {
			t.Errorf("ReadLine = %q, %v, want %q", line, err, want)
		}
	}
	if _, err := ReadLine(r); err != io.EOF {
		t.Errorf("at the end: %v", err)
	}
}
