package daemon

import (
	"io"
	"log"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/kv/config"
	"github.com/corebox-os/corebox/pkg/kv/tlsfile"
)

// openDoors opens all listeners, before the data is touched.
func (s *service) openDoors() (err error) {
	c := s.config
	split := len(c.ListenHTTP) > 0 // gRPC and HTTP have their own addresses
	if s.clients, err = s.openList(nil, "client", c.ListenClient, s.client, true, !split); err != nil {
		return err
	}
	if s.clients, err = s.openList(s.clients, "client", c.ListenHTTP, s.client, false, true); err != nil {
		return err
	}
	if s.monitors, err = s.openList(nil, "metrics", c.ListenMetrics, s.client, false, true); err != nil {
		return err
	}
	s.peers, err = s.openList(nil, "peer", c.ListenPeer, s.peer, false, true)
	return err
}

// openList adds the doors of urls to doors. With and without TLS there may be two URLs for
// one address, which is one door.
func (s *service) openList(doors []*door, name string, urls config.URLs, keeper *tlsfile.Keeper, grpc, http bool) ([]*door, error) {
	byAddress := map[string]*door{}
	for _, u := range urls {
		address, shared := sharedAddress(u, urls)
		bound := u
		if shared {
			bound = &url.URL{Scheme: "https", Host: address}
		}
		d := byAddress[address]
		if d == nil {
			listener, err := listen(bound, s.config.ReusePort)
			if err != nil {
				return doors, err
			}
			d = &door{Listener: listener, name: name, log: s.log, keeper: keeper, guard: s.guard}
			if grpc {
				d.grpc = newQueue(listener.Addr())
			}
			if http {
				d.http = newQueue(listener.Addr())
			}
			byAddress[address], doors = d, append(doors, d)
		}
		if isSecure(u) {
			d.tls = keeper.Server(d.protocols)
		} else if shared {
			d.loopback = true
		} else {
			d.plain = true
		}
	}
	return doors, nil
}

// serveHTTP serves whoever comes through the doors for HTTP.
func (s *service) serveHTTP(doors []*door, handler http.Handler) *http.Server {
	web := &http.Server{Handler: handler, ReadHeaderTimeout: 5 * time.Minute, ErrorLog: log.New(io.Discard, "", 0)}
	for _, d := range doors {
		go func() { s.failed <- d.run() }()
		if d.http != nil {
			go web.Serve(d.http) // ends with Close or Shutdown only
		}
	}
	return web
}

func (s *service) closeDoors() {
	for _, d := range slices.Concat(s.clients, s.peers, s.monitors) {
		d.Close()
	}
}

func (s *service) reportDoor(d *door) {
	traffic := "grpc+http"
	switch {
	case d.http == nil:
		traffic = "grpc"
	case d.grpc == nil:
		traffic = "http"
	}
	log := s.log.WithFields(logrus.Fields{"traffic": traffic, "address": d.Addr().String()})
	if d.tls != nil {
		log.Info("serving client traffic securely")
	}
	if d.plain {
		log.Info("serving client traffic insecurely; this is strongly discouraged!")
	}
}
