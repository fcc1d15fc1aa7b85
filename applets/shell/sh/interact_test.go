package sh

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/terminal/terminaltest"
)

// The test binary is the shell when it is called sh.
func TestMain(m *testing.M) {
	if name, args := cli.Called(os.Args); name == "sh" {
		os.Exit(cli.Applet{Name: "sh", Main: Main}.Run(name, args))
	}
	os.Exit(m.Run())
}

func session(t *testing.T, home string, columns, rows int, env ...string) *terminaltest.Session {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self)
	cmd.Args = []string{"sh"}
	cmd.Dir = home
	cmd.Env = append([]string{"HOME=" + home, "USER=core", "TERM=vt220", `PS1=[\w]\$ `, "PATH=/usr/bin:/bin"}, env...)
	s := terminaltest.Start(t, cmd, columns, rows)
	s.Expect("[~]")
	return s
}

func TestConversation(t *testing.T) {
	home := t.TempDir()
	s := session(t, home, 60, 20)
	s.Type("echo 1$((1+1))3\r")
	s.Expect("\n123\r\n")
	s.Type("\x1b[A\x1b[D\x1b[D\x1b[D5\r") // once more, with another sum
	s.Expect("\n1163\r\n")
	s.Type("for i in a b\rdo echo \"$i\rx\"\rdone\r")
	s.Expect("\na\r\nx\r\nb\r\nx\r\n")
	s.Type("cat <<E\rhere $i\rE\r")
	s.Expect("\nhere b\r\n")
	s.Type("echo 'dropped\r")
	s.Expect("dropped\r\n\r> ") // earlier, ^C would be the kernel's and drop what is typed ahead
	s.Type("\x03")
	s.Expect("[~]")
	s.Type("echo $?\r")
	s.Expect("\n130\r\n")
	s.Type("gerp x\r")
	s.Expect("cannot find gerp; did you mean grep?")
	s.Type("echo )\r")
	s.Expect("syntax error")
	s.Type("mkdir 'a folder'\r")
	s.Expect("[~]")
	s.Type("cd a\t\r")
	s.Expect("[~/a folder]")
	s.Type("exit 4\r")
	if code := s.Ends(); code != 4 {
		t.Errorf("exit code %d, want 4", code)
	}
	if info, err := os.Stat(filepath.Join(home, ".sh_history")); err != nil || info.Mode() != 0o600 {
		t.Errorf("history: %v, %v", info, err)
	}
	s = session(t, home, 60, 20)
	s.Type("\x12+1)\r")
	s.Expect("\n123\r\n")
	s.Expect("[~]")
	s.Type("\x04")
	if code := s.Ends(); code != 0 {
		t.Errorf("exit code %d, want 0", code)
	}
}

func TestJobs(t *testing.T) {
	s := session(t, t.TempDir(), 80, 24)
	s.Type("echo go; cat; echo never\r")
	s.Expect("\ngo\r\n")
	s.Type("one\r")
	s.Expect("one\r\none\r\n")
	s.Type("\x1a")
	s.Expect("[1] Stopped  cat")
	s.Type("jobs\r")
	s.Expect("\n[1] Stopped   cat\r\n")
	s.Type("fg\r")
	s.Expect("\ncat\r\n")
	s.Type("two\r")
	s.Expect("two\r\ntwo\r\n")
	s.Type("\x03")
	s.Expect("[~]")
	s.Type("echo $?\r")
	s.Expect("\n130\r\n")

	s.Type("echo go; cat | cat\r")
	s.Expect("\ngo\r\n")
	s.Type("three\r")
	s.Expect("three\r\nthree\r\n")
	s.Type("\x1a")
	s.Expect("Stopped")
	s.Type("kill %1; wait %1; echo $?\r")
	s.Expect("\n143\r\n")

	s.Type("echo begun; while :; do :; done\r") // no program, only the shell itself
	s.Expect("\nbegun\r\n")
	s.Type("\x03")
	s.Expect("[~]")
	s.Type("(sleep 600; echo never) & echo $!; kill $!; wait; echo gone\r")
	s.Expect("\ngone\r\n")
	s.Type("exit\r")
	s.Ends()
}

// A serial line knows no size. The shell asks the terminal, and programs have the answer.
func TestSerialLine(t *testing.T) {
	s := session(t, t.TempDir(), 0, 0)
	s.Type("stty size\r")
	s.Expect("\n24 80\r\n")
	s.Expect("[~]")
	s.Type("\x04")
	s.Ends()
}

func TestDumbTerminal(t *testing.T) {
	s := session(t, t.TempDir(), 80, 24, "TERM=dumb")
	s.Type("if true\nthen echo plain\nfi\n")
	s.Expect("> plain\r\n")
	s.Type("echo go; sleep 600\n")
	s.Expect("go\r\n")
	s.Type("\x03")
	s.Expect("[~]")
	s.Type("echo $?\n")
	s.Expect("\n130\r\n")
	s.Expect("[~]")
	s.Type("\x04")
	s.Ends()
}
