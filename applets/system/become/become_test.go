package become

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/tty"
)

func TestMain(m *testing.M) {
	for _, applet := range []cli.Applet{{Name: "become", Main: Main}, {Name: "sudo", Main: Sudo}, {Name: "visudo", Main: Visudo}} {
		if os.Args[0] == applet.Name {
			os.Exit(applet.Run(applet.Name, os.Args[1:]))
		}
	}
	os.Exit(m.Run())
}

// A host does what systemd does for become.socket, with users of its own: boss, who is in
// wheel and runs the tests where they do not run as root, guest, who is not, and root.
type host struct {
	t      *testing.T
	dir    string
	socket string
	boss   uint32
	log    bytes.Buffer // of the calls, complete when served is done
	served sync.WaitGroup
	server atomic.Pointer[string] // the program that answers, if not this one
}

func startHost(t *testing.T) *host {
	t.Parallel()
	dir, err := os.MkdirTemp("/tmp", "become-test-")
	if err != nil {
		t.Fatal(err)
	}
	h := &host{t: t, dir: dir, socket: dir + "/socket", boss: uint32(os.Getuid())}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if h.boss == 0 {
		h.boss = 64123
	}
	h.try(os.Chmod(dir, 0o755))
	h.try(os.Mkdir(dir+"/etc", 0o755))
	h.try(os.WriteFile(dir+"/etc/passwd", fmt.Appendf(nil, "boss:x:%d:%d::/:/bin/sh\nguest:x:64124:64124::/:/bin/sh\nroot:x:0:0::/:/bin/sh\n", h.boss, h.boss), 0o644))
	h.try(os.WriteFile(dir+"/etc/group", []byte("wheel:x:64125:boss\n"), 0o644))
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: h.socket, Net: "unix"})
	h.try(err)
	h.try(os.Chmod(h.socket, 0o777))
	h.served.Go(func() {
		for {
			conn, err := listener.AcceptUnix()
			if err != nil {
				return
			}
			input, err := conn.File()
			conn.Close()
			if err != nil {
				t.Error(err)
				return
			}
			server := &exec.Cmd{Path: "/proc/self/exe", Args: []string{"become", "--serve", "--root=" + dir}, Stdin: input}
			if program := h.server.Load(); program != nil {
				server.Path = *program
			}
			output, err := server.CombinedOutput() // one call at a time is enough here
			h.log.Write(output)
			if err != nil {
				t.Errorf("the privileged side: %v\n%s", err, output)
			}
			input.Close()
		}
	})
	t.Cleanup(func() { listener.Close(); h.served.Wait() })
	return h
}

func (h *host) try(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// command prepares a call by a user.
func (h *host) command(uid uint32, args ...string) *exec.Cmd {
	cmd := &exec.Cmd{
		Path: "/proc/self/exe", Args: append([]string{"become", "--socket=" + h.socket}, args...), Dir: h.dir,
		Env: []string{"PATH=/nowhere", "HOME=/nowhere", "TERM=vt100", "PYTHONPATH=/nowhere", "BOSS=yes"}, SysProcAttr: &syscall.SysProcAttr{},
	}
	if os.Getuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: uid, Gid: uid}
	}
	return cmd
}

// target is who can be become: root, or oneself where the tests do not run as root.
func target() string {
	if os.Getuid() == 0 {
		return "root"
	}
	return "boss"
}

func TestCommand(t *testing.T) {
	h := startHost(t)
	cmd := h.command(h.boss, "-u", target(), "sh", "-c", "id -u; pwd; echo $USER $SUDO_USER $TERM .$PYTHONPATH$BOSS.; cat; echo to standard error >&2; exit 7")
	var output, complaints bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader("from standard input\n"), &output, &complaints
	var exit *exec.ExitError
	if err := cmd.Run(); !errors.As(err, &exit) || exit.ExitCode() != 7 {
		t.Error(err)
	}
	uid := h.boss
	if os.Getuid() == 0 {
		uid = 0
	}
	want := fmt.Sprintf("%d\n%s\n%s boss vt100 ..\nfrom standard input\n", uid, h.dir, target())
	if output.String() != want || complaints.String() != "to standard error\n" {
		t.Errorf("%q, %q\nwant %q", output.String(), complaints.String(), want)
	}
}

