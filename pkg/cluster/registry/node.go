// Package registry reads and writes the records of a cluster's nodes.
//
// This package is meant for other programs too: see docs/development/go-library.md.
package registry

import (
	"net/netip"
	"time"

	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/labels"
)

// A Node is a member of the cluster, running or not.
type Node struct {
	Name    string     `json:"name"` // a DNS label
	Address netip.Addr `json:"address"`
	Labels  Labels     `json:"labels,omitempty"`
	Replica bool       `json:"replica"` // it runs kvd; otherwise it is a watcher
	Joined  time.Time  `json:"joined"`

	// SecondAddress is its address of the other family, on a dual stack. Only DNS uses it.
	SecondAddress netip.Addr `json:"secondAddress,omitzero"`

	ID        string `json:"id"` // of its public key; see pki.KeyID
	MachineID string `json:"machineID"`
	// Moves counts address changes. A copy of the node's disk falls behind in it.
	Moves     int  `json:"moves,omitempty"`
	WatchOnly bool `json:"watchOnly,omitempty"` // it never gets a replica
	Leaving   bool `json:"leaving,omitempty"`   // its removal has begun

	// Lost says that it had a replica before a restore, and has not returned. Unlike the Reservation
	// of that name, it stays when another node gets the seat.
	Lost bool `json:"lost,omitempty"`

	// Granted are those of Labels that an operator chose, and not the node when it joined.
	// Only they earn it a secret.
	Granted Labels `json:"granted,omitempty"`
	// Admitted says that an operator has given it its name, or has confirmed that name. Only then are its Declared labels granted.
	Admitted bool `json:"admitted,omitempty"`
	// Declared are the labels that corebox.yaml has set, even if an operator has changed them since.
	Declared Labels `json:"declared,omitempty"`
	// EditedDuring is the commit that the cluster was following when an operator last changed one of those. It does not undo that.
	EditedDuring string `json:"editedDuring,omitempty"`

	// KeySerial is the Trust.Serial at which the cluster accepted its key.
	KeySerial int64 `json:"keySerial,omitempty"`
	// FormerIDs are those of its earlier keys, while their certificates may still be valid.
	FormerIDs []string `json:"formerIDs,omitempty"`
	// DownSince is kept for watchers, and only while Settings.ReapAfter is set.
	DownSince time.Time `json:"downSince,omitzero"`
}

// A Status is what a running node reports. It is rewritten only when it changes, and
// disappears with the node's lease.
type Status struct {
	BootID   string   `json:"bootID"`
	Version  string   `json:"version"`
	Problems []string `json:"problems,omitempty"` // empty when healthy
	Update   string   `json:"update,omitempty"`   // updated's state
	Trust    int64    `json:"trust"`              // the Trust.Serial that it has installed

	// Pin is the version that its updater is pinned to. UpdateWait says why the updater does nothing now.
	Pin        string `json:"pin,omitempty"`
	UpdateWait string `json:"updateWait,omitempty"`

	// Findings are what the node has found. Problems and Warnings are the same as text.
	Findings []finding.Finding `json:"findings,omitempty"`

	Observations

	// Secrets has the versions of secrets that the node was given: true if it is in use, false if
	// the node failed to write it or to restart its users.
	Secrets map[string]bool `json:"secrets,omitzero"`
	// Compose is the node's level of abilities; see project.OwnAbility.
	Compose int `json:"compose,omitempty"`
	// Architecture is named as in OCI images.
	Architecture string `json:"architecture,omitempty"`
}

// An Entry is a node with its status, which is nil while the node is down or cut off.
type Entry struct {
	Node
	Status *Status `json:"status"`
}

// Labels select nodes for groups.
type Labels = labels.Labels

// MaxLabels is how many labels a node may have.
const MaxLabels = labels.Max

// CheckName accepts a lower-case DNS label (RFC 1123).
func CheckName(name string) error { return labels.CheckName(name) }

// Facts returns what a selector is matched against: the node's labels, with its name, machine ID and role.
func (n Node) Facts() Labels { return n.Labels.WithFacts(n.Name, n.MachineID, n.Replica) }
