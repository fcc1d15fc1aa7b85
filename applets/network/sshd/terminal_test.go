package sshd

import (
	"bufio"
	"errors"
	"io"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"
)

func TestTerminal(t *testing.T) {
	n := startNode(t)
	output, err := n.ssh([]string{"-tt"}, "tty; echo $SSH_TTY $TERM; exit 3").Output()
	lines := strings.Fields(string(output))
	if exitCode(err) != 3 || len(lines) != 3 || !strings.HasPrefix(lines[0], "/dev/pts/") || lines[1] != lines[0] || lines[2] != "vt100" {
		t.Errorf("%q, %v", output, err)
	}
	// All of a long output is there although the program has ended.
	output, err = n.ssh([]string{"-tt"}, "seq 100000").Output()
	if lines := strings.Split(string(output), "\r\n"); err != nil || len(lines) != 100001 || lines[99999] != "100000" {
		t.Errorf("%d lines, %v", len(lines), err)
	}
}

// A screen is a session on a terminal, seen line by line.
type screen struct {
	*ssh.Session
	keys  io.Writer
	lines *bufio.Scanner
	t     *testing.T
}

func (n *node) open(command string) *screen {
	session, err := n.dial().NewSession()
	n.try(err)
	n.try(session.RequestPty("vt100", 24, 80, ssh.TerminalModes{ssh.ECHO: 0, ssh.VINTR: 7}))
	keys, err := session.StdinPipe()
	n.try(err)
	output, err := session.StdoutPipe()
	n.try(err)
	if command == "" {
		err = session.Shell()
	} else {
		err = session.Start(command)
	}
	n.try(err)
	return &screen{session, keys, bufio.NewScanner(output), n.t}
}

// until reads on to the line that ends in text.
func (s *screen) until(text string) {
	s.t.Helper()
	for s.lines.Scan() {
		if strings.HasSuffix(s.lines.Text(), text) {
			return
		}
	}
	s.t.Fatalf("the session ended before it showed %q", text)
}

func TestWindowSize(t *testing.T) {
	n := startNode(t)
	s := n.open("trap 'kill -9 $!; stty size; exit 0' WINCH; sleep 600 & stty size; wait")
	s.until("24 80")
	n.try(s.WindowChange(50, 132))
	s.until("50 132")
	n.try(s.Wait())
}

func TestKeys(t *testing.T) {
	n := startNode(t)
	s := n.open("trap 'kill -9 $!; echo interrupted; exit 5' INT; sleep 600 & echo ready; wait")
	s.until("ready")
	io.WriteString(s.keys, "\a") // what the client's terminal interrupts with
	s.until("interrupted")
	var exit *ssh.ExitError
	if err := s.Wait(); !errors.As(err, &exit) || exit.ExitStatus() != 5 {
		t.Error(err)
	}
}

func TestSignal(t *testing.T) {
	n := startNode(t)
	s := n.open("trap 'kill -9 $!; echo hung up; exit 0' HUP; sleep 600 & echo ready; wait")
	s.until("ready")
	n.try(s.Signal(ssh.SIGHUP))
	s.until("hung up")
}

func TestShell(t *testing.T) {
	n := startNode(t)
	n.write("etc/motd", "welcome\n")
	s := n.open("")
	s.until("welcome")
	io.WriteString(s.keys, "echo $0 $((6*7))\nexit 4\n")
	s.until("-sh 42")
	var exit *ssh.ExitError
	if err := s.Wait(); !errors.As(err, &exit) || exit.ExitStatus() != 4 {
		t.Error(err)
	}
}

// Who loses the connection loses the terminal, and programs notice.
func TestHangUp(t *testing.T) {
	n := startNode(t)
	s := n.open("trap 'kill -9 $!; echo gone > hung; exit 0' HUP; sleep 600 & mkfifo hung; echo ready; wait")
	s.until("ready")
	s.Close()
	expect(t, "the trap", n.output("cat hung"), "gone")
}
