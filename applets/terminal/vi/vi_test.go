package vi

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/terminal/terminaltest"
)

// The test binary is the applet when it is called vi.
func TestMain(m *testing.M) {
	if name, args := cli.Called(os.Args); name == "vi" {
		os.Exit(cli.Applet{Name: "vi", Main: Main}.Run(name, args))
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
	cmd.Args[0] = "vi"
	cmd.Env = []string{"TERM=vt220", "PATH=/usr/bin:/bin"}
	return terminaltest.Start(t, cmd, columns, rows)
}

func TestEdit(t *testing.T) {
	dir := t.TempDir()
	path, link := filepath.Join(dir, "text"), filepath.Join(dir, "link")
	if err := os.WriteFile(path, []byte("one\ntwo\n"), 0o640); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("text", link); err != nil {
		t.Fatal(err)
	}
	s := start(t, 60, 10, link)
	s.Shows("one\ntwo\n~\n")
	s.Type("cwéins\x1bjA more\x1b")
	s.Shows("éins\ntwo more\n")
	s.Type(":q\r")
	s.Shows("unsaved changes")
	s.Resize(40, 6)
	s.Shows("éins\ntwo more\n~\n")
	s.Type(":wq\r")
	if code := s.Ends(); code != 0 {
		t.Errorf("exit code %d", code)
	}
	if text, err := os.ReadFile(path); err != nil || string(text) != "éins\ntwo more\n" {
		t.Errorf("wrote %q, %v", text, err)
	}
	if info, err := os.Lstat(path); err != nil || info.Mode() != 0o640 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	if info, err := os.Lstat(link); err != nil || info.Mode().Type() != os.ModeSymlink {
		t.Errorf("the link is %v, %v", info.Mode(), err)
	}
}

func TestWrite(t *testing.T) {
	dir := t.TempDir()
	path, other := filepath.Join(dir, "text"), filepath.Join(dir, "other")
	if err := write(path, "new", false); err != nil {
		t.Fatal(err)
	}
	if err := write(path, "newer", false); err == nil {
		t.Error("a file that was not read was overwritten")
	}
	if err := os.Link(path, other); err != nil {
		t.Fatal(err)
	}
	if err := write(path, "newest", true); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(other); err != nil || string(text) != "newest" {
		t.Errorf("the other name has %q, %v", text, err)
	}
}

// What nobody could save is beside the file when the terminal goes.
func TestHangup(t *testing.T) {
	path := filepath.Join(t.TempDir(), "text")
	s := start(t, 60, 10, path)
	s.Shows("a new file")
	s.Type("iprecious\x1b")
	s.Shows("precious\n")
	s.Hangup()
	if text, err := os.ReadFile(path + ".rescued"); err != nil || string(text) != "precious\n" {
		t.Errorf("rescued %q, %v", text, err)
	}
}
