package catalog

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
)

// A revision says which node owns a service's data. A command that brings the data to another node
// first stores a claim under a lease, and stores its revision only if the claim is still there. So
// whoever finds the claim gone knows from the revisions who the owner is, for good.

// claimTTL is how long a service stays stopped after the command that moves it has died.
const claimTTL = 15 * time.Second

var errClaimLost = errors.New("another command has given this one up, or it was out of touch with the store for too long")

// A HeldClaim is a transfer.Claim that this command holds.
type HeldClaim struct {
	transfer.Claim
	store    clientv3.KV
	key      keyspace.Key[transfer.Claim]
	revision int64 // of the store, when the key was last written
}

// WithClaim holds a claim for some services of a project while use runs, and lets their nodes get their images from the replicas.
// The context of use ends with the claim.
func (w Writer) WithClaim(ctx context.Context, c *Catalog, store *clientv3.Client, p Project, services []string, value transfer.Claim, use func(context.Context, *HeldClaim) error) error {
	group := p.Draft.Group
	if err := w.uploadImages(ctx, c, p.Draft); err != nil {
		return err
	}
	value.ID, value.Blobs = rand.Text(), map[string][]string{}
	for _, e := range p.Entries(services) {
		nodes := []string{e.DataNode.Node}
		if e.DataNode.Node == "" { // its data is in undeclared mounts
			nodes = c.NodesFor(p.Draft.Selector, e.Placement)
		}
		for _, node := range nodes {
			value.Blobs[node] = append(value.Blobs[node], e.Blobs...)
			for _, image := range savedcluster.PulledImages(p.Services[p.Index(e.Name)]) {
				value.Blobs[node] = append(value.Blobs[node], savedcluster.ImageKey(group, image))
			}
		}
	}
	claim := &HeldClaim{Claim: value, store: w.Store, key: transfer.Claims.At(group)}
	return keyspace.WithLease(ctx, store, claimTTL, func(lease clientv3.LeaseID) error {
		if err := c.take(ctx, group, claim, lease); err != nil {
			return err
		}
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
		err = use(ctx, claim)
		if err != nil && errors.Is(context.Cause(ctx), errClaimLost) {
			return fmt.Errorf("%w: %w", errClaimLost, err)
		}
		return err
	})
}

// take waits for the claim of a command that has died.
func (c *Catalog) take(ctx context.Context, group string, claim *HeldClaim, lease clientv3.LeaseID) error {
	for began := time.Now(); time.Since(began) < claimTTL+5*time.Second; clock.Sleep(ctx, time.Second) {
		if err := claim.write(ctx, claim.key.PutUnder(lease, claim.Claim)); !errors.Is(err, keyspace.ErrConflict) {
			return err
		}
	}
	if err := c.Refresh(ctx); err != nil {
		return err
	}
	return fmt.Errorf("another command is moving or restoring data of %s: %s", c.Words.Subject(group), c.DescribeClaim(group))
}

// DescribeClaim says which operation is in the way, and how to give it up.
func (c *Catalog) DescribeClaim(group string) string {
	way := "end that command"
	if stable := c.Rollouts[group].Stable; stable.Digest != "" {
		way = "run " + c.Words.Quote("rollback", group, "--to", strconv.Itoa(stable.Number))
	}
	return fmt.Sprintf("%s has not ended; to give it up, %s", c.Claims[group], way)
}

// EndClaim gives up another command's move or restore. That command notices within seconds, and the old node starts
// the services again. A deployer cannot end a claim, but its revision makes the other command's revision stale.
func (w Writer) EndClaim(ctx context.Context, c *Catalog, store clientv3.Lease, group string) error {
	present, err := transfer.Claims.At(group).Read(ctx, w.Store)
	if err != nil || c.IsDeployer() || !present.Exists() {
		return err
	}
	if present.IsDamaged || present.Value.ID != c.Claims[group].ID { // not the claim that the plan has shown
		return ErrStale
	}
	key := transfer.Claims.At(group) // its deletion obeys the fence of ctx, which the revocation of a lease does not
	if err := w.commit(events.Quiet(ctx), "give up "+present.Value.String(), []keyspace.Condition{key.Unchanged(present.Revision)}, key.Delete()); err != nil {
		return err
	}
	if _, err := store.Revoke(ctx, present.Lease); err != nil && !errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return fmt.Errorf("cannot give up %s: %w", present.Value, err)
	}
	return nil
}

// Condition holds while the claim is there. Give it to Set.
func (c *HeldClaim) Condition() keyspace.Condition { return c.key.Unchanged(c.revision) }

// HandOff tells the coordinator that a move has copied everything.
func (c *HeldClaim) HandOff(ctx context.Context, h transfer.Handoff) error {
	c.Handoff = h
	err := c.write(ctx, c.key.Replace(c.Claim))
	if errors.Is(err, keyspace.ErrConflict) {
		return errClaimLost
	}
	return err
}

func (c *HeldClaim) write(ctx context.Context, put keyspace.Write) error {
	revision, err := keyspace.CommitAt(ctx, c.store, []keyspace.Condition{c.Condition()}, put)
	if err == nil {
		c.revision = revision
	}
	return err
}
