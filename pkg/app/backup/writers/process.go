package writers

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// This file has both sides of the process that observes. It serves a socket, and exits when that is removed.

// Verb is the helper's verb for Serve. Its arguments are the group and the paths.
const Verb = "watch-writers"

const (
	// abandonedAfter ends the process of an upgrade that has never closed its application.
	abandonedAfter = time.Hour
	// patience is how long a request may take.
	patience = time.Minute
)

type request struct{ Resets bool }

type response struct {
	Log      Log
	Failures []string // of the paths that the log lacks
}

// An Observer is the process of one group, whether it runs or not.
type Observer struct{ Local projectdir.Local }

func (o Observer) socket() string {
	return filepath.Join(o.Local.Root, project.RunDir, "writers", o.Local.Group, "socket")
}

// withAddress gives the socket a name that is short enough.
func (o Observer) withAddress(use func(*net.UnixAddr) error) error {
	dir, err := os.Open(filepath.Dir(o.socket()))
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }() // it is only a directory
	return use(&net.UnixAddr{Net: "unix", Name: fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(o.socket()))})
}

// Start returns when all paths are observed. It takes the place of an earlier process.
func (o Observer) Start(ctx context.Context, paths []string) error {
	cmd := exec.Command("/proc/self/exe", slices.Concat(helpercall.HelperArgs(), []string{Verb, o.Local.Group}, paths)...)
	cmd.Args[0], cmd.Dir, cmd.SysProcAttr = "box", "/", &syscall.SysProcAttr{Setsid: true}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() })() // it may have exited

	_, err = output.Read(make([]byte, 1))
	go func() { _ = cmd.Wait() }() // it usually outlives this process
	if err != nil {
		return errors.New("the process that observes has exited")
	}
	return nil
}

// Stop may be repeated.
func (o Observer) Stop() error { return os.RemoveAll(filepath.Dir(o.socket())) }

// Reset forgets the changes so far.
func (o Observer) Reset() error {
	_, err := o.ask(request{Resets: true})
	return err
}

// Log returns all changes since Reset. After an error it still has those of the paths that are observed.
func (o Observer) Log() (Log, error) { return o.ask(request{}) }

func (o Observer) ask(r request) (Log, error) {
	var reply response
	err := o.withAddress(func(address *net.UnixAddr) error {
		conn, err := net.DialUnix(address.Net, nil, address)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()            // the response has told
		_ = conn.SetDeadline(time.Now().Add(patience)) // it is open
		if err := gob.NewEncoder(conn).Encode(r); err != nil {
			return err
		}
		return gob.NewDecoder(conn).Decode(&reply)
	})
	if err != nil {
		return nil, fmt.Errorf("the process that observes is gone, as after a reboot: %w", err)
	}
	for _, failure := range reply.Failures {
		err = errors.Join(err, errors.New(failure))
	}
	return reply.Log, err
}

// Serve is the other side of Start. classify says whose a container is, and may be called from several goroutines.
// It calls ready when it observes.
func (o Observer) Serve(paths []string, classify func(container string) Set, ready func()) error {
	var s server
	for _, path := range paths {
		w, err := startWatch(path, classify)
		if err != nil {
			s.failures = append(s.failures, err.Error())
			continue
		}
		defer w.close()
		s.watches = append(s.watches, w)
	}
	listener, err := o.listen()
	if err != nil {
		return err
	}
	defer func() { _ = listener.Close() }() // nothing is written to it
	own, err := os.Stat(o.socket())
	if err != nil {
		return err
	}
	ready()
	for needed := time.Now(); time.Since(needed) < abandonedAfter; {
		_ = listener.SetDeadline(time.Now().Add(time.Second)) // it is open
		if conn, err := listener.Accept(); err == nil {
			s.respond(conn)
		}
		if now, err := os.Stat(o.socket()); err != nil || !os.SameFile(own, now) {
			return nil
		}
		if entrance.IsClosed(o.Local) {
			needed = time.Now()
		}
	}
	return nil
}

func (o Observer) listen() (listener *net.UnixListener, err error) {
	if err := o.Stop(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Dir(filepath.Dir(o.socket())), 0o755); err != nil {
		return nil, err
	}
	if err := os.Mkdir(filepath.Dir(o.socket()), 0o700); err != nil {
		return nil, err
	}
	err = o.withAddress(func(address *net.UnixAddr) (err error) {
		listener, err = net.ListenUnix(address.Net, address)
		return err
	})
	if err != nil {
		return nil, err
	}
	listener.SetUnlinkOnClose(false) // its address has expired
	return listener, nil
}

type server struct {
	watches  []*watch
	failures []string
}

func (s server) respond(conn net.Conn) {
	defer func() { _ = conn.Close() }()            // the client notices a failure
	_ = conn.SetDeadline(time.Now().Add(patience)) // it is open
	var r request
	if gob.NewDecoder(conn).Decode(&r) != nil {
		return
	}
	reply := response{Log: Log{}, Failures: slices.Clone(s.failures)}
	for _, w := range s.watches {
		if r.Resets {
			w.reset()
		}
		if err := w.addTo(reply.Log); err != nil {
			reply.Failures = append(reply.Failures, err.Error())
		}
	}
	_ = gob.NewEncoder(conn).Encode(reply) // the client notices that
}
