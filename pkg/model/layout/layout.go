// Package layout names the keys, the roles and the ports of a cluster. Table says of each key what it holds, who may use it,
// which event it gets and whether it is saved. Readers ignore the fields that they do not know, so a release may add some
// without a new format.
package layout

// Format is the value of FormatKey. A node does not act on a store with another one.
const Format = "1"

// What a node keeps on disk about its cluster. Package local names the other files in StateDir.
const (
	StateDir  = "/var/lib/corebox/cluster"
	StateFile = StateDir + "/state.json" // a local.State
)

// A Role is an organization (O) in the subject of a certificate.
type Role string

// The roles. A local client without a certificate is an Application.
const (
	Operator    Role = "operator"    // everything
	Node        Role = "node"        // an Application that also has the rights that Table names
	Application Role = "application" // reads, and writes outside Reserved
	Reader      Role = "reader"      // reads
	Deployer    Role = "deployer"    // a Reader that also sets the groups in its certificate, through a replica's noded
	Exec        Role = "exec"        // beside Deployer: runs commands in the services of those groups
	Upgrader    Role = "upgrader"    // beside Reader, for a workstation's timer: sends releases to the nodes
	Replica     Role = "replica"     // kvd, on the peer port
	Engine      Role = "engine"      // the Docker API and nothing else, for box migrate
	// Kubernetes is the role of kube-apiserver. It may use only KubernetesKeys, so that a server with the wrong prefix fails
	// instead of storing Secrets where applications read them.
	Kubernetes Role = "kubernetes"
)

// TunnelInterface is the WireGuard interface between the nodes.
const TunnelInterface = "corebox-wg"

// The TCP ports of a node.
const (
	EnginePort  = 2376
	ClientPort  = 2379
	PeerPort    = 2380
	JoinPort    = 2381
	InspectPort = 2382 // shows the node's logs and containers to operators
)

// Permits tell the reboot lock what the cluster's upgrades have decided. Nodes are named by their machine IDs.
type Permits struct {
	// AreRequired says that a node which follows a channel reboots only with a permit.
	AreRequired bool `json:"required,omitempty"`
	// Versions has the version that each node of the present batch may reboot into.
	Versions map[string]string `json:"versions,omitempty"`
	// Failed are the nodes that an upgrade goes on without, even if they still hold the lock.
	Failed []string `json:"failed,omitempty"`
}
