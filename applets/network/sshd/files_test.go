package sshd

import (
	"os"
	"os/exec"
	"strings"
	"testing"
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
