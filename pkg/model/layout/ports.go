package layout

// The keys that decide on the ports of a cluster of one node. Everybody reads them; only operators write them.
const (
	// PortsClosed exists while the node's firewall may have closed the cluster's ports. Its value is the
	// node's registry.Status.Version, so that nobody waits for a version that the node no longer runs.
	PortsClosed = Root + "ports-closed"
	// Expected + LEASE is an empty key under that lease, while a server is being installed that will join.
	Expected = Root + "expected/"
)
