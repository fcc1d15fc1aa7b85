package registry

import (
	"cmp"
	"fmt"
	"net/netip"
	"time"

	"github.com/corebox-os/corebox/pkg/base/span"
)

// Settings is the value of layout.Settings.
type Settings struct {
	MaxReplicas  int           `json:"maxReplicas"`
	CertLifetime time.Duration `json:"certLifetime"` // of nodes' certificates
	// Heartbeat is the time between the renewals of a node's lease; 0 is DefaultHeartbeat.
	Heartbeat time.Duration `json:"heartbeat,omitempty"`
	// Replicas are the addresses of the nodes that run kvd, by name.
	Replicas map[string]netip.Addr `json:"replicas"`
	// Reserved names the watchers for which a replica's seat is kept. They count towards MaxReplicas.
	Reserved map[string]Reservation `json:"reserved,omitempty"`
	// ReapAfter is how long a watcher may be down before it is removed; zero is for ever.
	ReapAfter time.Duration `json:"reapAfter,omitempty"`
	// TunnelOff says that the nodes do not encrypt their traffic to each other.
	TunnelOff bool `json:"tunnelOff,omitempty"`
	// TakenOver is when the store was last restored or recovered. Time before that does not count as down.
	TakenOver time.Time `json:"takenOver,omitzero"`
}

// The defaults of a new cluster.
const (
	DefaultReplicas     = 7
	DefaultCertLifetime = 30 * 24 * time.Hour
	// With this, an election plus a lease's TTL stays under 10 s.
	DefaultHeartbeat = 2 * time.Second
)

// HeartbeatOrDefault returns the heartbeat in effect.
func (s Settings) HeartbeatOrDefault() time.Duration { return cmp.Or(s.Heartbeat, DefaultHeartbeat) }

// LeaseTTL returns how long a node and its services count as alive after its last heartbeat.
func (s Settings) LeaseTTL() time.Duration { return 3 * s.HeartbeatOrDefault() }

// CheckHeartbeat enforces the limits of Settings.Heartbeat.
func CheckHeartbeat(heartbeat time.Duration) error {
	if heartbeat < time.Second || heartbeat > time.Minute || heartbeat%time.Second != 0 {
		return fmt.Errorf("the heartbeat is a whole number of seconds from 1s to 1m, not %v", heartbeat)
	}
	return nil
}

// Check enforces the limits.
func (s Settings) Check() error {
	if s.MaxReplicas < 1 || s.MaxReplicas > 15 {
		return fmt.Errorf("a cluster has 1 to 15 replicas, not %d", s.MaxReplicas)
	}
	if s.CertLifetime < 10*time.Second || s.CertLifetime > 366*24*time.Hour {
		return fmt.Errorf("certificates last from 10s to 366d, not %v", span.Format(s.CertLifetime))
	}
	if s.ReapAfter != 0 && s.ReapAfter < MinReapAfter {
		return fmt.Errorf("watchers are reaped after at least %v, not %v; 0 turns reaping off", MinReapAfter, s.ReapAfter)
	}
	return CheckHeartbeat(s.HeartbeatOrDefault())
}

// Trust is the value of layout.Trust.
type Trust struct {
	Serial int64  `json:"serial"` // grows with every change; a node never goes back
	CAs    string `json:"cas"`    // PEM; the first one signs
	// Revoked maps IDs to the time when their certificates have all expired; zero is never.
	Revoked map[string]time.Time `json:"revoked,omitempty"`
	// Retired has the common names of the CAs that must never be trusted again.
	Retired []string `json:"retired,omitempty"`
	// A node whose KeySerial is below Rekey has to replace its key. Below Lockout it has missed
	// that, and its key alone no longer gets it anything.
	Rekey   int64 `json:"rekey,omitempty"`
	Lockout int64 `json:"lockout,omitempty"`
	// Seats has the last promotion or demotion of each node that had one, by Node.SeatKey.
	Seats map[string]SeatChange `json:"seats,omitempty"`
	// Seal may be nil in a stored trust. The next replica that sees that adds it.
	Seal *Seal `json:"seal,omitempty"`
}

// A Seal is the signing CA's signature of a Trust. With it, any node can tell a restored store
// what that has forgotten.
type Seal struct {
	Signature []byte `json:"signature"`
	Chain     string `json:"chain,omitempty"` // PEM: the CA as its predecessors signed it
}
