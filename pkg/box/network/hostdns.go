package network

import "errors"

// musl asks all servers of resolv.conf at once, and takes the first response. On a cluster's node, another server's NXDOMAIN
// could beat noded. So the containers on the host's network get one server, at Resolver in the host's namespace, which asks
// the host's servers in order. Unlike noded alone, it still resolves other names while noded is down.

// hostID stands for all of those containers in an update.
const hostID = "host"

// ServeOnHost is Serve for a container on the host's network, until End.
func (n *Networks) ServeOnHost(id string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hostClients[id] = true
	if err := n.sync(hostID); err != nil {
		return errors.Join(err, n.endOnHost(id))
	}
	return nil
}

// ServesOnHost reports whether ServeOnHost has succeeded for a container.
func (n *Networks) ServesOnHost(id string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.hostClients[id]
}

// endOnHost stops the server with its last container. The caller holds mu.
func (n *Networks) endOnHost(id string) error {
	if !n.hostClients[id] {
		return nil
	}
	delete(n.hostClients, id)
	return n.sync(hostID)
}

// describeHost returns nil if no container needs the server. The caller holds mu.
func (n *Networks) describeHost() *host {
	if len(n.hostClients) == 0 {
		return nil
	}
	return &host{DNS: &dnsConfig{Namespace: "/proc/thread-self/ns/net"}}
}
