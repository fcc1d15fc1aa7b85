package project

import "slices"

// Replication is what ties a database server to other servers and to an archive. All of it depends on positions in
// the server's log, which a restore takes back, and a load begins anew.
type Replication struct {
	Slots         []string `json:"slots,omitempty"`
	Subscriptions []string `json:"subscriptions,omitempty"` // that are enabled
	// HasReplicas says that a server follows it without a slot.
	HasReplicas bool `json:"hasReplicas,omitempty"`
	IsReplica   bool `json:"isReplica,omitempty"` // of MariaDB or MySQL
	Archives    bool `json:"archives,omitempty"`  // its WAL
}

// With returns the ties that either has.
func (r Replication) With(other Replication) Replication {
	union := func(a, b []string) []string { return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b)))) }
	return Replication{
		Slots:         union(r.Slots, other.Slots),
		Subscriptions: union(r.Subscriptions, other.Subscriptions),
		HasReplicas:   r.HasReplicas || other.HasReplicas,
		IsReplica:     r.IsReplica || other.IsReplica,
		Archives:      r.Archives || other.Archives,
	}
}
