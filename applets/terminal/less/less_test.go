package less

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/terminal/terminaltest"
)

// The test binary is the applet when it is called less.
func TestMain(m *testing.M) {
	if name, args := cli.Called(os.Args); name == "less" {
		os.Exit(cli.Applet{Name: "less", Main: Main}.Run(name, args))
	}
	os.Exit(m.Run())
}

func start(t *testing.T, columns, rows int, args ...string) *terminaltest.Session {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self, args...)
	cmd.Args[0] = "less"
	cmd.Env = []string{"TERM=vt220", "PATH=/usr/bin:/bin"}
	return terminaltest.Start(t, cmd, columns, rows)
}

func write(t *testing.T, lines int) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "text")
	var text strings.Builder
	for i := range lines {
		fmt.Fprintf(&text, "line %d\n", i+1)
	}
	if err := os.WriteFile(path, []byte(text.String()), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestFile(t *testing.T) {
	path := write(t, 100)
	s := start(t, 40, 10, path)
	s.Shows("line 9\n")
	s.Type(" ")
	s.Shows("line 10\n")
	s.Type("G")
	s.Shows("line 100\n")
	s.Type("F")
	s.Shows("waiting for data")
	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString("added\n"); err != nil {
		t.Fatal(err)
	}
	s.Shows("line 100\nadded\n")
	s.Type("\x03/line 5\r")
	s.Type("?line 5\r")
	s.Shows("line 59\n")
	s.Resize(40, 5)
	s.Shows("line 62\n")
	s.Type("q")
	if code := s.Ends(); code != 0 {
		t.Errorf("exit code %d", code)
	}
}

// The beginning of a pipe is there before its end.
func TestPipe(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	less := filepath.Join(t.TempDir(), "less")
	if err := os.Symlink(self, less); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("/bin/sh", "-c", `(echo first; exec sleep 600) | "$0"`, less)
	cmd.Env = []string{"TERM=vt220", "PATH=/usr/bin:/bin"}
	s := terminaltest.Start(t, cmd, 40, 10)
	s.Shows("first\n")
	s.Type("h")
	s.Shows("help: q returns")
	s.Type("qq")
}

func TestShortText(t *testing.T) {
	s := start(t, 40, 10, "-F", write(t, 3))
	s.Expect("line 1\r\nline 2\r\nline 3\r\n")
	if code := s.Ends(); code != 0 {
		t.Errorf("exit code %d", code)
	}
}
