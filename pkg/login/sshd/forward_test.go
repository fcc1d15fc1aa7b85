package sshd

import (
	"errors"
	"net"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"
)

// An offer is a channel that a client opens. It is gone by the time that it is accepted.
type offer struct {
	kind     string
	data     []byte
	accepted bool
}

func (o *offer) ChannelType() string                      { return o.kind }
func (o *offer) ExtraData() []byte                        { return o.data }
func (o *offer) Reject(ssh.RejectionReason, string) error { return nil }

func (o *offer) Accept() (ssh.Channel, <-chan *ssh.Request, error) {
	o.accepted = true
	return nil, nil, errors.New("gone")
}

func TestWhatALoginMayForward(t *testing.T) {
	g := newGate(t)
	key := g.newKey()
	t.Chdir(g.root) // a socket's path must be short
	port, err := net.Listen("tcp", "127.0.0.1:0")
	g.try(err)
	defer func() { _ = port.Close() }()
	socket, err := net.Listen("unix", "target")
	g.try(err)
	defer func() { _ = socket.Close() }()
	type address struct {
		Host string
		Port uint32
	}
	target := ssh.Marshal(address{"127.0.0.1", uint32(addressOf(port.Addr()).Port())})

	for _, row := range []struct{ options, settings, want string }{
		{"", "", "-L -Lsocket -R -Rsocket"},
		{"no-port-forwarding", "", ""},
		{`permitopen="127.0.0.1:1"`, "", "-R -Rsocket"},
		{`permitopen="127.0.0.1:*"`, "", "-L -R -Rsocket"},
		{`permitlisten="1"`, "", "-L -Lsocket"},
		{"", "DisableForwarding yes", ""},
		{"", "AllowTcpForwarding local", "-L -Lsocket"},
		{"", "AllowTcpForwarding remote", "-R -Rsocket"},
		{"", "AllowStreamLocalForwarding no", "-L -R"},
		{"", "PermitOpen " + port.Addr().String(), "-L -R -Rsocket"},
		{"", "PermitOpen 127.0.0.1:1\nPermitListen 1", ""},
	} {
		g.write(ownKeys, row.options+" "+listing(key))
		g.write(settingsFile, row.settings)
		c := g.expect(key, ssh.Config{}, true)
		c.listeners, c.start = map[string]net.Listener{}, make(chan func())
		go func() {
			for do := range c.start {
				do()
			}
		}()
		var allowed []string
		open := func(name, kind string, data []byte) {
			o := &offer{kind: kind, data: data}
			c.open(o)
			if o.accepted {
				allowed = append(allowed, name)
			}
		}
		listen := func(name, kind string, data []byte) {
			if _, err := c.serveRequest(&ssh.Request{Type: kind, Payload: data}); err == nil {
				allowed = append(allowed, name)
			}
		}
		open("-L", "direct-tcpip", append(target, ssh.Marshal(address{})...))
		open("-Lsocket", "direct-streamlocal@openssh.com", append(ssh.Marshal(struct{ Path string }{"target"}), ssh.Marshal(address{})...))
		listen("-R", "tcpip-forward", ssh.Marshal(address{"localhost", 0}))
		listen("-Rsocket", "streamlocal-forward@openssh.com", ssh.Marshal(struct{ Path string }{"listener"}))
		c.closeListeners()
		close(c.start)
		if got := strings.Join(allowed, " "); got != row.want {
			t.Errorf("%q and %q allow %q, want %q", row.options, row.settings, got, row.want)
		}
	}
}

func TestForwardedPortsStayOnLoopback(t *testing.T) {
	g := newGate(t)
	key := g.newKey()
	g.write(ownKeys, listing(key))
	for settings, want := range map[string]string{
		"":                             "127.0.0.1,127.0.0.1,127.0.0.1",
		"GatewayPorts clientspecified": ",192.0.2.1,127.0.0.1",
		"GatewayPorts yes":             ",,",
	} {
		g.write(settingsFile, settings)
		c := g.expect(key, ssh.Config{}, true)
		if got := c.gatewayAddress("*") + "," + c.gatewayAddress("192.0.2.1") + "," + c.gatewayAddress("localhost"); got != want {
			t.Errorf("%q listens on %q, want %q", settings, got, want)
		}
	}
}
