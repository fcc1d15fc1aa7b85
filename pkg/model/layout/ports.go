package layout

// The keys that decide on the ports of a cluster of one node. Everybody reads them; only operators write them.
const (
	// PortsClosed exists while the node's firewall may have closed the cluster's ports. Its value is the
	// node's registry.Status.Version, because a node that has fallen back to release 0.8.0 leaves the key behind.
	PortsClosed = Root + "ports-closed"
	// Expected + LEASE is an empty key under that lease, while a server is being installed that will join.
	Expected = Root + "expected/"
)
