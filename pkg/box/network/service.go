package network

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
)

// The types below are the protocol between boxd and boxnet. A boxnet outlives an upgrade of
// boxd, so fields may be added but never renamed.

// An update changes what a service knows.
type update struct {
	Hosts    map[string]*host // by container ID; nil removes one
	Complete bool             // every other container is removed
}

// A host is a running container, as far as DNS and port proxies need to know it.
type host struct {
	Name      string
	Endpoints []endpoint // in the order in which names are looked up
	DNS       *dnsConfig // nil if it does not use the embedded server
	Proxies   []proxyConfig
	Confined  bool // all its networks are internal
	Sealed    bool // it may reach nothing outside its application
}

type endpoint struct {
	NetworkID, Network string
	Addresses          []netip.Addr
	Names              []string // besides the container's name
	Links              []string // NAME:ALIAS
}

type dnsConfig struct {
	Namespace string       // path of the network namespace
	Upstream  []netip.Addr // empty for the host's servers
	Redirect  bool         // listen on other ports than 53, behind nftables rules
}

type proxyConfig struct {
	UDP      bool
	From, To netip.AddrPort
}

// A backend applies updates: a service in this process, or the connection to one in boxnet.
type backend interface {
	apply(update) error
	close()
}

// A service runs the embedded DNS servers and the port proxies of all containers.
type service struct {
	log *logrus.Entry

	applying  sync.Mutex // taken BEFORE mu
	resolvers map[string]*resolver
	proxies   map[string]map[proxyConfig]*proxy

	mu    sync.RWMutex
	hosts map[string]*host // never changed in place
}

func newService(log *logrus.Entry) *service {
	return &service{log: log, resolvers: map[string]*resolver{}, proxies: map[string]map[proxyConfig]*proxy{}, hosts: map[string]*host{}}
}

// apply does as much of an update as it can. Sockets that are still wanted stay open.
func (s *service) apply(u update) error {
	s.applying.Lock()
	defer s.applying.Unlock()
	changes := map[string]*host{}
	s.mu.Lock()
	if u.Complete {
		for id := range s.hosts {
			changes[id] = nil
		}
	}
	maps.Copy(changes, u.Hosts)
	maps.Copy(s.hosts, changes)
	maps.DeleteFunc(s.hosts, func(_ string, h *host) bool { return h == nil })
	s.mu.Unlock()

	s.redirect(changes)
	for id, h := range changes { // first, because a port may pass to another container
		s.stop(id, h)
	}
	var errs []error
	deadline := time.Now().Add(bindTimeout)
	for id, h := range changes {
		if h != nil {
			errs = append(errs, s.start(id, h, deadline))
		}
	}
	return errors.Join(errs...)
}

// stop closes the sockets that h, which may be nil, does not want.
func (s *service) stop(id string, h *host) {
	if h == nil || h.DNS == nil {
		s.resolvers[id].close()
		delete(s.resolvers, id)
	}
	for config, p := range s.proxies[id] {
		if h == nil || !slices.Contains(h.Proxies, config) {
			_ = p.Close()
			delete(s.proxies[id], config)
		}
	}
	if h == nil {
		delete(s.proxies, id)
	}
}

func (s *service) start(id string, h *host, deadline time.Time) error {
	var errs []error
	if h.DNS != nil && s.resolvers[id] == nil {
		r, err := s.startResolver(id, h.DNS)
		s.resolvers[id], errs = r, append(errs, err)
	}
	if s.proxies[id] == nil {
		s.proxies[id] = map[proxyConfig]*proxy{}
	}
	for _, config := range h.Proxies {
		if s.proxies[id][config] != nil {
			continue
		}
		p, err := startProxy(config, deadline)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		s.proxies[id][config] = p
	}
	return errors.Join(errs...)
}

// idle reports whether no container depends on the service.
func (s *service) idle() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, h := range s.hosts {
		if h.needsService() {
			return false
		}
	}
	return true
}

func (h *host) needsService() bool { return h != nil && (h.DNS != nil || len(h.Proxies) > 0) }

func (s *service) close() { _ = s.apply(update{Complete: true}) } // removing cannot fail
