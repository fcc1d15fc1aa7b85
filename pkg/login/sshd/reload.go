package sshd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/login/sshconfig"
)

// A daemon is a Server with its listeners, which a reload replaces.
type daemon struct {
	address   string // overrides those of sshd_config
	lobby     *lobby
	listeners map[sshconfig.Endpoint]net.Listener
}

// Run listens, serves connections until ctx ends, and reads the configuration and the host keys again whenever reload
// delivers. Settings that Check refuses are not taken. ready is called with the host keys each
// time that new settings are in force. Configure and LoadHostKeys must have been called.
func (s *Server) Run(ctx context.Context, address string, reload <-chan os.Signal, ready func([]ssh.Signer)) error {
	d := daemon{address: address, lobby: newLobby(s), listeners: map[sshconfig.Endpoint]net.Listener{}}
	defer d.closeExcept(nil)
	s, err := d.start(ctx, s)
	if err != nil {
		return fmt.Errorf("cannot listen: %w", err)
	}
	s.announce(ctx)
	defer s.checkFirstBootLater(ctx)()
	// Not waited for: a home directory on a server that is down can block it without end.
	go d.lobby.keepStandby(ctx)
	for {
		keys, err := s.hostKeys.signers(nil)
		if err != nil {
			return err
		}
		ready(keys)
		next := d.awaitChange(ctx, s, reload)
		if next == nil {
			return nil
		}
		if next != s {
			s = next
			s.announce(ctx)
		}
	}
}

// start listens, if need be with the settings of the last run, and returns the server that is in force.
func (d *daemon) start(ctx context.Context, s *Server) (*Server, error) {
	err := d.listenSafely(ctx, s)
	if err == nil {
		return s, nil
	}
	last := s.withLastSettings(err)
	if last == nil {
		return nil, err
	}
	if _, err := last.LoadHostKeys(); err != nil {
		return nil, err
	}
	d.lobby.use(last)
	return last, d.listen(ctx, last)
}

// awaitChange returns the server that is in force after the next reload, or nil when ctx has ended. Settings that
// were refused at the start are tried again meanwhile, because their address or interface may be yet to come.
func (d *daemon) awaitChange(ctx context.Context, s *Server, reload <-chan os.Signal) *Server {
	for {
		var retry <-chan time.Time
		if s.service.isWaiting {
			retry = time.After(retryInterval)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-reload:
			next, err := d.reload(ctx, s)
			if err != nil {
				s.Log.WithError(err).Error("cannot reload; the settings stay as they were")
				return s
			}
			return next
		case <-retry:
		}
		next := s.successor()
		if _, err := next.loadSafely(); err != nil {
			continue
		}
		if err := d.replace(ctx, s, next); err != nil {
			stays := new(*s)
			stays.service.refusal, stays.service.isWaiting = err, false // each attempt closes the listeners for a moment
			return stays
		}
		return next
	}
}

func (d *daemon) reload(ctx context.Context, old *Server) (*Server, error) {
	next := old.successor()
	next.service.logins = nil // a reload is judged by who is logged in now
	warnings, err := next.Check()
	for _, warning := range warnings {
		old.Log.Warn(warning)
	}
	if err != nil {
		return nil, err
	}
	return next, d.replace(ctx, old, next)
}

// replace puts new settings in force. After an error, the old ones are.
func (d *daemon) replace(ctx context.Context, old, next *Server) error {
	if _, err := next.LoadHostKeys(); err != nil {
		return err
	}
	d.lobby.use(next)
	if err := d.listenSafely(ctx, next); err != nil {
		d.lobby.use(old)
		return errors.Join(err, d.listen(ctx, old))
	}
	next.Log.Info("reloaded")
	return nil
}

// listenSafely is listen, but also fails if the way in depends on an address that could not be opened.
func (d *daemon) listenSafely(ctx context.Context, s *Server) error {
	if err := d.listen(ctx, s); err != nil {
		return err
	}
	wanted := s.endpoints(d.address)
	s.service.listening = slices.DeleteFunc(slices.Clone(wanted), func(e sshconfig.Endpoint) bool { return d.listeners[e] == nil })
	if !s.service.isOn || s.service.refusal != nil || len(s.service.listening) == len(wanted) {
		return nil
	}
	if err := s.checkReach(s.service.listening); err != nil {
		return fmt.Errorf("cannot open all addresses, and with the others %w", err)
	}
	return nil
}

// listen opens the addresses of s that are not open, and closes the others. It fails only if no
// address is left.
func (d *daemon) listen(ctx context.Context, s *Server) error {
	endpoints := s.endpoints(d.address)
	d.closeExcept(endpoints)
	var failures []error
	for _, e := range endpoints {
		if d.listeners[e] != nil {
			continue
		}
		listener, err := listen(e, d.address == "")
		if err != nil {
			failures = append(failures, err)
			continue
		}
		d.listeners[e] = listener
		s.Log.WithField("address", listener.Addr()).Info("listening")
		go func() { _ = s.serve(ctx, d.lobby, listener) }() // until it is closed
	}
	if len(d.listeners) == 0 {
		return errors.Join(failures...)
	}
	for _, err := range failures {
		s.Log.WithError(err).Error("cannot listen")
	}
	return nil
}

func (d *daemon) closeExcept(wanted []sshconfig.Endpoint) {
	for e, listener := range d.listeners {
		if !slices.Contains(wanted, e) {
			_ = listener.Close() // the end of the context may have been first
			delete(d.listeners, e)
		}
	}
}
