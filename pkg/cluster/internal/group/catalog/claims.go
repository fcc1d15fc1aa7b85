package catalog

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/internal/clock"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/keys"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/records"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// A revision says which node owns a service's data. A command that brings the data to another node
// first stores a claim under a lease, and stores its revision only if the claim is still there. So
// whoever finds the claim gone knows from the revisions who the owner is, for good.

// claimTTL is how long a service stays stopped after the command that moves it has died.
const claimTTL = 15 * time.Second

var errClaimLost = errors.New("this command was out of touch with the store for too long")

// withClaim takes the services that the nodes get. While use runs, Set depends on the claim, and ctx ends with it.
func (c *Catalog) withClaim(ctx context.Context, store clientv3.Lease, group string, arriving []project.Entry, use func(context.Context, transfer.Claim) error) error {
	claim := transfer.Claim{ID: rand.Text(), Blobs: map[string][]string{}}
	for _, e := range arriving {
		claim.Blobs[e.Home.Node] = append(claim.Blobs[e.Home.Node], e.Blobs...)
	}
	return records.WithLease(ctx, store, claimTTL, func(lease clientv3.LeaseID) error {
		revision, err := c.claim(ctx, group, claim, lease)
		if err != nil {
			return err
		}
		c.conditions = []clientv3.Cmp{keys.Unchanged(transfer.ClaimKey(group), revision)}
		defer func() { c.conditions = nil }()
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		renewals, err := store.KeepAlive(ctx, lease)
		if err != nil {
			return err
		}
		go func() {
			for range renewals { // until ctx or the lease ends
			}
			cancel(errClaimLost)
		}()
		return use(ctx, claim)
	})
}

// claim waits for that of a command that has died.
func (c *Catalog) claim(ctx context.Context, group string, claim transfer.Claim, lease clientv3.LeaseID) (revision int64, err error) {
	key := transfer.ClaimKey(group)
	value, _ := json.Marshal(claim) // strings always encode
	for began := time.Now(); time.Since(began) < claimTTL+5*time.Second; clock.Sleep(ctx, time.Second) {
		reply, err := keys.Commit(ctx, c.store, []clientv3.Cmp{keys.Unchanged(key, 0)}, clientv3.OpPut(key, string(value), clientv3.WithLease(lease)))
		if err != nil {
			return 0, err
		}
		if reply.Succeeded {
			return reply.Header.Revision, nil
		}
	}
	return 0, fmt.Errorf("another command is moving or restoring data of group %s", group)
}

// amend replaces the claim of withClaim, if that is still there.
func (c *Catalog) amend(ctx context.Context, group string, claim transfer.Claim) error {
	key := transfer.ClaimKey(group)
	value, _ := json.Marshal(claim) // strings always encode
	reply, err := keys.Commit(ctx, c.store, c.conditions, clientv3.OpPut(key, string(value), clientv3.WithIgnoreLease()))
	if err != nil {
		return err
	}
	if !reply.Succeeded {
		return errClaimLost
	}
	c.conditions = []clientv3.Cmp{keys.Unchanged(key, reply.Header.Revision)}
	return nil
}
