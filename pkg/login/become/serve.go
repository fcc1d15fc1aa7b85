package become

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"slices"
	"syscall"

	"github.com/sirupsen/logrus"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/login/confined"
	"github.com/corebox-os/corebox/pkg/login/session"
)

// A Server is the privileged side.
type Server struct {
	Root  fs.FS  // has etc/passwd and etc/group
	Group string // whose members may call, unless sudoers says otherwise
	Log   *logrus.Logger
}

// Serve answers one call: it runs the command and tells the client how it ended.
func (s *Server) Serve(conn *net.UnixConn) error {
	c, err := s.identify(conn)
	answer := func(result Result) error {
		if c.policy != nil {
			result.Warnings = c.warnings()
		}
		return json.NewEncoder(conn).Encode(result)
	}
	if err != nil {
		s.Log.WithError(err).Warn("refused")
		return answer(Result{Code: 1, Error: err.Error()})
	}
	caller := session.Person{User: c.caller.User}
	request, files, err := receive(conn)
	defer func() {
		for _, f := range files {
			f.Close()
		}
	}()
	if err != nil {
		return fmt.Errorf("cannot read the request of %s: %w", caller.Name, err)
	}
	if request.List || request.Validate {
		result, err := c.inquire(request)
		if err != nil {
			result = Result{Code: 1, Error: err.Error()}
		}
		return answer(result)
	}
	as := cmp.Or(request.User, c.policy.DefaultTarget(c.caller))
	if request.Group != "" {
		as = cmp.Or(request.User, caller.Name) + ":" + request.Group
	}
	log := s.Log.WithFields(logrus.Fields{"user": caller.Name, "as": as, "command": redact(request.Command), "in": request.Dir})
	cmd, err := c.prepare(request, files)
	if err != nil {
		log.WithError(err).Warn("refused")
		return answer(Result{Code: codeOf(err), Error: err.Error()})
	}
	log.Info("runs")
	caller.Mark() // the audit trail goes on to say who it was
	if err := cmd.Start(); err != nil {
		return answer(Result{Code: codeOf(err), Error: fmt.Sprintf("cannot run %s: %v", cmd.Path, reason(err))})
	}
	for _, f := range files {
		f.Close()
	}
	files = nil
	ended := make(chan struct{})
	go passSignals(conn, cmd.Process.Pid, ended)
	cmd.Wait()
	close(ended)
	status := cmd.ProcessState.Sys().(syscall.WaitStatus)
	code := status.ExitStatus()
	if status.Signaled() {
		code = 128 + int(status.Signal())
	}
	// A client that is gone wants no answer.
	answer(Result{Code: code})
	return nil
}

// identify finds out from the kernel who calls, and whether they may.
func (s *Server) identify(conn *net.UnixConn) (call, error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return call{}, err
	}
	var peer *unix.Ucred
	var peerErr, confinement error
	if err := raw.Control(func(fd uintptr) {
		peer, peerErr = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
		if peerErr == nil {
			confinement = confined.Check(int(fd), peer)
		}
	}); err != nil {
		return call{}, err
	}
	if peerErr != nil {
		return call{}, peerErr
	}
	db, err := account.Read(s.Root)
	if err != nil {
		return call{}, err
	}
	user, err := db.FindUID(peer.Uid)
	if err != nil {
		return call{}, err
	}
	c := call{db: db, policy: loadPolicy(s.Root, s.Group), caller: describe(db, user)}
	c.caller.HasTerminal = hasTerminal(peer.Pid)
	if !c.policy.Knows(c.caller) {
		return c, fmt.Errorf("%s is not in the group %s", user.Name, s.Group)
	}
	if confinement != nil {
		return c, fmt.Errorf("cannot serve %s: %w", user.Name, confinement)
	}
	return c, checkAccount(s.Root, user.Name)
}

// passSignals sends the command, and what it started, the signals that the client got. When
// the client is gone, that is a hang-up. What a command that has ended left running hears
// nothing.
func passSignals(conn *net.UnixConn, pid int, ended <-chan struct{}) {
	for number := make([]byte, 1); ; {
		_, err := conn.Read(number)
		select {
		case <-ended:
			return
		default:
		}
		if err != nil {
			unix.Kill(-pid, unix.SIGHUP)
			unix.Kill(-pid, unix.SIGCONT)
			return
		}
		relayed := []syscall.Signal{unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM, unix.SIGUSR1, unix.SIGUSR2, unix.SIGSTOP, unix.SIGCONT}
		if signal := syscall.Signal(number[0]); slices.Contains(relayed, signal) {
			unix.Kill(-pid, signal)
		}
	}
}

// codeOf gives the codes that shells have for a program that they cannot run.
func codeOf(err error) int {
	switch {
	case errors.Is(err, errNoProgram), errors.Is(err, fs.ErrNotExist):
		return 127
	case errors.Is(err, fs.ErrPermission):
		return 126
	}
	return 1
}

func reason(err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return pathErr.Err
	}
	return err
}