func TestRefused(t *testing.T) {
	h := startHost(t)
	for _, test := range []struct {
		uid  uint32
		args []string
		code int
		want string
	}{
		{64124, []string{"id"}, 1, "become: cannot become root: guest is not in the group wheel\n"},
		{64999, []string{"id"}, 1, "become: cannot become root: no such user: uid 64999\n"},
		{h.boss, []string{"-u", "nobody", "id"}, 1, "become: cannot become nobody: no such user: \"nobody\"\n"},
		{h.boss, []string{"no-such-program"}, 127, "become: cannot become root: cannot run no-such-program: no such program\n"},
		{h.boss, []string{"-u", target(), "/etc/passwd"}, 126, "become: cannot become " + target() + ": cannot run /etc/passwd: permission denied\n"},
	} {
		if test.uid != h.boss && os.Getuid() != 0 {
			continue // only root can be somebody else
		}
		output, err := h.command(test.uid, test.args...).CombinedOutput()
		var exit *exec.ExitError
		if !errors.As(err, &exit) || exit.ExitCode() != test.code || string(output) != test.want {
			t.Errorf("%q: %v, %s", test.args, err, output)
		}
	}
}

func TestShortHelpAndVersion(t *testing.T) {
	for args, want := range map[string]string{
		"sudo -h": "Usage: sudo", "sudo -V": "sudo (corebox)", "visudo -h": "Usage: visudo", "sudo -h node id": "take no operand",
	} {
		out, err := (&exec.Cmd{Path: "/proc/self/exe", Args: strings.Fields(args)}).CombinedOutput()
		if !strings.Contains(string(out), want) || (err != nil) != strings.HasSuffix(args, "id") {
			t.Errorf("%s: %v, %s", args, err, out)
		}
	}
}

func TestNobodyListens(t *testing.T) {
	cmd := &exec.Cmd{Path: "/proc/self/exe", Args: []string{"become", "--socket=" + filepath.Join(t.TempDir(), "none"), "id"}}
	if output, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(output), "'systemctl status become.socket' may say why") {
		t.Errorf("%v, %s", err, output)
	}
}

// A signal for the client reaches the command.
func TestSignals(t *testing.T) {
	h := startHost(t)
	cmd := h.command(h.boss, "-u", target(), "sh", "-c", "trap 'kill -9 $!; echo stopped; exit 5' TERM; sleep 600 & echo ready; wait")
	output, err := cmd.StdoutPipe()
	h.try(err)
	h.try(cmd.Start())
	ready := make([]byte, 6)
	if _, err := io.ReadFull(output, ready); err != nil {
		t.Fatal(err)
	}
	h.try(cmd.Process.Signal(syscall.SIGTERM))
	rest := make([]byte, 8)
	if _, err := io.ReadFull(output, rest); err != nil || string(rest) != "stopped\n" {
		t.Errorf("%q, %v", rest, err)
	}
	var exit *exec.ExitError
	if err := cmd.Wait(); !errors.As(err, &exit) || exit.ExitCode() != 5 {
		t.Error(err)
	}
}

// A person gets a terminal for the command, with job control, and theirs back afterwards.
func TestTerminal(t *testing.T) {
	h := startHost(t)
	screen, line, err := tty.Pair()
	h.try(err)
	defer screen.Close()
	h.try(tty.Resize(line, 132, 50))
	cmd := h.command(h.boss, "-u", target())
	cmd.Stdin, cmd.Stdout, cmd.Stderr = line, line, line
	cmd.SysProcAttr.Setsid, cmd.SysProcAttr.Setctty = true, true
	h.try(cmd.Start())
	line.Close()

	var shown bytes.Buffer
	until := func(text string) {
		t.Helper()
		for b := make([]byte, 1); !strings.HasSuffix(shown.String(), text); {
			if _, err := screen.Read(b); err != nil {
				t.Fatalf("the terminal showed %q: %v", shown.String(), err)
			}
			shown.Write(b)
		}
	}
	fmt.Fprintln(screen, "stty size; echo s$((1+1))")
	until("50 132\r\ns2\r\n")
	fmt.Fprintln(screen, "sh -c 'echo r$((1+1)); exec sleep 600'")
	until("r2\r\n")
	fmt.Fprint(screen, "\x1a") // Ctrl-Z stops the command, not the shell
	fmt.Fprintln(screen, "echo o$((1+1))")
	until("o2\r\n")
	fmt.Fprintln(screen, "kill -KILL %1\nexit 3\nexit 3") // the first time, dash may warn of the job
	var exit *exec.ExitError
	go io.Copy(io.Discard, screen)
	if err := cmd.Wait(); !errors.As(err, &exit) || exit.ExitCode() != 3 {
		t.Error(err)
	}
}
