package discovery

import (
	"context"
	"net/netip"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/lockqueue"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A Candidate is a node that holds a lock, or stands by for it.
type Candidate struct {
	Lock string `json:"lock"`
	Node string `json:"node"`
	// State is "active", "standby", or "changing" for a holder whose units start or stop.
	State string `json:"state"`
	// Unfit is why the node lets the others go first.
	Unfit string `json:"unfit,omitempty"`
	// Addresses are the floating ones, of a holder.
	Addresses []netip.Addr `json:"addresses,omitempty"`
}

// Candidates lists the queue of each lock, with its holder first.
func Candidates(ctx context.Context, store clientv3.KV) ([]Candidate, error) {
	queue, err := lockqueue.Read(ctx, store, layout.Locks)
	candidates := []Candidate{}
	for i, e := range queue {
		c := Candidate{Lock: e.Lock, Node: e.Node, State: "standby", Unfit: e.Unfit}
		if i == 0 || queue[i-1].Lock != e.Lock {
			c.State, c.Addresses = "changing", e.Addresses
			if e.Active {
				c.State = "active"
			}
		}
		candidates = append(candidates, c)
	}
	return candidates, err
}
