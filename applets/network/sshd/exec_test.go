package sshd

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"

	"golang.org/x/crypto/ssh"
)

func TestExec(t *testing.T) {
	n := startNode(t)
	expect(t, "identity", n.output("echo $(id -u) $(id -g) $USER $HOME $(pwd) $TERM"), fmt.Sprintf("%d %d tester %s %s", n.uid, n.gid, n.home, n.home))
	if os.Getuid() == 0 {
		expect(t, "groups", n.output("id -G"), fmt.Sprintf("%d 64125", n.gid))
	}
	if got := n.output("echo $SSH_CONNECTION"); !regexp.MustCompile(`^127\.0\.0\.1 \d+ 127\.0\.0\.1 ` + n.port + `\n$`).MatchString(got) {
		t.Errorf("SSH_CONNECTION is %q", got)
	}
}

func TestExitCode(t *testing.T) {
	n := startNode(t)
	for command, want := range map[string]int{"true": 0, "exit 7": 7, "kill -TERM $$": 255, "no-such-program": 127} {
		if got := exitCode(n.ssh(nil, command).Run()); got != want {
			t.Errorf("%s: exit code %d, want %d", command, got, want)
		}
	}
	session, err := n.dial().NewSession()
	n.try(err)
	var exit *ssh.ExitError
	if err := session.Run("kill -TERM $$"); !errors.As(err, &exit) || exit.Signal() != "TERM" {
		t.Errorf("a program that ended by a signal: %v", err)
	}
}

// Every byte arrives, both ways at once, and the end of the input as well.
func TestStreams(t *testing.T) {
	n := startNode(t)
	data := make([]byte, 5<<20+17)
	rand.Read(data)
	cmd := n.ssh(nil, "cat; echo done >&2")
	var out, complaints bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(data), &out, &complaints
	n.try(cmd.Run())
	if !bytes.Equal(out.Bytes(), data) {
		t.Errorf("%d bytes came back changed, as %d", len(data), out.Len())
	}
	expect(t, "standard error", complaints.String(), "done")

	cmd = n.ssh(nil, "cat > file")
	cmd.Stdin = bytes.NewReader(data)
	n.try(cmd.Run())
	written, err := os.ReadFile(n.home + "/file")
	n.try(err)
	if !bytes.Equal(written, data) {
		t.Errorf("%d bytes were written changed, as %d", len(data), len(written))
	}

	// A program that does not read what it is sent does not keep the client.
	cmd = n.ssh(nil, "exec true")
	cmd.Stdin = bytes.NewReader(data)
	n.try(cmd.Run())
}

func TestBackground(t *testing.T) {
	n := startNode(t)
	// The client comes back although the program it started goes on.
	pid := strings.TrimSpace(n.output("sleep 600 >/dev/null 2>&1 </dev/null & echo $!"))
	expect(t, "the program left behind", n.output("kill "+pid+" && echo ran"), "ran")
}

func TestEnvironment(t *testing.T) {
	n := startNode(t)
	output, err := n.ssh([]string{"-o", "SendEnv=LC_* SECRET"}, "echo $LC_TEST $SECRET").Output()
	n.try(err)
	expect(t, "variables", string(output), "yes")
}

func TestManySessions(t *testing.T) {
	n := startNode(t)
	var all sync.WaitGroup
	for i := range 50 {
		all.Go(func() {
			output, err := n.ssh(nil, fmt.Sprintf("echo %d", i)).CombinedOutput()
			if err != nil || strings.TrimSpace(string(output)) != fmt.Sprint(i) {
				t.Errorf("session %d: %q, %v", i, output, err)
			}
		})
	}
	all.Wait()
	// And as many over one connection.
	client := n.dial()
	for i := range 50 {
		all.Go(func() {
			session, err := client.NewSession()
			if err != nil {
				t.Error(err)
				return
			}
			output, err := session.Output(fmt.Sprintf("echo %d", i))
			if err != nil || strings.TrimSpace(string(output)) != fmt.Sprint(i) {
				t.Errorf("session %d of one connection: %q, %v", i, output, err)
			}
		})
	}
	all.Wait()
}

// What runs keeps running when the daemon ends.
func TestDaemonEnds(t *testing.T) {
	n := startNode(t)
	session, err := n.dial().NewSession()
	n.try(err)
	input, err := session.StdinPipe()
	n.try(err)
	var output bytes.Buffer
	session.Stdout = &output
	n.try(session.Start("read line; echo got $line"))
	n.try(n.daemon.Process.Kill())
	n.daemon.Process.Wait()
	fmt.Fprintln(input, "it")
	n.try(session.Wait())
	expect(t, "after the daemon", output.String(), "got it")
}
