package sshd

import (
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh/agent"
)

// shout answers a connection with what it is sent, in capitals, once that has ended.
func shout(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			text, _ := io.ReadAll(conn)
			io.WriteString(conn, strings.ToUpper(string(text)))
		}()
	}
}

type halfCloser interface {
	net.Conn
	CloseWrite() error
}

func hear(t *testing.T, what string, conn net.Conn, err error) {
	t.Helper()
	if err != nil {
		t.Errorf("%s: %v", what, err)
		return
	}
	defer conn.Close()
	io.WriteString(conn, "hello")
	conn.(halfCloser).CloseWrite()
	answer, err := io.ReadAll(conn)
	if string(answer) != "HELLO" || err != nil {
		t.Errorf("%s: %q, %v", what, answer, err)
	}
}

func TestForwarding(t *testing.T) {
	n := startNode(t)
	client := n.dial()
	for network, address := range map[string]string{"tcp": "127.0.0.1:0", "unix": n.home + "/target"} {
		target, err := net.Listen(network, address)
		n.try(err)
		defer target.Close()
		go shout(target)
		if network == "unix" {
			n.try(os.Chmod(address, 0o777))
		}
		conn, err := client.Dial(network, target.Addr().String())
		hear(t, "to "+network, conn, err)

		address = strings.Replace(address, "target", "remote", 1)
		remote, err := client.Listen(network, address)
		n.try(err)
		go shout(remote)
		conn, err = net.Dial(network, remote.Addr().String())
		hear(t, "from "+network, conn, err)
		n.try(remote.Close())
		if conn, err := net.Dial(network, remote.Addr().String()); err == nil {
			conn.Close()
			t.Errorf("%s goes on to listen", network)
		}
	}
	if _, err := client.Dial("unix", n.home+"/nothing"); err == nil {
		t.Error("connected to a socket that is not there")
	}
}

func TestStdioForwarding(t *testing.T) {
	n := startNode(t)
	target, err := net.Listen("tcp", "127.0.0.1:0")
	n.try(err)
	defer target.Close()
	go shout(target)
	cmd := n.ssh([]string{"-W", target.Addr().String()})
	cmd.Stdin = strings.NewReader("hello")
	output, err := cmd.Output()
	if string(output) != "HELLO" || err != nil {
		t.Errorf("%q, %v", output, err)
	}
}

func TestAgent(t *testing.T) {
	n := startNode(t)
	client := n.dial()
	keys := agent.NewKeyring()
	_, private, err := ed25519.GenerateKey(rand.Reader)
	n.try(err)
	n.try(keys.Add(agent.AddedKey{PrivateKey: private, Comment: "the travelling key"}))
	n.try(agent.ForwardToAgent(client, keys))
	session, err := client.NewSession()
	n.try(err)
	n.try(agent.RequestAgentForwarding(session))
	output, err := session.CombinedOutput("ssh-add -l; echo $SSH_AUTH_SOCK")
	if err != nil || !strings.Contains(string(output), "the travelling key") {
		t.Fatalf("%s, %v", output, err)
	}
	lines := strings.Fields(string(output))
	socket := lines[len(lines)-1]
	client.Close()
	n.daemon.Process.Kill()
	n.daemon.Process.Wait()
	// The connection's process holds the other end of the log until it has tidied up.
	<-n.logEnded
	if _, err := os.Stat(socket); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s is left behind: %v", socket, err)
	}
}
