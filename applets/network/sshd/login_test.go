package sshd

import (
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestWhoMayLogIn(t *testing.T) {
	const strangersKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB\n"
	n := startNode(t, "--patient")
	for _, test := range []struct {
		what     string
		prepare  func()
		undo     func()
		complain string // of the client; empty: the login works
	}{
		{"a listed key", func() {}, func() {}, ""},
		{"no key", func() { n.write("home/.ssh/authorized_keys", "") }, func() { n.authorize("") }, "Permission denied (publickey)"},
		{"another's key", func() { n.write("home/.ssh/authorized_keys", strangersKey) }, func() { n.authorize("") }, "Permission denied (publickey)"},
		{"a key from elsewhere", func() { n.authorize(`from="10.0.0.0/8" `) }, func() { n.authorize("") }, "Permission denied (publickey)"},
		{"an option that is not known", func() { n.authorize(`environment="A=b" `) }, func() { n.authorize("") }, "Permission denied (publickey)"},
		{"a file that others may write", func() { n.try(os.Chmod(n.home+"/.ssh/authorized_keys", 0o664)) }, func() { n.try(os.Chmod(n.home+"/.ssh/authorized_keys", 0o644)) }, "Permission denied (publickey)"},
		{"a home that others may write", func() { n.try(os.Chmod(n.home, 0o777)) }, func() { n.try(os.Chmod(n.home, 0o755)) }, "Permission denied (publickey)"},
		{"the administrator's list", func() {
			n.write("home/.ssh/authorized_keys", "")
			n.write("etc/ssh/authorized_keys.d/tester", n.publicKey)
		}, func() { n.try(os.Remove(n.dir + "/etc/ssh/authorized_keys.d/tester")) }, ""},
		{"a credential of the machine", func() { n.write("run/credentials/@system/ssh.authorized_keys.tester", n.publicKey) },
			func() {
				n.try(os.Remove(n.dir + "/run/credentials/@system/ssh.authorized_keys.tester"))
				n.authorize("")
			}, ""},
		{"an account that has expired", func() { n.write("etc/shadow", "tester:!::::::1:\n") }, func() { n.write("etc/shadow", "") }, "this account has expired"},
	} {
		test.prepare()
		output, err := n.ssh(nil, "echo in").CombinedOutput()
		test.undo()
		if test.complain == "" && (err != nil || string(output) != "in\n") || test.complain != "" && (err == nil || !strings.Contains(string(output), test.complain)) {
			t.Errorf("%s: %v, %s", test.what, err, output)
		}
	}
}

func TestNodeIsClosed(t *testing.T) {
	need.Root(t)
	n := startNode(t, "--patient")
	n.write("run/nologin", "going down at noon\n")
	output, err := n.ssh(nil, "echo in").CombinedOutput()
	if err == nil || !strings.Contains(string(output), "going down at noon") {
		t.Errorf("%v, %s", err, output)
	}
}

func TestNoPasswords(t *testing.T) {
	n := startNode(t, "--patient")
	tried := false
	_, err := ssh.Dial("tcp", "127.0.0.1:"+n.port, &ssh.ClientConfig{
		User: "tester",
		Auth: []ssh.AuthMethod{
			ssh.PasswordCallback(func() (string, error) { tried = true; return "secret", nil }),
			ssh.KeyboardInteractive(func(string, string, []string, []bool) ([]string, error) { tried = true; return []string{"secret"}, nil }),
		},
		HostKeyCallback: ssh.InsecureIgnoreHostKey(),
	})
	if err == nil || tried {
		t.Errorf("a password was asked for (%t): %v", tried, err)
	}
}

// Who fails again and again is not listened to any more.
func TestBarred(t *testing.T) {
	n := startNode(t)
	n.write("home/.ssh/authorized_keys", "")
	for deadline := time.Now().Add(time.Minute); ; {
		output, _ := n.ssh(nil, "true").CombinedOutput()
		if !strings.Contains(string(output), "Permission denied") {
			return // closed without a word
		}
		if time.Now().After(deadline) {
			t.Fatal("keys can be tried without end")
		}
	}
}

func TestRestrictions(t *testing.T) {
	n := startNode(t, "--patient")
	n.authorize(`restrict,command="echo forced: $SSH_ORIGINAL_COMMAND" `)
	expect(t, "a forced command", n.output("rm -r /"), "forced: rm -r /")
	client := n.dial()
	session, err := client.NewSession()
	n.try(err)
	if err := session.RequestPty("vt100", 24, 80, nil); err == nil {
		t.Error("a key with restrict got a terminal")
	}
	if _, err := client.Dial("tcp", "127.0.0.1:"+n.port); err == nil || !strings.Contains(err.Error(), "prohibited") {
		t.Errorf("a key with restrict may forward ports: %v", err)
	}
	if _, err := client.Listen("tcp", "127.0.0.1:0"); err == nil {
		t.Error("a key with restrict may listen")
	}
	if _, err := client.Listen("unix", n.home+"/socket"); err == nil {
		t.Error("a key with restrict may listen on a socket")
	}
	if _, err := client.Dial("unix", n.home+"/socket"); err == nil || !strings.Contains(err.Error(), "prohibited") {
		t.Errorf("a key with restrict may forward to sockets: %v", err)
	}
}

func TestCertificate(t *testing.T) {
	n := startNode(t, "--patient")
	n.write("home/.ssh/authorized_keys", "")
	n.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", n.dir+"/ca")
	sign := func(principal string, options ...string) {
		args := append([]string{"-q", "-s", n.dir + "/ca", "-I", "test", "-n", principal, "-V", "always:forever"}, options...)
		n.run("ssh-keygen", append(args, n.dir+"/key.pub")...)
	}
	sign("tester")
	if output, err := n.ssh(nil, "echo in").CombinedOutput(); err == nil {
		t.Errorf("an authority that is not known: %s", output)
	}
	authority, err := os.ReadFile(n.dir + "/ca.pub")
	n.try(err)
	n.write("etc/ssh/user_ca.pub", "# ours\n"+string(authority))
	expect(t, "a certificate", n.output("echo in"), "in")
	sign("tester", "-O", "force-command=echo forced")
	expect(t, "a certificate with a command", n.output("echo in"), "forced")
	for what, options := range map[string][]string{
		"for somebody else": {"root"}, "from elsewhere": {"tester", "-O", "source-address=10.0.0.0/8"}, "with an unknown restriction": {"tester", "-O", "critical:verify=x"},
	} {
		sign(options[0], options[1:]...)
		if output, err := n.ssh(nil, "echo in").CombinedOutput(); err == nil {
			t.Errorf("a certificate %s: %s", what, output)
		}
	}
}
