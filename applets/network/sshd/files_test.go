package sshd

import (
	"cmp"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/account"
)

func (n *node) client(name string, args ...string) (string, error) {
	output, err := exec.Command(name, append(n.options(), args...)...).CombinedOutput()
	return string(output), err
}

func TestCopy(t *testing.T) {
	n := startNode(t)
	n.write("here/sub/one", strings.Repeat("one\n", 100000))
	n.write("here/two words", "two\n")
	remote := "tester@127.0.0.1:"
	for _, args := range [][]string{{"-r", n.dir + "/here", remote + "there"}, {"-r", remote + "there", n.dir + "/back"}} {
		if output, err := n.client("scp", args...); err != nil {
			t.Fatalf("scp %q: %v\n%s", args, err, output)
		}
	}
	n.run("diff", "-r", n.dir+"/here", n.dir+"/back")
}

func TestCopyToTheHomeOfANamedUser(t *testing.T) {
	users, err := account.Read(os.DirFS("/"))
	require.NoError(t, err)
	other, err := users.Find("daemon") // the test's own users exist only for the daemon's logins
	require.NoError(t, err)
	n := startNode(t)
	n.write("note", "text\n")
	home := "tester@127.0.0.1:~daemon/" + strings.Repeat("../", strings.Count(other.Home, "/")) + n.home
	for _, args := range [][]string{{n.dir + "/note", home + "/new"}, {home + "/ne*", n.dir + "/back"}} {
		output, err := n.client("scp", args...)
		require.NoError(t, err, output)
	}
	n.run("cmp", n.dir+"/note", n.dir+"/back")
	output, err := n.client("scp", n.dir+"/note", "tester@127.0.0.1:~nosuch/note")
	require.Error(t, err)
	require.Contains(t, output, `the user "nosuch"`)
}

func TestSFTP(t *testing.T) {
	n := startNode(t)
	n.write("file", "text\n")
	n.write("batch", "put "+n.dir+"/file there\nchmod 600 there\nrename there moved\nln -s moved link\nmkdir sub\nls -l moved\nget link "+n.dir+"/back\nrm moved\n-get /proc/1/environ "+n.dir+"/secret\npwd\n")
	output, err := n.client("sftp", "-b", n.dir+"/batch", "tester@127.0.0.1")
	if err != nil || !strings.Contains(output, "-rw-------") || !strings.Contains(output, "Remote working directory: "+n.home) {
		t.Errorf("%v\n%s", err, output)
	}
	back, err := os.ReadFile(n.dir + "/back")
	if err != nil || string(back) != "text\n" {
		t.Errorf("%q, %v", back, err)
	}
	if secret, err := os.ReadFile(n.dir + "/secret"); os.Getuid() == 0 && err == nil && len(secret) > 0 {
		t.Error("files of root can be read")
	}
}

// The process that serves files does not know the host's keys.
func TestHostKeyIsOutOfReach(t *testing.T) {
	n := startNode(t)
	expect(t, "the process of the connection", n.output("cat /proc/$PPID/environ >/dev/null 2>&1 || echo closed"), map[bool]string{true: "closed", false: ""}[os.Getuid() == 0])
}

// TestCopyCosts compares the CPU time of our server and of OpenSSH's for scp from a node. SSHD_TEST_MIB is the file's size.
func TestCopyCosts(t *testing.T) {
	p := startPair(t)
	if p == nil {
		return
	}
	p.append("etc/passwd", "root:x:0:0::/:/bin/sh\n") // for scp
	p.write("etc/ssh/sshd_config", "")
	size := cmp.Or(os.Getenv("SSHD_TEST_MIB"), "3") + "M"
	p.run("sh", "-ec", `head -c "$1" /dev/urandom >"$0/large"`, p.home, size)
	for _, cipher := range []string{ssh.CipherChaCha20Poly1305, ssh.CipherAES128GCM} {
		var ours, theirs []time.Duration
		for range 3 {
			ours = append(ours, p.download(p.ours(), cipher))
			theirs = append(theirs, p.download(p.theirs(), cipher))
		}
		t.Logf("%s: %v, %.2f times OpenSSH's", cipher, slices.Min(ours), float64(slices.Min(ours))/float64(slices.Min(theirs)))
	}
}

// download has scp fetch the file "large", and returns the CPU time of the server with its children.
func (p *pair) download(server *exec.Cmd, cipher string) time.Duration {
	listener := p.listen("tcp", "127.0.0.1:0")
	_, port, _ := strings.Cut(listener.Addr().String(), ":")
	args := []string{"-c", cipher, "-o", "Port=" + port, "-o", "HostKeyAlias=[127.0.0.1]:" + p.port}
	client := exec.Command("scp", slices.Concat(args, p.options(), []string{"tester@127.0.0.1:large", p.dir + "/back"})...)
	client.Stderr = p.t.Output()
	p.try(client.Start())
	p.serve(server, listener)
	p.try(client.Wait())
	_ = server.Wait() // OpenSSH's fails when the client disconnects
	p.run("cmp", p.home+"/large", p.dir+"/back")
	p.try(os.Remove(p.dir + "/back"))
	return server.ProcessState.UserTime() + server.ProcessState.SystemTime()
}
