// Package sshd is the SSH server of a node: public keys only, modern algorithms only. It
// serves what OpenSSH's clients ask for: shells, commands, SFTP, forwarding of ports,
// sockets and agents. The applet sshd calls it.
//
// Who does what:
//
//   - Server.Serve is the daemon. It accepts connections, bounds how many strangers there
//     are (package door), and starts one process for each connection. It reads nothing
//     from the network.
//   - Connect is that process. It is root until somebody has logged in, because it must
//     read their keys and become them. Then it moves into a systemd scope of its own and is
//     that user for good: shells, forwarded ports and sockets need no further check than the
//     kernel's. Restarting the daemon leaves it alone, and a crash in it ends one connection.
//   - SFTP runs in one more process, the applet sftp-server. Within the connection's it could
//     read /proc/self/mem, where the host's key is. A chroot is the exception; see assumeInChroot.
//
// OpenSSH keeps the part that reads from strangers apart from root with a monitor process,
// because it is written in C. golang.org/x/crypto/ssh does not hand out the signature that
// such a monitor would have to check, and without that it would be no protection.
package sshd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/login/internal/door"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
)

// A Server holds what the daemon and the processes of its connections have in common.
type Server struct {
	Root     string        // where etc/passwd, etc/ssh and the rest are; "/" but in tests
	HostKeys string        // the directory of the host's keys
	File     string        // is read in place of sshd_config and its drop-ins, if not empty
	Options  []string      // lines of sshd_config that come before all others
	Grace    time.Duration // in which somebody must have logged in; 0: LoginGraceTime
	Limit    int           // of connections that are logging in; 0: MaxStartups
	Patient  bool          // never bar an address, however often it fails
	Log      *logrus.Logger

	// Arguments make this program, run again, call Connect with its standard input, and
	// with file 3 as the one to report to. SFTP make it serve SFTP there.
	Arguments, SFTP []string

	config   sshconfig.Config // see Configure
	hostKeys keyFiles         // see LoadHostKeys; empty: each connection loads them
	service  service          // see ConfigureService
}

// What a connection's process reports to the daemon, once, when it knows.
const (
	reportWelcome = 'w' // somebody has logged in
	reportRefused = 'r' // no key fitted
)

func (s *Server) serve(ctx context.Context, l *lobby, listener net.Listener) error {
	defer context.AfterFunc(ctx, func() { listener.Close() })()
	for {
		conn, err := listener.Accept()
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return err
		case err != nil: // out of files or memory: let some connections end
			s.Log.WithError(err).Warn("cannot accept a connection")
			clock.Sleep(ctx, time.Second)
		default:
			l.current().admit(l, conn.(*net.TCPConn))
		}
	}
}

// A lobby holds the processes of those who have not logged in yet.
type lobby struct {
	sync.Mutex
	server    *Server // with the settings in force
	door      door.Door
	processes map[door.ID]*os.Process
	isPatient bool
	loggedIn  chan struct{} // holds one notice that somebody has
}

func newLobby(s *Server) *lobby {
	l := &lobby{processes: map[door.ID]*os.Process{}, loggedIn: make(chan struct{}, 1)}
	l.use(s)
	return l
}

// use puts the settings of s in force for new connections.
func (l *lobby) use(s *Server) {
	global := s.config.Global()
	s.applyLogLevel(global)
	l.Lock()
	defer l.Unlock()
	l.server = s
	l.isPatient = s.Patient || global.Is("persourcepenalties", "no")
	l.door.Limit = cmp.Or(s.Limit, global.Startups())
	l.door.PerSource = global.Number("persourcemaxstartups")
	l.door.Bits4, l.door.Bits6 = global.SourceBits()
}

func (l *lobby) current() *Server {
	l.Lock()
	defer l.Unlock()
	return l.server
}

// admit starts the process for a connection, if the door lets it in.
func (s *Server) admit(l *lobby, conn *net.TCPConn) {
	defer conn.Close() // the process has its own copy
	client, local := conn.RemoteAddr().(*net.TCPAddr).AddrPort(), conn.LocalAddr().(*net.TCPAddr).AddrPort()
	from := client.Addr().Unmap()
	log := s.Log.WithField("from", from)
	l.Lock()
	defer l.Unlock()
	id, evicted, err := l.door.Enter(from, time.Now())
	if err != nil {
		log.WithError(err).Warn("refused a connection")
		return
	}
	if evicted != 0 {
		l.processes[evicted].Kill()
	}
	cmd, report, err := s.start(conn)
	if err != nil {
		log.WithError(err).Error("cannot serve a connection")
		l.door.Leave(id)
		return
	}
	l.processes[id] = cmd.Process
	go func() {
		ended := func() {}
		if l.await(id, from, report) {
			ended = s.noteLogin(client, local)
		}
		cmd.Wait()
		ended()
	}()
}

// await waits for what a process has to say of its connection; when it ends, that is said
// as well.
func (l *lobby) await(id door.ID, from netip.Addr, report *os.File) (hasLoggedIn bool) {
	defer report.Close()
	outcome := make([]byte, 1)
	report.Read(outcome)
	if outcome[0] == reportWelcome {
		tasks.Wake(l.loggedIn)
	}
	l.Lock()
	defer l.Unlock()
	l.door.Leave(id)
	delete(l.processes, id)
	switch {
	case l.isPatient || outcome[0] == reportWelcome:
	case outcome[0] == reportRefused:
		l.door.Fail(from, door.CostOfRefusal, time.Now())
	default:
		l.door.Fail(from, door.CostOfSilence, time.Now())
	}
	return outcome[0] == reportWelcome
}

func (s *Server) start(conn *net.TCPConn) (*exec.Cmd, *os.File, error) {
	socket, err := conn.File()
	if err != nil {
		return nil, nil, err
	}
	defer socket.Close()
	settings, err := handover{s.config, s.hostKeys}.file()
	if err != nil {
		return nil, nil, err
	}
	defer settings.Close()
	report, reporter, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	defer reporter.Close()
	cmd := &exec.Cmd{
		Path: "/proc/self/exe", Args: s.Arguments, Env: append(os.Environ(), handoverVariable+"=1"),
		Stdin: socket, Stderr: os.Stderr, ExtraFiles: []*os.File{reporter, settings},
	}
	if err := cmd.Start(); err != nil {
		report.Close()
		return nil, nil, fmt.Errorf("cannot start a process for it: %w", err)
	}
	return cmd, report, nil
}
