// Package registry reads and writes the records of a cluster's nodes.
package registry

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"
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

	// Granted are those of Labels that an operator chose, and not the node when it joined.
	// Only they earn it a secret.
	Granted Labels `json:"granted,omitempty"`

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

	Observations

	// Secrets has the versions of secrets that the node was given: true if it is in use, false if
	// the node failed to write it or to restart its users. It is nil on release 0.2.0.
	Secrets map[string]bool `json:"secrets,omitzero"`
}

// An Entry is a node with its status, which is nil while the node is down or cut off.
type Entry struct {
	Node
	Status *Status `json:"status"`
}

// Labels select nodes for groups.
type Labels map[string]string

// MaxLabels is how many labels a node may have.
const MaxLabels = 64

// String returns KEY=VALUE pairs, sorted and separated by commas.
func (l Labels) String() string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(l)) {
		pairs = append(pairs, key+"="+l[key])
	}
	return strings.Join(pairs, ",")
}

// ParseLabels reads what String returns.
func ParseLabels(text string) (Labels, error) {
	labels := Labels{}
	if text == "" {
		return labels, nil
	}
	for pair := range strings.SplitSeq(text, ",") {
		key, value, ok := strings.Cut(strings.TrimSpace(pair), "=")
		if !ok {
			return nil, fmt.Errorf("invalid label %q: use KEY=VALUE", pair)
		}
		if _, twice := labels[key]; twice {
			return nil, fmt.Errorf("label %q is given twice", key)
		}
		labels[key] = value
	}
	return labels, labels.Check()
}

// Check enforces the syntax and the number of labels.
func (l Labels) Check() error {
	if len(l) > MaxLabels {
		return fmt.Errorf("too many labels: %d, at most %d", len(l), MaxLabels)
	}
	const allowed = lower + "ABCDEFGHIJKLMNOPQRSTUVWXYZ-_./"
	for key, value := range l {
		if key == "" || len(key) > 63 || len(value) > 63 || strings.Trim(key+value, allowed) != "" || key[0] == '-' || key[len(key)-1] == '-' {
			return fmt.Errorf("invalid label %q: keys and values have up to 63 letters, digits, '-', '_', '.' and '/'", key+"="+value)
		}
	}
	return nil
}

const lower = "abcdefghijklmnopqrstuvwxyz0123456789"

// CheckName accepts a lower-case DNS label (RFC 1123).
func CheckName(name string) error {
	if name == "" || len(name) > 63 || strings.Trim(name, lower+"-") != "" || name[0] == '-' || name[len(name)-1] == '-' {
		return fmt.Errorf("invalid name %q: use 1 to 63 lower-case letters, digits and inner hyphens", name)
	}
	return nil
}
