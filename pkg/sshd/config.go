package sshd

import (
	"context"
	"errors"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/internal/sshconfig"
)

// Configure reads sshd_config below Root, and returns the settings that are not carried out.
// In the process of a connection it takes what the daemon read.
func (s *Server) Configure() (warnings []error, err error) {
	if os.Getenv(handoverVariable) != "" {
		h, err := receiveHandover()
		s.config, s.hostKeys = h.Config, h.HostKeys
		return nil, err
	}
	if s.config, warnings, err = sshconfig.Load(s.files()); err != nil {
		return warnings, err
	}
	if c := s.transport(); len(c.Ciphers) == 0 || len(c.KeyExchanges) == 0 {
		return warnings, errors.New("no supported algorithm is left in Ciphers or KexAlgorithms")
	}
	return warnings, nil
}

// Listen opens the configured addresses, or else the one given. An address need not be
// assigned yet: the daemon may start before DHCP has finished.
func (s *Server) Listen(address string) ([]net.Listener, error) {
	endpoints, config := []sshconfig.Endpoint{{Network: "tcp", Address: address}}, net.ListenConfig{}
	if address == "" {
		endpoints, config.Control = s.config.Global().Endpoints(), freeBind
	}
	var listeners []net.Listener
	var failures []error
	for _, e := range endpoints {
		if listener, err := config.Listen(context.Background(), e.Network, e.Address); err != nil {
			failures = append(failures, err)
		} else {
			listeners = append(listeners, listener)
		}
	}
	if listeners == nil {
		return nil, errors.Join(failures...)
	}
	for _, err := range failures {
		s.Log.WithError(err).Error("cannot listen")
	}
	return listeners, nil
}

func freeBind(_, _ string, socket syscall.RawConn) error {
	var failure error
	err := socket.Control(func(fd uintptr) { failure = unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_FREEBIND, 1) })
	return errors.Join(err, failure)
}
