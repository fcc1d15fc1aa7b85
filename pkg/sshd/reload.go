package sshd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/internal/login/sshconfig"
)

// A daemon is a Server with its listeners, which a reload replaces.
type daemon struct {
	address   string // overrides those of sshd_config
	lobby     *lobby
	listeners map[sshconfig.Endpoint]net.Listener
}

// Run is Listen and ServeAll, and reads the configuration and the host keys again whenever reload
// delivers. Settings that Check refuses are not taken. ready is called with the host keys each
// time that new settings are in force. Configure and LoadHostKeys must have been called.
func (s *Server) Run(ctx context.Context, address string, reload <-chan os.Signal, ready func([]ssh.Signer)) error {
	d := daemon{address: address, lobby: newLobby(s), listeners: map[sshconfig.Endpoint]net.Listener{}}
	defer d.closeExcept(nil)
	if err := d.listen(ctx, s); err != nil {
		return fmt.Errorf("cannot listen: %w", err)
	}
	// Not waited for: a home directory on a server that is down can block it without end.
	go d.lobby.keepStandby(ctx)
	for {
		keys, err := s.hostKeys.signers(nil)
		if err != nil {
			return err
		}
		ready(keys)
		select {
		case <-ctx.Done():
			return nil
		case <-reload:
		}
		next, err := d.reload(ctx, s)
		if err != nil {
			s.Log.WithError(err).Error("cannot reload; the settings stay as they were")
			continue
		}
		s = next
		s.Log.Info("reloaded")
	}
}

func (d *daemon) reload(ctx context.Context, old *Server) (*Server, error) {
	next := new(*old)
	warnings, err := next.Check()
	for _, warning := range warnings {
		old.Log.Warn(warning)
	}
	if err != nil {
		return nil, err
	}
	if _, err := next.LoadHostKeys(); err != nil {
		return nil, err
	}
	d.lobby.use(next)
	if err := d.listen(ctx, next); err != nil {
		d.lobby.use(old)
		return nil, errors.Join(err, d.listen(ctx, old))
	}
	return next, nil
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
