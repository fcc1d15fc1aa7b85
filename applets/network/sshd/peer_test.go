package sshd

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/testbed/clitest"
)

// A pair is our server and OpenSSH's over the same accounts, keys and configuration.
type pair struct {
	*node
	target string // a TCP address to forward to
}

// startPair returns nil in the process that only runs the test again, in namespaces of its own.
func startPair(t *testing.T) *pair {
	clitest.UseLocked(t)
	if !inOwnNamespaces(t) {
		return nil
	}
	p := &pair{node: startNode(t)}
	p.write("etc/group", "root:x:0:\ntester:x:64124:\nwheel:x:64125:tester\n")
	p.write("etc/shadow", "tester:*:::::::\n")
	p.write("etc/ssh/empty", "")
	p.write("etc/ssh/banner", "banner")
	p.append("etc/passwd", "sshd:x:64126:64126::/run/sshd:/bin/false\n")
	p.run("sh", "-ec", `mount -n -t tmpfs tmpfs /run; mkdir /run/sshd; mount -n -t tmpfs tmpfs /var/log
		mount -n --bind "$1/etc" /etc`, "sh", p.dir)
	p.target = p.listen("tcp", "127.0.0.1:0").Addr().String()
	p.listen("unix", p.dir+"/socket")
	p.try(os.Chmod(p.dir+"/socket", 0o777))
	return p
}

func (n *node) listen(network, address string) net.Listener {
	listener, err := net.Listen(network, address)
	n.try(err)
	n.t.Cleanup(func() { _ = listener.Close() })
	return listener
}

func (p *pair) ours() *exec.Cmd {
	return &exec.Cmd{Path: "/proc/self/exe", Args: []string{"sshd", "-i", "--root=" + p.dir, "--host-keys=" + p.dir + "/hostkeys"}}
}

func (p *pair) theirs() *exec.Cmd {
	return p.openSSH("-i", "-e", "-o", "Subsystem sftp /usr/lib/openssh/sftp-server", "-o", "TrustedUserCAKeys=/etc/ssh/user_ca.pub")
}

// openSSH prepares OpenSSH's server. In the test's mount namespace, the test's etc is /etc.
func (p *pair) openSSH(args ...string) *exec.Cmd {
	keys := []string{"-h", p.dir + "/hostkeys/ssh_host_ed25519_key", "-h", p.dir + "/hostkeys/ssh_host_ecdsa_key"}
	cmd := exec.Command("/usr/sbin/sshd", append(keys, args...)...)
	cmd.Dir = "/"
	cmd.Env = []string{}
	return cmd
}

// serve starts a server on the next connection, and closes the listener.
func (p *pair) serve(server *exec.Cmd, listener net.Listener) {
	p.try(listener.(*net.TCPListener).SetDeadline(time.Now().Add(time.Minute)))
	accepted, err := listener.Accept()
	p.try(err)
	socket, err := accepted.(*net.TCPConn).File()
	p.try(err)
	report, err := os.Create(p.dir + "/report")
	p.try(err)
	server.Stdin, server.Stdout, server.ExtraFiles = socket, socket, []*os.File{report}
	p.try(errors.Join(server.Start(), socket.Close(), accepted.Close(), report.Close(), listener.Close()))
}

// grants hands a server one loopback connection, and lists what it lets the key do.
func (p *pair) grants(server *exec.Cmd, s scenario, keys []ssh.Signer) (granted []string, log string) {
	listener := p.listen("tcp", "127.0.0.1:0")
	conn, err := net.Dial("tcp", listener.Addr().String())
	p.try(err)
	p.try(conn.SetDeadline(time.Now().Add(2 * time.Minute)))
	var stderr strings.Builder
	server.Stderr = &stderr
	p.serve(server, listener)
	config := &ssh.ClientConfig{
		User: "tester", Auth: []ssh.AuthMethod{ssh.PublicKeys(keys...)}, HostKeyCallback: ssh.InsecureIgnoreHostKey(),
		BannerCallback: func(text string) error {
			if text == "banner" {
				granted = append(granted, text)
			}
			return nil
		},
	}
	if mac := s["mac"]; mac != "" {
		config.Ciphers, config.MACs = []string{ssh.CipherAES128CTR}, []string{mac}
	}
	if algorithm := s["hostkey"]; algorithm != "" {
		config.HostKeyAlgorithms = []string{algorithm}
	}
	c, channels, requests, err := ssh.NewClientConn(conn, "", config)
	if err == nil {
		granted = append(granted, p.use(ssh.NewClient(c, channels, requests), s.has("files"))...)
		_ = c.Close() // the server may have been first
	}
	exit := server.Wait()
	return granted, fmt.Sprint(stderr.String(), err, exit)
}

func (p *pair) use(client *ssh.Client, triesFiles bool) []string {
	granted := []string{"login"}
	note := func(what string, err error) {
		if err == nil {
			granted = append(granted, what)
		}
	}
	_, err := client.Dial("tcp", p.target)
	note("local", err)
	_, err = client.Listen("tcp", "127.0.0.1:0")
	note("remote", err)
	_, err = client.Dial("unix", p.dir+"/socket")
	note("local-socket", err)
	p.try(os.RemoveAll(p.home + "/socket"))
	_, err = client.ListenUnix(p.home + "/socket")
	note("remote-socket", err)
	if s, err := client.NewSession(); err == nil {
		_, _ = s.SendRequest("auth-agent-req@openssh.com", true, nil) // the output tells
		_ = s.Setenv("SENT", "sent")
		if out, err := s.Output("echo command ${SSH_AUTH_SOCK:+agent} $SENT $FIXED; test -z $SSH_USER_AUTH || cut -c-17 $SSH_USER_AUTH"); err == nil {
			granted = append(granted, strings.Fields(string(out))...)
		}
	}
	files, err := sftp.NewClient(client)
	note("sftp", err)
	if err == nil && triesFiles {
		granted = append(granted, p.useFiles(files)...)
	}
	if s, err := client.NewSession(); err == nil {
		s.Stdin = strings.NewReader("\x00\x00\x00\x05\x01\x00\x00\x00\x03") // SSH_FXP_INIT
		if out, _ := s.Output("internal-sftp"); bytes.HasPrefix(out, []byte{0, 0}) {
			note("sftp-as-command", nil)
		}
	}
	if s, err := client.NewSession(); err == nil {
		note("terminal", s.RequestPty("vt100", 24, 80, nil))
	}
	return granted
}

// useFiles lists what SFTP lets the user do in their home directory.
func (p *pair) useFiles(client *sftp.Client) (granted []string) {
	p.run("sh", "-ec", `cd "$1"; rm -rf new dir old-dir; mkdir old-dir; : >old-file`, "sh", p.home)
	if _, err := client.Create("new"); err == nil {
		granted = append(granted, "create")
	}
	_ = client.Mkdir("dir") // the directory tells
	if info, err := os.Stat(p.home + "/dir"); err == nil {
		granted = append(granted, fmt.Sprintf("mkdir-%o", info.Mode().Perm()))
	}
	if client.RemoveDirectory("old-file") == nil || client.Remove("old-file") == nil {
		granted = append(granted, "remove")
	}
	if client.RemoveDirectory("old-dir") == nil {
		granted = append(granted, "rmdir")
	}
	return granted
}
