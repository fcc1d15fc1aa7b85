package sshd

import (
	"errors"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/login/sshconfig"
)

// openPort connects the client to a port that the node can reach: ssh -L, -W and -D.
func (c *connection) openPort(offered ssh.NewChannel) {
	var asked struct {
		Host       string
		Port       uint32
		Originator string
		From       uint32
	}
	if err := ssh.Unmarshal(offered.ExtraData(), &asked); err != nil {
		offered.Reject(ssh.ConnectionFailed, "malformed request")
		return
	}
	port := strconv.Itoa(int(asked.Port))
	if !c.rights.MayOpen(asked.Host, port) || !c.settings.ForwardsPort(sshconfig.Local, asked.Host, port) {
		offered.Reject(ssh.Prohibited, "this key may not forward there")
		return
	}
	c.dial(offered, "direct-tcpip", "tcp", net.JoinHostPort(asked.Host, port))
}

// openSocket connects the client to a unix socket of the node: ssh -L PORT:/path.
func (c *connection) openSocket(offered ssh.NewChannel) {
	var asked struct {
		Path     string
		Reserved string
		Zero     uint32
	}
	if err := ssh.Unmarshal(offered.ExtraData(), &asked); err != nil {
		offered.Reject(ssh.ConnectionFailed, "malformed request")
		return
	}
	if !c.rights.Forwarding || len(c.rights.Open) > 0 || !c.settings.ForwardsSocket(sshconfig.Local) {
		offered.Reject(ssh.Prohibited, "this key may not forward there")
		return
	}
	c.dial(offered, "direct-streamlocal@openssh.com", "unix", asked.Path)
}

func (c *connection) dial(offered ssh.NewChannel, kind, network, address string) {
	conn, err := net.Dial(network, address)
	if err != nil {
		offered.Reject(ssh.ConnectionFailed, err.Error())
		return
	}
	channel, requests, err := offered.Accept()
	if err != nil {
		conn.Close()
		return
	}
	go ssh.DiscardRequests(requests)
	join(c.track(channel).limit(kind), conn.(stream))
}

// A stream can say that it has no more to send and go on receiving.
type stream interface {
	io.ReadWriteCloser
	CloseWrite() error
}

// join copies both ways until both ends have finished.
func join(a, b stream) {
	defer a.Close()
	defer b.Close()
	var both sync.WaitGroup
	both.Go(func() { io.Copy(a, b); a.CloseWrite() })
	both.Go(func() { io.Copy(b, a); b.CloseWrite() })
	both.Wait()
}

// answer serves the requests that are about the whole connection.
func (c *connection) answer(requests <-chan *ssh.Request) {
	for r := range requests {
		reply, err := c.serveRequest(r)
		if err != nil {
			c.log.WithField("request", r.Type).WithError(err).Debug("refused a request")
		}
		if r.WantReply {
			r.Reply(err == nil, reply)
		}
	}
}

func (c *connection) serveRequest(r *ssh.Request) (reply []byte, err error) {
	var port struct {
		Host string
		Port uint32
	}
	var socket struct{ Path string }
	switch r.Type {
	case "tcpip-forward":
		if err := ssh.Unmarshal(r.Payload, &port); err != nil {
			return nil, err
		}
		return c.listenPort(port.Host, port.Port)
	case "cancel-tcpip-forward":
		if err := ssh.Unmarshal(r.Payload, &port); err != nil {
			return nil, err
		}
		return nil, c.unlisten(portName(port.Host, port.Port))
	case "streamlocal-forward@openssh.com":
		if err := ssh.Unmarshal(r.Payload, &socket); err != nil {
			return nil, err
		}
		return nil, c.listenSocket(socket.Path)
	case "cancel-streamlocal-forward@openssh.com":
		if err := ssh.Unmarshal(r.Payload, &socket); err != nil {
			return nil, err
		}
		return nil, c.unlisten(socket.Path)
	}
	return nil, errUnknown
}

func portName(host string, port uint32) string { return host + " " + strconv.Itoa(int(port)) }

// gatewayAddress returns where a forwarded port listens. It is the loopback, whatever the
// client names, unless the administrator opens the node to its network with GatewayPorts.
func (c *connection) gatewayAddress(asked string) string {
	const loopback, everywhere = "127.0.0.1", ""
	clientChooses := c.settings.Is("gatewayports", "clientspecified")
	switch {
	case c.settings.Is("gatewayports", "yes"), clientChooses && asked == "*":
		return everywhere
	case clientChooses && asked != "localhost":
		return asked
	}
	return loopback
}

// listenPort takes connections to a port of the node for the client: ssh -R.
func (c *connection) listenPort(host string, port uint32) (reply []byte, err error) {
	if port := strconv.Itoa(int(port)); !c.rights.MayListen(host, port) || !c.settings.ForwardsPort(sshconfig.Remote, host, port) {
		return nil, errors.New("this key may not listen there")
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(c.gatewayAddress(host), strconv.Itoa(int(port))))
	if err != nil {
		return nil, err
	}
	bound := uint32(listener.Addr().(*net.TCPAddr).Port)
	if _, err := c.listen(portName(host, bound), func() (net.Listener, error) { return listener, nil }); err != nil {
		listener.Close()
		return nil, err
	}
	go c.accept(listener, "forwarded-tcpip", func(conn net.Conn) []byte {
		from := addressOf(conn.RemoteAddr())
		return ssh.Marshal(struct {
			Host       string
			Port       uint32
			Originator string
			From       uint32
		}{host, bound, from.Addr().String(), uint32(from.Port())})
	})
	if port == 0 {
		reply = ssh.Marshal(struct{ Port uint32 }{bound})
	}
	return reply, nil
}

func (c *connection) listenSocket(path string) error {
	if !c.rights.Forwarding || len(c.rights.Listen) > 0 || !c.settings.ForwardsSocket(sshconfig.Remote) {
		return errors.New("this key may not listen there")
	}
	listener, err := c.listen(path, func() (listener net.Listener, err error) {
		// The umask is the whole process's: no program may be started meanwhile.
		c.onMarkedThread(func() {
			defer syscall.Umask(syscall.Umask(c.settings.SocketMask()))
			if c.settings.Is("streamlocalbindunlink", "yes") {
				syscall.Unlink(path)
			}
			listener, err = net.Listen("unix", path)
		})
		return listener, err
	})
	if err != nil {
		return err
	}
	go c.accept(listener, "forwarded-streamlocal@openssh.com", func(net.Conn) []byte {
		return ssh.Marshal(struct{ Path, Reserved string }{path, ""})
	})
	return nil
}

// accept opens a channel to the client for every connection.
func (c *connection) accept(listener net.Listener, kind string, describe func(net.Conn) []byte) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		go func() {
			channel, requests, err := c.ssh.OpenChannel(kind, describe(conn))
			if err != nil {
				conn.Close()
				return
			}
			go ssh.DiscardRequests(requests)
			join(c.track(channel).limit(strings.Replace(kind, "auth-agent@openssh.com", "agent-connection", 1)), conn.(stream))
		}()
	}
}
