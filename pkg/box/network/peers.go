package network

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/box/confine"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

// This file collects the servers outside an application that its containers connect to. The kernel's lists end with a
// container's network namespace, so they are copied to memory and to a file. All but Connections need the caller to hold mu.

// connectionsFile is in an application's directory.
const connectionsFile = "connections.json"

// peers is what outlasts the containers.
type peers struct {
	connections    map[string]entrance.Connections // by application
	lastPublishers map[uint16]string               // the application whose container has last given up a port of the host
}

func newPeers() peers {
	return peers{connections: map[string]entrance.Connections{}, lastPublishers: map[uint16]string{}}
}

func localOf(application string) projectdir.Local {
	return projectdir.Local{Root: nodeRoot(), Group: application}
}

// Connections returns what is known of an application's containers, also of those that have exited.
func (n *Networks) Connections(application string) entrance.Connections {
	n.mu.Lock()
	defer n.mu.Unlock()
	members := n.membersOf(application)
	if len(members) > 0 && entrance.Read(localOf(application)) == entrance.Closed {
		n.noteContacts(application, members)
	}
	c := n.connectionsOf(application)
	c.Databases = n.withDatabasesOf(members, c.Databases)
	return c
}

// noteLastConnections comes BEFORE a member is forgotten.
func (n *Networks) noteLastConnections(m *member) {
	application := m.limit.application
	if !slices.Contains(n.membersOf(application), m) {
		return
	}
	for _, port := range m.hostPorts() {
		n.peers.lastPublishers[port] = application
	}
	if m.entrance.State == entrance.Closed {
		n.noteContacts(application, []*member{m})
	}
	c := n.connectionsOf(application)
	c.Databases = n.withDatabasesOf([]*member{m}, c.Databases)
	n.keepConnections(application, c)
}

// noteContacts is for a closed entrance.
func (n *Networks) noteContacts(application string, members []*member) {
	c := n.connectionsOf(application)
	for _, m := range members {
		if len(m.addresses()) == 0 {
			continue
		}
		servers, err := n.outsidePeers(m, confine.WhileClosed)
		var found []entrance.Peer
		for address := range servers {
			found = append(found, entrance.Peer{Service: m.limit.service, Address: address})
		}
		c.WhileClosed = c.WhileClosed.With(found)
		if err != nil || m.watch != watchesAll {
			c.WhileClosed.IsIncomplete = true
		}
	}
	n.keepConnections(application, c)
}

// forgetContacts comes before an entrance is closed again.
func (n *Networks) forgetContacts(application string) {
	c := n.connectionsOf(application)
	c.WhileClosed = entrance.Contacts{}
	n.keepConnections(application, c)
}

func (n *Networks) withDatabasesOf(members []*member, earlier []entrance.DatabaseUse) []entrance.DatabaseUse {
	uses, now := slices.Clone(earlier), time.Now()
	for _, m := range members {
		if m.watch == watchesNothing {
			continue
		}
		servers, err := n.outsidePeers(m, confine.Databases)
		if err != nil {
			n.log.WithError(err).WithField("container", m.id).Warn("cannot tell which databases the container uses")
		}
		for address, age := range servers {
			uses = append(uses, entrance.DatabaseUse{Container: m.id, Address: address, Last: now.Add(-age)})
		}
	}
	return entrance.LatestUses(uses, now)
}

func (n *Networks) outsidePeers(m *member, list confine.PeerList) (map[netip.AddrPort]time.Duration, error) {
	namespace, err := os.Open(m.namespace)
	if err != nil {
		return nil, fmt.Errorf("cannot open the network namespace of %s: %w", m.name, err)
	}
	defer func() { _ = namespace.Close() }() // it was only read
	servers, err := list.Read(namespace)
	maps.DeleteFunc(servers, func(server netip.AddrPort, _ time.Duration) bool { return n.isOwnServer(m.limit.application, server) })
	return servers, err
}

// isOwnServer reports whether an address leads to a container of an application, or did before that container exited.
func (n *Networks) isOwnServer(application string, server netip.AddrPort) bool {
	isOwn := slices.ContainsFunc(n.leases, func(l lease) bool { return l.Address == server.Addr() && strings.HasPrefix(l.Replica, application+"/") })
	isPublished := n.peers.lastPublishers[server.Port()] == application
	for _, m := range n.membersOf(application) {
		isOwn = isOwn || slices.Contains(m.addresses(), server.Addr())
		isPublished = isPublished || slices.Contains(m.hostPorts(), server.Port())
	}
	return isOwn || isPublished && isOfHost(server.Addr())
}

// hostPorts returns the TCP ports that the member has on the host.
func (m *member) hostPorts() (ports []uint16) {
	for _, p := range m.published {
		if !p.udp {
			ports = append(ports, p.host.Port())
		}
	}
	return ports
}

func isOfHost(address netip.Addr) bool {
	all, _ := net.InterfaceAddrs() // then the server counts as outside
	return slices.ContainsFunc(all, func(a net.Addr) bool {
		prefix, err := netip.ParsePrefix(a.String())
		return err == nil && prefix.Addr() == address
	})
}

// connectionsOf reads the file only once, because a full disk may keep it from being written.
func (n *Networks) connectionsOf(application string) entrance.Connections {
	c, isLoaded := n.peers.connections[application]
	if isLoaded {
		return c
	}
	if jsonfile.Read(localOf(application).Path(connectionsFile), &c) != nil { // most applications have none
		c = entrance.Connections{}
	}
	if entrance.Read(localOf(application)) == entrance.Closed { // by an earlier engine, since which containers may have exited
		c.WhileClosed.IsIncomplete = true
	}
	n.peers.connections[application] = c
	return c
}

func (n *Networks) keepConnections(application string, c entrance.Connections) {
	if reflect.DeepEqual(c, n.peers.connections[application]) {
		return
	}
	n.peers.connections[application] = c
	err := jsonfile.Write(localOf(application).Path(connectionsFile), c, 0o600)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // the application may have been removed
		n.log.WithError(err).WithField("application", application).Warn("cannot store which servers the application connects to")
	}
}

// A watch says which lists the rules in a member's network namespace fill.
type watch int

const (
	watchesNothing watch = iota
	watchesDatabases
	watchesAll
)

// wantedWatch is watchesNothing without an address, because such a member may have the host's network namespace.
func (m *member) wantedWatch(s entrance.State) watch {
	switch {
	case len(m.addresses()) == 0:
		return watchesNothing
	case s == entrance.Closed:
		return watchesAll
	}
	return watchesDatabases
}

// setWatch only logs a failure, which must not keep a container from starting. The next change tries again.
func (n *Networks) setWatch(m *member, wanted watch) {
	if wanted == m.watch || wanted == watchesNothing {
		return
	}
	namespace, err := os.Open(m.namespace)
	if err == nil {
		err = errors.Join(confine.Watch(namespace, wanted == watchesAll), namespace.Close())
	}
	if err != nil {
		n.log.WithError(err).WithField("container", m.id).Warn("cannot observe where the container connects to")
		return
	}
	m.watch = wanted
}
