package network

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/sirupsen/logrus"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/netx"
)

// A Helper is the process boxnet, which serves DNS and proxies ports while boxd is down.
type Helper struct {
	Socket  string           // where it listens; in a directory that does not survive a reboot
	Command func() *exec.Cmd // returns a command that calls RunHelper
}

const (
	helperFD      = 3           // boxnet's listening socket
	helperTimeout = time.Minute // for one update, which may include boxnet's start
	helperCheck   = time.Second // how often a boxnet without a boxd looks for its socket
)

type reply struct{ Error string }

// RunHelper is boxnet's main function. It serves one boxd at a time on the inherited socket,
// which is at path. It returns when no boxd is connected and either no container needs it
// or the socket has been removed.
func RunHelper(path string, log *logrus.Entry) error {
	file := os.NewFile(helperFD, path)
	inherited, err := net.FileListener(file)
	if err != nil {
		return fmt.Errorf("cannot use the socket that boxd passes: %w", err)
	}
	defer func() { _ = errors.Join(inherited.Close(), file.Close()) }()
	listener, ok := inherited.(*net.UnixListener)
	if !ok {
		return errors.New("cannot use the socket that boxd passes: it is not a unix socket")
	}
	lock, err := lockPID(path)
	if err != nil {
		log.WithError(err).Warn("cannot take the lock by which boxd would replace this boxnet if it hangs")
	}
	defer func() { _ = lock.Close() }()
	s := newService(log)
	defer s.close()
	for {
		_ = listener.SetDeadline(time.Now().Add(helperCheck))
		conn, err := listener.Accept()
		if err == nil {
			s.serve(conn)
		} else if !errors.Is(err, os.ErrDeadlineExceeded) { // out of file descriptors, for now
			log.WithError(err).Warn("cannot accept a connection from boxd")
			time.Sleep(helperCheck)
		}
		if _, err := os.Stat(path); s.idle() || errors.Is(err, fs.ErrNotExist) {
			return nil
		}
	}
}

func (s *service) serve(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	for in, out := json.NewDecoder(conn), json.NewEncoder(conn); ; {
		var u update
		if in.Decode(&u) != nil {
			return
		}
		var r reply
		if err := s.apply(u); err != nil {
			r.Error = err.Error()
		}
		if out.Encode(r) != nil {
			return
		}
	}
}

// errHelperLost means that the connection failed, as opposed to the update.
var errHelperLost = errors.New("lost the connection to boxnet")

// A helperConn is boxd's connection to boxnet.
type helperConn struct {
	conn    net.Conn
	socket  string
	timeout time.Duration
	replies chan reply
	lost    context.Context // done when the connection has ended
}

// dial connects to a running boxnet.
func (h *Helper) dial() (*helperConn, error) {
	conn, err := netx.DialUnix(h.Socket)
	if err != nil {
		return nil, err
	}
	lost, lose := context.WithCancel(context.Background())
	c := &helperConn{conn: conn, socket: h.Socket, timeout: helperTimeout, replies: make(chan reply, 1), lost: lost}
	go func() {
		defer lose()
		for in := json.NewDecoder(conn); ; {
			var r reply
			if in.Decode(&r) != nil {
				return
			}
			c.replies <- r
		}
	}()
	return c, nil
}

// start starts a boxnet and connects to it.
func (h *Helper) start() (*helperConn, error) {
	socket, err := h.listen()
	if err != nil {
		return nil, fmt.Errorf("cannot create %s: %w", h.Socket, err)
	}
	defer func() { _ = socket.Close() }()
	log, err := os.OpenFile(h.Socket+".log", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }()
	c, err := h.dial()
	if err != nil {
		return nil, err
	}
	cmd := h.Command()
	cmd.ExtraFiles, cmd.Stderr, cmd.Dir, cmd.SysProcAttr = []*os.File{socket}, log, "/", &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		c.close()
		return nil, fmt.Errorf("cannot start boxnet: %w", err)
	}
	go func() { _ = cmd.Wait() }()
	return c, nil
}

// listen binds the socket through its directory's descriptor, since the path may be too long
// for a socket address.
func (h *Helper) listen() (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(h.Socket), 0o700); err != nil {
		return nil, err
	}
	dir, err := os.Open(filepath.Dir(h.Socket))
	if err != nil {
		return nil, err
	}
	defer func() { _ = dir.Close() }()
	_ = os.Remove(h.Socket) // if it stays, bind says so
	l, err := net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(h.Socket))})
	if err != nil {
		return nil, err
	}
	l.SetUnlinkOnClose(false)
	defer func() { _ = l.Close() }()
	return l.File()
}

// apply kills a boxnet that does not respond, so that the caller starts another.
func (c *helperConn) apply(u update) error {
	deadline := time.Now().Add(c.timeout)
	err := c.exchange(u, deadline)
	if !errors.Is(err, errHelperLost) || time.Now().Before(deadline) {
		return err
	}
	if failed := killHelper(c.socket); failed != nil {
		return errors.Join(err, failed)
	}
	select {
	case <-c.lost.Done(): // or the caller would dial it again
	case <-time.After(c.timeout):
	}
	return err
}

func (c *helperConn) exchange(u update, deadline time.Time) error {
	ctx, cancel := context.WithDeadline(c.lost, deadline)
	defer cancel()
	_ = c.conn.SetWriteDeadline(deadline)
	if err := json.NewEncoder(c.conn).Encode(u); err != nil {
		return fmt.Errorf("%w: %v", errHelperLost, err)
	}
	select {
	case r := <-c.replies:
		if r.Error != "" {
			return errors.New(r.Error)
		}
		return nil
	case <-ctx.Done():
		return errHelperLost
	}
}

func (c *helperConn) close() { _ = c.conn.Close() }

// lockPID lets killHelper find this process. Unlike a PID file, a lock cannot outlive it.
func lockPID(socket string) (*os.File, error) {
	file, err := os.OpenFile(socket+".lock", os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return nil, err
	}
	return file, unix.FcntlFlock(file.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_RDLCK})
}

func killHelper(socket string) error {
	file, err := os.Open(socket + ".lock")
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	holder := unix.Flock_t{Type: unix.F_WRLCK}
	if err := unix.FcntlFlock(file.Fd(), unix.F_GETLK, &holder); err != nil || holder.Pid <= 0 {
		return err
	}
	return unix.Kill(int(holder.Pid), unix.SIGKILL)
}
