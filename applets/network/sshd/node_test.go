package sshd

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// The daemon runs this test's own program again for each connection.
func TestMain(m *testing.M) {
	for _, applet := range []cli.Applet{{Name: "sshd", Main: Main}, {Name: "sftp-server", Main: SFTP}} {
		if os.Args[0] == applet.Name {
			os.Exit(applet.Run(applet.Name, os.Args[1:]))
		}
	}
	os.Exit(m.Run())
}

// A node is a daemon with users of its own, and a client that they trust.
type node struct {
	t         *testing.T
	dir       string // the client's keys, and root for the daemon
	home      string
	port      string
	daemon    *exec.Cmd
	program   string // of the daemon, if not this one
	uid, gid  int
	publicKey string
	reloaded  chan bool     // whether the daemon has taken the settings
	logEnded  chan struct{} // when the daemon and the processes of all connections have ended
}

func startNode(t *testing.T, options ...string) *node {
	need.Programs(t, "ssh", "ssh-keygen")
	t.Parallel()
	// Not t.TempDir: the user has to be able to reach it.
	dir, err := os.MkdirTemp("/tmp", "sshd-test-")
	if err != nil {
		t.Fatal(err)
	}
	n := &node{t: t, dir: dir, home: dir + "/home", uid: os.Getuid(), gid: os.Getgid()}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if n.uid == 0 {
		n.uid, n.gid = 64123, 64124
	}
	n.try(os.Chmod(dir, 0o755))
	n.try(os.MkdirAll(n.home+"/.ssh", 0o755))
	n.write("etc/passwd", fmt.Sprintf("tester:x:%d:%d::%s:/bin/sh\n", n.uid, n.gid, n.home))
	n.write("etc/group", "wheel:x:64125:tester\n")
	n.write("etc/shadow", "tester:!:::::::\n")
	n.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", dir+"/key")
	key, err := os.ReadFile(dir + "/key.pub")
	n.try(err)
	n.publicKey = string(key)
	n.authorize("")
	n.try(os.Chown(n.home, n.uid, n.gid))
	n.start(options...)
	n.trust(dir + "/hostkeys")
	return n
}

// start runs the daemon; after stop, on the same port.
func (n *node) start(options ...string) {
	t, dir, port := n.t, n.dir, cmp.Or(n.port, "0")
	n.port = ""
	n.daemon = &exec.Cmd{Path: cmp.Or(n.program, "/proc/self/exe"), Args: append([]string{
		"sshd", "--listen=127.0.0.1:" + port, "--root=" + dir, "--host-keys=" + dir + "/hostkeys", "--login-grace=10m"}, options...)}
	output, err := n.daemon.StderrPipe()
	n.try(err)
	n.try(n.daemon.Start())
	lines := bufio.NewScanner(output)
	for address := regexp.MustCompile(`listening address="127\.0\.0\.1:(\d+)"`); n.port == "" && lines.Scan(); {
		if found := address.FindStringSubmatch(lines.Text()); found != nil {
			n.port = found[1]
		}
	}
	if n.port == "" {
		t.Fatal("the daemon does not listen")
	}
	var log bytes.Buffer
	logEnded := make(chan struct{})
	n.logEnded, n.reloaded = logEnded, make(chan bool, 1)
	go func() {
		defer close(logEnded)
		for lines.Scan() {
			fmt.Fprintln(&log, lines.Text())
			if line := lines.Text(); strings.Contains(line, "msg=reloaded") || strings.Contains(line, "cannot reload") {
				n.reloaded <- strings.Contains(line, "msg=reloaded")
			}
		}
	}()
	t.Cleanup(func() {
		n.stop()
		<-logEnded
		if t.Failed() {
			t.Logf("the daemon said:\n%s", log.String())
		}
	})
}

func (n *node) stop() {
	n.daemon.Process.Kill()
	<-n.logEnded
	n.daemon.Wait()
}

// trust makes the client know the host keys in a directory.
func (n *node) trust(dir string) {
	for _, kind := range []string{"ed25519", "ecdsa"} {
		key, err := os.ReadFile(dir + "/ssh_host_" + kind + "_key.pub")
		n.try(err)
		n.append("known", "[127.0.0.1]:"+n.port+" "+string(key))
	}
}

func (n *node) try(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) write(name, text string) {
	n.t.Helper()
	path := filepath.Join(n.dir, name)
	n.try(os.MkdirAll(filepath.Dir(path), 0o755))
	n.try(os.WriteFile(path, []byte(text), 0o644))
}

func (n *node) append(name, text string) {
	n.t.Helper()
	before, err := os.ReadFile(filepath.Join(n.dir, name))
	if !errors.Is(err, os.ErrNotExist) {
		n.try(err)
	}
	n.write(name, string(before)+text)
}

// authorize makes the client's key the user's only one, with options.
func (n *node) authorize(options string) {
	n.t.Helper()
	n.write("home/.ssh/authorized_keys", options+n.publicKey)
}

func (n *node) run(name string, args ...string) string {
	n.t.Helper()
	output, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		n.t.Fatalf("%s %q: %v\n%s", name, args, err, output)
	}
	return string(output)
}

// options are what all of OpenSSH's clients need to know.
func (n *node) options() []string {
	return []string{"-F", "none", "-i", n.dir + "/key", "-o", "IdentitiesOnly=yes", "-o", "BatchMode=yes", "-o", "LogLevel=INFO",
		"-o", "UserKnownHostsFile=" + n.dir + "/known", "-o", "GlobalKnownHostsFile=none", "-o", "StrictHostKeyChecking=yes", "-o", "Port=" + n.port}
}

// ssh prepares a call of OpenSSH's client. The last arguments are the remote command.
func (n *node) ssh(options []string, command ...string) *exec.Cmd {
	cmd := exec.Command("ssh", append(append(append(n.options(), options...), "tester@127.0.0.1"), command...)...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + n.dir, "TERM=vt100", "LC_TEST=yes", "SECRET=yes"}
	return cmd
}

// output runs a command on the node and returns what it wrote to standard output.
func (n *node) output(command string) string {
	n.t.Helper()
	cmd := n.ssh(nil, command)
	var complaints bytes.Buffer
	cmd.Stderr = &complaints
	output, err := cmd.Output()
	if err != nil {
		n.t.Fatalf("%s: %v\n%s%s", command, err, output, complaints.String())
	}
	return string(output)
}

// dial logs in with Go's client, for what cannot be asked of OpenSSH's.
func (n *node) dial() *ssh.Client {
	n.t.Helper()
	client, err := ssh.Dial("tcp", "127.0.0.1:"+n.port, n.clientConfig())
	n.try(err)
	n.t.Cleanup(func() { client.Close() })
	return client
}

func (n *node) clientConfig() *ssh.ClientConfig {
	text, err := os.ReadFile(n.dir + "/key")
	n.try(err)
	key, err := ssh.ParsePrivateKey(text)
	n.try(err)
	return &ssh.ClientConfig{User: "tester", Auth: []ssh.AuthMethod{ssh.PublicKeys(key)}, HostKeyCallback: ssh.InsecureIgnoreHostKey()}
}

func exitCode(err error) int {
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return exit.ExitCode()
	}
	if err != nil {
		return -1
	}
	return 0
}

func expect(t *testing.T, what, got, want string) {
	t.Helper()
	if strings.TrimSpace(got) != want {
		t.Errorf("%s: %q, want %q", what, got, want)
	}
}
