package sshd

import (
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"
)

// configure reloads the daemon with these lines, and returns when it has taken or refused them.
func (n *node) configure(lines ...string) (isTaken bool) {
	n.t.Helper()
	n.write("etc/ssh/sshd_config", strings.Join(lines, "\n")+"\n")
	n.try(n.daemon.Process.Signal(syscall.SIGHUP))
	select {
	case isTaken = <-n.reloaded:
	case <-time.After(2 * time.Minute):
		n.t.Fatal("the daemon does not reload")
	}
	return isTaken
}

func TestReload(t *testing.T) {
	n := startNode(t)
	earlier := n.dial()
	if !n.configure("ForceCommand echo forced") {
		t.Fatal("a valid file is refused")
	}
	for _, bad := range []string{"Port x", "NoSuchKeyword yes", "DenyUsers *"} {
		if n.configure(bad) {
			t.Errorf("%q is taken", bad)
		}
	}
	expect(t, "a new connection", n.output("echo own"), "forced")
	session, err := earlier.NewSession()
	n.try(err)
	out, err := session.Output("echo own")
	n.try(err)
	expect(t, "an earlier connection", string(out), "own")
}

func TestHostKeyAndCertificate(t *testing.T) {
	n := startNode(t, "--patient")
	n.write("etc/ssh/sshd_config", "")
	n.run("ssh-keygen", "-q", "-t", "rsa", "-b", "2048", "-N", "", "-f", n.dir+"/etc/ssh/own")
	n.run("ssh-keygen", "-q", "-s", n.dir+"/key", "-h", "-I", "host", "-n", "127.0.0.1", n.dir+"/etc/ssh/own.pub")
	n.configure("HostKey /etc/ssh/ssh_host_ed25519_key", "HostKey /etc/ssh/own", "HostCertificate /etc/ssh/own-cert.pub")
	n.try(n.ssh([]string{"-o", "HostKeyAlgorithms=ssh-ed25519"}, "true").Run()) // the generated key
	for _, algorithm := range []string{"ecdsa-sha2-nistp256", "ssh-rsa"} {
		if out, _ := n.ssh([]string{"-o", "HostKeyAlgorithms=" + algorithm}, "true").CombinedOutput(); !strings.Contains(string(out), "no matching host key") {
			t.Errorf("%s: %s", algorithm, out)
		}
	}
	n.write("known", "@cert-authority * "+n.publicKey)
	expect(t, "the certificate", n.output("echo in"), "in")
	if n.configure("HostKey /etc/ssh/own.pub") {
		t.Error("a file without a usable host key is taken")
	}
}

func TestMaxSessions(t *testing.T) {
	n := startNode(t)
	n.configure("MaxSessions 1")
	client := n.dial()
	first, err := client.NewSession()
	n.try(err)
	if _, err := client.NewSession(); err == nil {
		t.Error("a second session is open")
	}
	n.try(first.Run("true"))
	_, err = client.NewSession()
	n.try(err)
}

func TestTimeouts(t *testing.T) {
	n := startNode(t, "--patient", "--login-grace=0")
	closes := func(what string, wait func() error) {
		t.Helper()
		ended := make(chan error, 1)
		go func() { ended <- wait() }()
		select {
		case <-ended: //nolint:errcheck // any end will do
		case <-time.After(25 * time.Second): // below every default
			t.Errorf("%s closes nothing", what)
		}
	}
	n.configure("VersionAddendum for staff")
	expect(t, "the version", string(n.dial().ServerVersion()), "SSH-2.0-corebox for staff")

	n.configure("LoginGraceTime 1")
	conn, err := net.Dial("tcp", "127.0.0.1:"+n.port)
	n.try(err)
	closes("LoginGraceTime", func() error { _, err := io.ReadAll(conn); return err })

	n.configure("ChannelTimeout session:*=1")
	session, err := n.dial().NewSession()
	n.try(err)
	_, err = session.StdinPipe()
	n.try(err)
	closes("ChannelTimeout", func() error { return session.Run("cat") })

	n.configure("UnusedConnectionTimeout 1")
	closes("UnusedConnectionTimeout", n.dial().Wait)

	n.configure("ClientAliveInterval 1", "ClientAliveCountMax 1")
	conn, err = net.Dial("tcp", "127.0.0.1:"+n.port)
	n.try(err)
	mute, _, _, err := ssh.NewClientConn(conn, "", n.clientConfig()) // which answers no request
	n.try(err)
	closes("ClientAliveInterval", mute.Wait)
}

func TestListeningSettings(t *testing.T) {
	if !inOwnNamespaces(t) {
		return
	}
	n := startNode(t, "--patient")
	for setting, isReachable := range map[string]bool{"no": false, "yes": true} {
		n.configure("GatewayPorts " + setting)
		listener, err := n.dial().Listen("tcp", "127.0.0.1:0")
		n.try(err)
		_, port, _ := strings.Cut(listener.Addr().String(), ":")
		if _, err := net.Dial("tcp", "127.0.0.2:"+port); (err == nil) != isReachable {
			t.Errorf("GatewayPorts %s: %v", setting, err)
		}
	}
	n.configure("StreamLocalBindUnlink yes", "StreamLocalBindMask 0117", "Subsystem greet echo hello", "PerSourceMaxStartups 1")
	n.write("home/socket", "stale")
	_, err := n.dial().ListenUnix(n.home + "/socket")
	n.try(err)
	if info, err := os.Stat(n.home + "/socket"); err != nil || info.Mode() != os.ModeSocket|0o660 {
		t.Errorf("the socket: %v, %v", info, err)
	}
	out, err := n.ssh([]string{"-s"}, "greet").Output()
	n.try(err)
	expect(t, "a subsystem", string(out), "hello")
	for i, isServed := range []bool{true, false} {
		conn, err := net.Dial("tcp", "127.0.0.1:"+n.port)
		n.try(err)
		t.Cleanup(func() { _ = conn.Close() })
		if _, err := conn.Read(make([]byte, 1)); (err == nil) != isServed {
			t.Errorf("connection %d of one source: %v", i+1, err)
		}
	}
}

func TestChrootedSFTP(t *testing.T) {
	if !inOwnNamespaces(t) {
		return
	}
	n := startNode(t)
	n.run("sh", "-ec", "mount -t tmpfs -o mode=755 none /mnt; mkdir -p /mnt/tester/upload; chown 64123 /mnt/tester/upload")
	n.configure("ChrootDirectory /mnt/%u", "ForceCommand internal-sftp -d /upload -u 027")
	client, err := sftp.NewClient(n.dial())
	n.try(err)
	n.try(client.Mkdir("new"))
	if info, err := os.Stat("/mnt/tester/upload/new"); err != nil || info.Mode().Perm() != 0o750 {
		t.Errorf("%v, %v", info, err)
	}
	if entries, err := client.ReadDir("../.."); err != nil || len(entries) != 1 {
		t.Errorf("the root has %v, %v", entries, err)
	}
}
