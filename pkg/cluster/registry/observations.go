package registry

import (
	"net/netip"
	"time"

	"github.com/corebox-os/corebox/pkg/model/permit"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

// Observations are the parts of a Status that noded's components contribute.
type Observations struct {
	Drain Drain `json:"drain,omitzero"`
	// Permit is what the node asks the coordinator for, or has got.
	Permit permit.Request `json:"permit,omitzero"`
	// Migration is the service, as GROUP/SERVICE, whose migration runs on after its deploy has failed.
	Migration string `json:"migration,omitempty"`
	// Unreachable lists the nodes that this one, a replica, cannot connect to.
	Unreachable []Unreachable `json:"unreachable,omitempty"`
	Backup      Backup        `json:"backup,omitzero"` // of the replica that leads the store
	// Warnings are the problems that leave the node healthy, by topic.
	Warnings map[string]string `json:"warnings,omitempty"`
	Usage    Usage             `json:"usage,omitzero"`
	// SoakChecks has the soaks whose time is over, of which the node is a canary: by group, or by the key of an upgrade's rollout.
	// A value is true once the findings are from checks that began after that time.
	SoakChecks map[string]bool `json:"soakChecks,omitempty"`
	// Tunnel has the node's public key for WireGuard.
	Tunnel tunnel.Report `json:"tunnel,omitzero"`
}

// Usage is how full a node's STATE and memory are, to within a few percentage points. A size is 0 if it is not known.
type Usage struct {
	DiskPercent   int    `json:"diskPercent"`
	DiskBytes     uint64 `json:"diskBytes"`
	MemoryPercent int    `json:"memoryPercent"`
	MemoryBytes   uint64 `json:"memoryBytes"`
}

// Backup is how far the store's scheduled backups have come.
type Backup struct {
	Snapshot time.Time `json:"snapshot,omitzero"` // the newest; the log of later writes follows it
	// MissingSince is the time of the oldest write that is in no backup, once that is a minute ago.
	MissingSince time.Time `json:"missingSince,omitzero"`
}

// ByOperator is in Drain.By while the node follows a DrainOrder.
const ByOperator = "operator"

// A Drain says why a node keeps its services out of DNS and templates.
type Drain struct {
	By []string `json:"by,omitempty"` // sorted: operator, restart, rollout, shutdown or update
	// Done says that the services have left the store, and that their clients have had their time.
	Done bool `json:"done,omitempty"`
}

// Unreachable is a live node that does not respond at the address that it advertises.
type Unreachable struct {
	Node    string     `json:"node"`
	Address netip.Addr `json:"address"`
	Reason  string     `json:"reason"`
}

// A DrainOrder is the value of a key below layout.Drains, which `nodectl drain` writes.
type DrainOrder struct {
	Joined time.Time `json:"joined"` // the node's, so that a later node of the same name is not drained
	Author string    `json:"author"`
	Time   time.Time `json:"time"`
}

// A LastVersion is the value of a key below layout.LastVersions.
type LastVersion struct {
	Version string `json:"version"`
	// Seen is the value of the node's layout.LastSeen. If that differs, the node has been up since.
	Seen time.Time `json:"seen"`
}
