package sshd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/login/authorized"
	"github.com/corebox-os/corebox/pkg/login/session"
	"github.com/corebox-os/corebox/pkg/login/session/scope"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
)

// A connection is the state of the one that this process serves.
type connection struct {
	server   *Server
	log      *logrus.Entry
	from     netip.AddrPort
	to       netip.AddrPort
	socket   net.Conn
	ssh      *ssh.ServerConn
	person   session.Person
	rights   authorized.Rights
	settings sshconfig.Settings
	start    chan func()   // run on the thread that carries the mark of person
	sessions chan struct{} // holds one value for each open session
	activity activity
	authInfo string // the file of ExposeAuthInfo

	sync.Mutex
	listeners map[string]net.Listener // forwarded ports and sockets, by what the client calls them
	isClosed  bool
}

// Connect serves the connection that this process was started for, and returns with it.
// report is for the daemon; see Server.Arguments.
func (s *Server) Connect(socket, report *os.File) error {
	defer report.Close()
	unix.CloseOnExec(int(report.Fd())) // AuthorizedKeysCommand runs while it is open
	conn, err := net.FileConn(socket)
	if err != nil {
		return fmt.Errorf("cannot use standard input as a connection: %w", err)
	}
	defer conn.Close()
	if err := leaveStandardInput(); err != nil {
		return err
	}
	c := &connection{server: s, start: make(chan func()), listeners: map[string]net.Listener{}}
	c.from, c.to = addressOf(conn.RemoteAddr()), addressOf(conn.LocalAddr())
	c.log = s.Log.WithField("from", c.from.Addr())

	c.socket = conn
	global := s.config.Global()
	if tcp, ok := conn.(*net.TCPConn); ok {
		tcp.SetKeepAlive(global.Is("tcpkeepalive", "yes"))
	}
	if s.hostKeys.Private == nil {
		if _, err := s.LoadHostKeys(); err != nil {
			return fmt.Errorf("cannot load the host keys: %w", err)
		}
	}
	door := &doorman{connection: c}
	config, err := door.config()
	if err != nil {
		return fmt.Errorf("cannot load the host keys: %w", err)
	}
	if grace := cmp.Or(s.Grace, global.Time("logingracetime")); grace != 0 {
		conn.SetDeadline(time.Now().Add(grace))
	}
	server, channels, requests, err := ssh.NewServerConn(conn, config)
	if err != nil {
		if door.tried > 0 {
			report.Write([]byte{reportRefused})
		}
		door.explain(err)
		return nil
	}
	conn.SetDeadline(time.Time{})
	report.Write([]byte{reportWelcome})
	report.Close()
	c.ssh = server
	if err := c.become(); err != nil {
		return err
	}
	defer c.log.Info("logged out")

	if c.settings.Is("exposeauthinfo", "yes") {
		if err := c.exposeKeys(door.proven); err != nil {
			c.log.WithError(err).Warn("cannot write the file of ExposeAuthInfo")
		}
		defer os.Remove(c.authInfo)
	}
	c.sessions = make(chan struct{}, c.settings.Number("maxsessions"))
	c.markPackets(false)
	c.watchActivity()
	go c.answer(requests)
	go c.checkClient()
	for channel := range channels {
		go c.open(channel)
	}
	c.closeListeners()
	return nil
}

// leaveStandardInput makes sure that the connection ends when it is closed.
func leaveStandardInput() error {
	null, err := os.Open(os.DevNull)
	if err != nil {
		return err
	}
	defer null.Close()
	return unix.Dup3(int(null.Fd()), 0, 0)
}

func addressOf(a net.Addr) netip.AddrPort {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.AddrPort{}
	}
	address := tcp.AddrPort()
	return netip.AddrPortFrom(address.Addr().Unmap(), address.Port())
}

// become makes this process the person's who has logged in, in a scope of its own.
func (c *connection) become() error {
	// The service may be protected from the memory killer; what people start is not.
	os.WriteFile("/proc/self/oom_score_adj", []byte("0"), 0)
	id := make(chan uint32)
	go func() {
		id <- c.person.Mark()
		for start := range c.start {
			start()
		}
	}()
	from := c.from.Addr().String()
	if err := scope.Enter(context.Background(), <-id, c.person.UID, "Session of "+c.person.Name+" from "+from); err != nil {
		c.log.WithError(err).Warn("cannot create a scope; the session stays in sshd.service")
	}
	if dir := c.settings.Chroot(c.person.User); dir != "" {
		return c.assumeInChroot(dir)
	}
	return c.person.Assume()
}

// onMarkedThread runs do on the thread that carries the mark of the person, one at a time.
func (c *connection) onMarkedThread(do func()) {
	done := make(chan struct{})
	c.start <- func() {
		defer close(done)
		do()
	}
	<-done
}

func (c *connection) open(channel ssh.NewChannel) {
	switch channel.ChannelType() {
	case "session":
		c.serveSession(channel)
	case "direct-tcpip":
		c.openPort(channel)
	case "direct-streamlocal@openssh.com":
		c.openSocket(channel)
	default:
		channel.Reject(ssh.UnknownChannelType, "unknown channel type")
	}
}

// endpoints returns the addresses and ports of both ends, as SSH_CONNECTION has them.
func (c *connection) endpoints() string {
	return fmt.Sprintf("%s %d %s %d", c.from.Addr(), c.from.Port(), c.to.Addr(), c.to.Port())
}

// markPackets gives the connection the class of IPQoS.
func (c *connection) markPackets(isInteractive bool) {
	socket, ok := c.socket.(*net.TCPConn)
	if !ok || c.settings["ipqos"] == nil {
		return
	}
	level, option := unix.IPPROTO_IP, unix.IP_TOS
	if c.to.Addr().Is6() {
		level, option = unix.IPPROTO_IPV6, unix.IPV6_TCLASS
	}
	if raw, err := socket.SyscallConn(); err == nil {
		raw.Control(func(fd uintptr) { unix.SetsockoptInt(int(fd), level, option, c.settings.TypeOfService(isInteractive)) })
	}
}

// exposeKeys writes the file of ExposeAuthInfo.
func (c *connection) exposeKeys(keys []ssh.PublicKey) error {
	f, err := os.CreateTemp("", "sshauth.")
	if err != nil {
		return err
	}
	c.authInfo = f.Name()
	for _, key := range keys {
		fmt.Fprintf(f, "publickey %s %s\n", key.Type(), encode(key))
	}
	return f.Close()
}

// listen adds a listener under a name, unless the connection is over.
func (c *connection) listen(name string, open func() (net.Listener, error)) (net.Listener, error) {
	c.Lock()
	defer c.Unlock()
	if c.isClosed || c.listeners[name] != nil {
		return nil, errors.New("already in use")
	}
	listener, err := open()
	if err == nil {
		c.listeners[name] = listener
	}
	return listener, err
}

// unlisten closes the listener with a name. It fails if there is none.
func (c *connection) unlisten(name string) error {
	c.Lock()
	defer c.Unlock()
	listener := c.listeners[name]
	if listener == nil {
		return errors.New("nothing listens there")
	}
	delete(c.listeners, name)
	listener.Close()
	return nil
}

func (c *connection) closeListeners() {
	c.Lock()
	defer c.Unlock()
	c.isClosed = true
	for _, listener := range c.listeners {
		listener.Close() // removes a socket's file
	}
}
