// Package shim stands by one process of a container: it holds its terminal or its pipes,
// writes its log, shows its output to whoever is attached, and notes how it ended. The
// engine may stop, or be replaced by an update, meanwhile.
//
// It makes the process itself, with package runtime (docs/adr/0014-shim-launches.md).
// There is one shim for each process, so it has to be small. The applet boxshim calls Run;
// everything else in here is for the engine.
package shim

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/runtime"
)

// shim is the state of a running one.
type shim struct {
	Config
	dir      string
	launcher func(*Config, runtime.Launch) (runtime.Process, error)
	clients  clients
	log      *logger

	screen  *os.File // the terminal's other end; nil without
	held    held
	stdin   *os.File // nil when there is none
	outputs []output
	copying sync.WaitGroup
}

type output struct {
	file *os.File
	kind byte
	name string
}

// Run starts what the engine says on in (see Start), answers on out, closes both, and returns when
// the process has ended and its end is noted in the folder.
func Run(dir string, in io.ReadCloser, out io.WriteCloser) error {
	return (&shim{dir: dir, launcher: (*Config).launch}).run(in, out)
}

func (s *shim) run(in io.ReadCloser, out io.WriteCloser) error {
	pid, failed := s.obey(in, out)
	if pid == 0 {
		return failed
	}
	if failed != nil {
		unix.Kill(pid, unix.SIGKILL)
	}
	in.Close()
	out.Close()
	for _, out := range s.outputs {
		s.copying.Go(func() { s.copy(out) })
	}
	status, err := wait(pid)
	if err != nil {
		return err
	}
	ended := time.Now()
	s.held.release()
	s.clients.hurry()
	s.log.hurry()
	wait := lastWords
	if s.Exec != nil && s.screen == nil {
		wait = execLastWords
	}
	for _, out := range s.outputs { // others may still hold the other end of a pipe
		out.file.SetReadDeadline(time.Now().Add(wait))
	}
	s.copying.Wait()
	s.log.drain()
	line := fmt.Sprintf("%d %d\n", exitCode(status), ended.UnixNano())
	err = os.WriteFile(filepath.Join(s.dir, exitFile), []byte(line), 0o600) // read when the shim is gone, and never after a power cut
	s.clients.close()
	return errors.Join(failed, err)
}

// lastWords is how long others that hold the other end may still print. The children of an exec
// outlive it, and get as long as from Docker.
const lastWords, execLastWords = 10 * time.Millisecond, 2 * time.Second

func (s *shim) start() (p runtime.Process, err error) {
	if s.Log != "" {
		if s.log, err = openLog(s.Log, s.LogPlain, s.LogSize, s.LogFiles); err != nil {
			return p, err
		}
		if err := s.log.configure(&s.Config); err != nil {
			return p, err
		}
	}
	// What the process leaves is ours then, not the machine's first process's.
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return p, fmt.Errorf("cannot become a subreaper: %w", err)
	}
	if err := s.clients.listen(s.dir); err != nil {
		return p, err
	}
	l := runtime.Launch{Bundle: s.dir, Detach: true}
	if !s.Terminal {
		if l.Streams, err = s.pipes(); err != nil {
			return p, err
		}
		for _, file := range l.Streams {
			defer file.Close()
		}
		return s.launcher(&s.Config, l)
	}
	l.ConsoleSocket = filepath.Join(s.dir, consoleSocket)
	console, err := listen(l.ConsoleSocket)
	if err != nil {
		return p, err
	}
	defer unix.Close(console)
	if p, err = s.launcher(&s.Config, l); err != nil {
		return p, err
	}
	return p, s.take(console)
}

// pipes returns the standard streams of a process without a terminal.
func (s *shim) pipes() (theirs []*os.File, err error) {
	theirs = make([]*os.File, 3)
	if s.Stdin {
		theirs[Stdin], s.stdin, err = os.Pipe()
	} else {
		theirs[Stdin], err = os.OpenFile(os.DevNull, os.O_RDWR, 0)
	}
	if err != nil {
		return nil, err
	}
	for _, out := range []output{{kind: Stdout, name: "stdout"}, {kind: Stderr, name: "stderr"}} {
		if out.file, theirs[out.kind], err = os.Pipe(); err != nil {
			return nil, err
		}
		s.outputs = append(s.outputs, out)
	}
	return theirs, nil
}

// take receives the terminal that the runtime has sent.
func (s *shim) take(console int) error {
	conn, _, err := unix.Accept4(console, unix.SOCK_CLOEXEC)
	if err != nil {
		return err
	}
	defer unix.Close(conn)
	rights := make([]byte, unix.CmsgSpace(4))
	_, n, _, _, err := unix.Recvmsg(conn, make([]byte, 4096), rights, unix.MSG_CMSG_CLOEXEC)
	if err != nil {
		return fmt.Errorf("cannot receive the terminal: %w", err)
	}
	messages, err := unix.ParseSocketControlMessage(rights[:n])
	if err != nil || len(messages) != 1 {
		return errors.New("cannot receive the terminal: none was sent")
	}
	fds, err := unix.ParseUnixRights(&messages[0])
	if err != nil {
		return err
	}
	if err := unix.SetNonblock(fds[0], true); err != nil {
		return err
	}
	s.screen = os.NewFile(uintptr(fds[0]), "terminal")
	s.stdin = s.screen
	s.outputs = []output{{s.screen, Stdout, "stdout"}}
	if s.Loose {
		if err := loosen(fds[0]); err != nil {
			return fmt.Errorf("cannot detach the terminal from PID 1: %w", err)
		}
	}
	return s.resize(s.Columns, s.Rows)
}

func (s *shim) resize(columns, rows uint16) error {
	if s.screen == nil || columns == 0 || rows == 0 {
		return nil
	}
	raw, err := s.screen.SyscallConn() // Fd would make it blocking
	if err != nil {
		return err
	}
	size := &unix.Winsize{Col: columns, Row: rows}
	var failed error
	err = raw.Control(func(fd uintptr) { failed = unix.IoctlSetWinsize(int(fd), unix.TIOCSWINSZ, size) })
	return errors.Join(err, failed)
}

// wait returns how a process ended, and buries all others that its container left.
func wait(pid int) (status unix.WaitStatus, err error) {
	for {
		ended, err := unix.Wait4(-1, &status, 0, nil)
		if ended == pid {
			return status, nil
		}
		if err != nil && err != unix.EINTR {
			return 0, fmt.Errorf("cannot wait for the process %d: %w", pid, err)
		}
	}
}

func exitCode(status unix.WaitStatus) int {
	if status.Signaled() {
		return 128 + int(status.Signal())
	}
	return syscall.WaitStatus(status).ExitStatus()
}
