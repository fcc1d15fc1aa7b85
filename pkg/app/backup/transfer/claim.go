package transfer

import (
	"cmp"
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// Claims has a Claim by group, under a lease of the command that moves or restores data of that group. That command
// can store its revision only while the key is there.
const Claims keyspace.Map[Claim] = layout.Moves

// A Claim announces data that is on its way to some nodes.
type Claim struct {
	ID string `json:"id"`
	// Verb and Author say what is going on, to a command that has to wait.
	Verb   string `json:"verb,omitempty"`
	Author string `json:"author,omitempty"`
	// Blobs are the files of the built images that each node may get before a revision gives it their services.
	Blobs map[string][]string `json:"blobs,omitempty"`
	// Handoff is set once a move has copied everything. The old node holds the services for as long as the claim exists.
	Handoff Handoff `json:"handoff,omitzero"`
}

// String names the operation for people.
func (c Claim) String() string {
	return "a " + cmp.Or(c.Verb, "move or restore") + " by " + cmp.Or(c.Author, "another command")
}

// A Handoff says that some services are stopped on one node, and that another has their data and images.
type Handoff struct {
	From     string   `json:"from"`
	To       string   `json:"to"`
	Services []string `json:"services"`
}

// ClusterID returns the value of ClusterTag.
func ClusterID(ctx context.Context, store clientv3.KV) (string, error) {
	id, err := Claims.ClusterID(ctx, store)
	if err != nil {
		return "", fmt.Errorf("cannot read the cluster's ID: %w", err)
	}
	return fmt.Sprintf("%x", id), nil
}
