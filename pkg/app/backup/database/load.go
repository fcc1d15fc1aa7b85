package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"time"

	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/reconcile/engine"
)

// This file loads a dump into a new instance of a service.

// instancePatience is how long its server may take to start, and to stop.
const instancePatience = 10 * time.Minute

// A Loading is a dump, with what was saved beside it.
type Loading struct {
	Description
	Dump   func(context.Context, io.Writer) error
	Extras string // a directory on the node with the entries that Owns has rejected. It need not exist
	Notef  func(string, ...any)
	// IsCopy says that the dump is of another application. The server then gets the Account and the passwords of its own variables.
	// Load sets it too if those variables have changed since the dump.
	IsCopy bool
	// Subscriptions are resumed after the load. Only a dump of a server that stands still can have them.
	Subscriptions []Subscription
	// OnGap, if set, makes the load go on after errors. It gets the client's message about each.
	OnGap func(message string)
}

// Load takes a container that was just started with an empty data directory in a mount. It loads the dump, moves the
// extras into that directory, and proves that the server starts on the result. It leaves the container stopped, and
// describes the NEW server, whose directory may be another.
func Load(ctx context.Context, boxd client.APIClient, containerID string, l Loading) (Description, error) {
	if err := l.Check(); err != nil {
		return Description{}, err
	}
	d, err := instance{boxd: boxd, id: containerID, kind: l.kind()}.load(ctx, l)
	if err != nil {
		return Description{}, fmt.Errorf("cannot load the dump of %s: %w", l.Engine, cmp.Or(context.Cause(ctx), err))
	}
	return d, nil
}

// Verify waits until a server that was started on restored files has recovered them, and responds. It leaves the
// container stopped, and describes the NEW server. If there is a dump, the unlogged tables get its rows.
func Verify(ctx context.Context, boxd client.APIClient, containerID string, d Loading) (Description, error) {
	if err := d.Check(); err != nil {
		return Description{}, err
	}
	now, err := instance{boxd: boxd, id: containerID, kind: d.kind(), isBranching: d.NeedsTimeline}.conclude(ctx, d)
	if err != nil {
		return Description{}, fmt.Errorf("cannot start %s on the restored files: %w", d.Engine, cmp.Or(context.Cause(ctx), err))
	}
	return now, nil
}

// An instance is a container in which we expect a kind of server.
type instance struct {
	boxd client.APIClient
	id   string
	kind *kind

	isBranching bool // the server is not ready before its recovery has ended
}

func (i instance) load(ctx context.Context, l Loading) (d Description, err error) {
	if i.kind.method != Dump {
		return d, errors.New("that engine has no dumps")
	}
	s, err := i.await(ctx)
	if err != nil {
		return d, err
	}
	dir, err := s.dirOnNode()
	if err != nil {
		return d, err
	}
	early, late, err := l.extras()
	if err != nil {
		return d, err
	}
	if len(early) > 0 {
		if err := i.restart(ctx, s, func() error { return dir.receive(l.Extras, early) }); err != nil {
			return d, err
		}
		s, err = i.await(ctx)
		if err != nil {
			return d, err
		}
	}
	l.IsCopy = l.IsCopy || s.HasOtherAccounts(l.Description)
	if err := s.feed(ctx, l); err != nil {
		return d, err
	}
	if err := i.restart(ctx, s, func() error { return dir.receive(l.Extras, late) }); err != nil {
		return d, err
	}
	return i.conclude(ctx, Loading{})
}

// conclude waits for the server, counts its tables if it can log in, and stops it. files describes the server that has written its files.
func (i instance) conclude(ctx context.Context, files Loading) (Description, error) {
	s, err := i.awaitResponse(ctx)
	if err != nil {
		return Description{}, err
	}
	if s.isLoggedIn && len(files.Unlogged) > 0 && files.Dump != nil {
		refill := func(ctx context.Context, dump io.Reader) error { return refillPostgres(ctx, s, dump) }
		if err := s.stream(ctx, files, refill); err != nil { // the description says which tables are still empty
			files.Notef("cannot take the rows of unlogged tables from the dump: %v", err)
		}
	}
	if s.isLoggedIn {
		if err := s.countTables(ctx); err != nil {
			return Description{}, fmt.Errorf("cannot list its tables: %w", err)
		}
	}
	if s.isLoggedIn && i.kind.renew != nil && s.HasOtherAccounts(files.Description) {
		s.HasNewPassword, err = i.kind.renew(ctx, s, files.Account)
		if err != nil {
			return Description{}, fmt.Errorf("cannot set the password of its variables: %w", err)
		}
	}
	if i.kind.method != Dump { // only a trial starts a server without dumps, and discards its files
		return s.Description, nil
	}
	return s.Description, i.stop(ctx, s)
}

