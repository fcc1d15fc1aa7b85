package registry

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// MinReapAfter is the least Settings.ReapAfter.
const MinReapAfter = 10 * time.Second

// A Reservation says why a watcher is due a replica.
type Reservation string

// The reservations.
const (
	Promoted Reservation = "promoted"
	// Lost is a node that had a replica before the store was restored or recovered. It gets a new
	// one if it returns, unless a new node has taken its place.
	Lost Reservation = "lost"
)

// Seats returns how many replicas there are or are reserved.
func (s Settings) Seats() int { return len(s.Replicas) + len(s.Reserved) }

// HasSeatFor reports whether a node is to get a replica, and with it the CA's key.
func (s Settings) HasSeatFor(n Node) bool {
	if n.Replica || n.WatchOnly {
		return false
	}
	_, reserved := s.Reserved[n.Name]
	return reserved || s.Seats() < s.MaxReplicas
}

// LostReplicas returns the names of the Lost nodes, sorted.
func (s Settings) LostReplicas() []string {
	names := slices.Sorted(maps.Keys(s.Reserved))
	return slices.DeleteFunc(names, func(name string) bool { return s.Reserved[name] != Lost })
}

// A SeatChange is an operator's decision on whether a node may have a replica.
type SeatChange struct {
	Serial  int64 `json:"serial"` // of the trust that first had it
	Demoted bool  `json:"demoted,omitempty"`
}

// SeatKey identifies a node in Trust.Seats. Unlike the ID it outlasts a change of the node's key,
// and unlike the name it does not pass to a later node.
func (n Node) SeatKey() string { return fmt.Sprintf("%s@%d", n.Name, n.Joined.Unix()) }