// feed streams the dump into the client.
func (s *Server) feed(ctx context.Context, l Loading) error {
	return s.stream(ctx, l, func(ctx context.Context, dump io.Reader) error { return s.kind.load(ctx, s, l, dump) })
}

// stream fails unless the dump is whole, and its reader succeeds.
func (s *Server) stream(ctx context.Context, l Loading, read func(context.Context, io.Reader) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.notef = l.Notef
	reader, writer := io.Pipe()
	failed := make(chan error, 1)
	go func() {
		defer close(failed)
		err := s.kind.whole(writer, func(w io.Writer) error { return l.Dump(ctx, w) })
		if ctx.Err() == nil { // otherwise the client has failed first
			failed <- err
		}
		writer.CloseWithError(err)
	}()
	err := read(ctx, reader)
	if err == nil {
		_, err = io.Copy(io.Discard, reader) // for the verdict of l.Dump
	}
	cancel()
	_ = reader.Close() // it does not fail
	return cmp.Or(<-failed, err)
}

// await returns the real server, after a login. It also returns it with an obstacle.
func (i instance) await(ctx context.Context) (s *Server, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, instancePatience, fmt.Errorf("the server has not started within %v", instancePatience))
	defer cancel()
	err = engine.Await(ctx, func() (bool, error) {
		c, err := inspect(ctx, i.boxd, i.id)
		if err != nil {
			return false, err
		}
		if !c.State.Running {
			return false, fmt.Errorf("the container has exited with code %d", c.State.ExitCode)
		}
		at := slices.IndexFunc(c.servers, func(s *Server) bool { return s.kind.method == i.kind.method })
		if at < 0 || c.servers[at].isTemporary() {
			return false, nil
		}
		s = c.servers[at]
		if i.isBranching && c.has(path.Join(s.Dir, recoverySignal)) {
			return false, nil
		}
		err = s.connect(ctx)
		if errors.Is(err, errStarting) {
			return false, nil
		}
		if s.kind != i.kind && s.kind.method == Dump {
			return false, fmt.Errorf("the service now runs %s", s.Engine)
		}
		if err == nil {
			s.Method = s.kind.method
		}
		return true, err
	})
	return s, err
}

// awaitResponse needs no login, because the restored accounts may have other passwords than the container's variables.
func (i instance) awaitResponse(ctx context.Context) (*Server, error) {
	s, err := i.await(ctx)
	if errors.As(err, new(obstacle)) { // the server may have only begun to listen, so it must get this far twice
		time.Sleep(time.Second)
		s, err = i.await(ctx)
	}
	if errors.As(err, new(obstacle)) {
		return s, nil
	}
	return s, err
}

// restart makes a change while the container is stopped.
func (i instance) restart(ctx context.Context, s *Server, change func() error) error {
	if err := i.stop(ctx, s); err != nil {
		return err
	}
	if err := change(); err != nil {
		return err
	}
	_, err := i.boxd.ContainerStart(ctx, i.id, client.ContainerStartOptions{})
	return err
}

// stop signals the server itself first, because a script around it may not pass the container's stop signal on.
func (i instance) stop(ctx context.Context, s *Server) error {
	ctx, cancel := context.WithTimeoutCause(ctx, instancePatience, fmt.Errorf("the server has not stopped within %v", instancePatience))
	defer cancel()
	if !s.process.isAlive() {
		return errors.New("the server has exited")
	}
	if err := unix.Kill(s.process.pid, s.kind.shutdown); err != nil {
		return fmt.Errorf("cannot stop the server: %w", err)
	}
	if err := engine.Await(ctx, func() (bool, error) { return !s.process.isAlive(), nil }); err != nil {
		return err
	}
	if _, err := i.boxd.ContainerStop(ctx, i.id, client.ContainerStopOptions{Timeout: new(10)}); err != nil {
		return err
	}
	c, err := inspect(ctx, i.boxd, i.id)
	if err != nil {
		return err
	}
	wasInit := s.process.pid == s.container.init.pid
	if c.State.OOMKilled || wasInit && c.State.ExitCode != 0 {
		return fmt.Errorf("the server has not stopped cleanly: its container has exited with code %d", c.State.ExitCode)
	}
	return nil
}
