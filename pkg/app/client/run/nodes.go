package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/discovery"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// This file changes the cluster's nodes for the plans of package succession, and writes their journals.

// MemberPatience is how long a change of the cluster's members may take.
const MemberPatience = 2 * time.Minute

// WriteJournal fails if another command has written the journal since it was read.
func (r Runner) WriteJournal(ctx context.Context, j *succession.CommandJournal) error {
	key := keyspace.Key[*succession.CommandJournal](j.Key)
	revision, err := keyspace.CommitAt(ctx, r.Status.Store, []keyspace.Condition{key.Unchanged(j.Revision)}, key.Put(j))
	if errors.Is(err, keyspace.ErrConflict) {
		return errors.New("another command is doing the same; run this one again when that has ended")
	}
	if err != nil {
		return fmt.Errorf("cannot record how far this command has come: %w", err)
	}
	j.Revision = revision
	return nil
}

// DeleteJournal ends a replacement.
func (r Runner) DeleteJournal(ctx context.Context, j succession.CommandJournal) error {
	ctx, cancel := context.WithTimeout(ctx, MemberPatience)
	defer cancel()
	if err := keyspace.Commit(ctx, r.Status.Store, nil, keyspace.Key[succession.CommandJournal](j.Key).Delete()); err != nil {
		return fmt.Errorf("the old node is removed, but the store does not respond: %w", err)
	}
	return nil
}

// Relabel changes the labels of some nodes.
func (r Runner) Relabel(ctx context.Context, edit func(*registry.Node) error, nodes ...string) error {
	ctx, cancel := context.WithTimeout(ctx, MemberPatience)
	defer cancel()
	for _, name := range nodes {
		if _, err := registry.Change(ctx, r.Status.Store, name, edit); err != nil {
			return fmt.Errorf("cannot label %s: %w", name, err)
		}
	}
	return nil
}

// Promote gives a node a replica of the store. The journal keeps the number of replicas from before.
func (r Runner) Promote(ctx context.Context, node string, j *succession.CommandJournal) error {
	ctx, cancel := context.WithTimeout(ctx, MemberPatience)
	defer cancel()
	before, err := registry.ReadKeys(ctx, r.Status.Store)
	if err != nil {
		return err
	}
	j.Replicas = cmp.Or(j.Replicas, before.Settings.MaxReplicas)
	if err := r.WriteJournal(ctx, j); err != nil {
		return err
	}
	return authority.New(r.Status.Store).Promote(ctx, node)
}

// RemoveNode is the only way in which a command removes a node. It returns the node's last record.
// The caller limits the time, and then retires the CA if the node had its key.
func (r Runner) RemoveNode(ctx context.Context, removal succession.Removal) (n registry.Node, err error) {
	if removal.Drains {
		if err := r.drain(ctx, removal.Name); err != nil {
			return n, fmt.Errorf("cannot drain %s: %w", removal.Name, err)
		}
	}
	a := authority.New(r.Status.Store)
	if err := a.Avoid(ctx, removal.Name); err != nil {
		return n, err
	}
	now, err := registry.ReadKeys(ctx, r.Status.Store)
	if err != nil {
		return n, err
	}
	if removal.FreesSeat(now.Settings.MaxReplicas) {
		if _, err := a.Demote(ctx, removal.Name); err != nil {
			return n, err
		}
	}
	return a.Remove(ctx, removal.Name)
}

func (r Runner) drain(ctx context.Context, node string) error {
	if err := discovery.Drain(ctx, r.Status.Store, node, r.Author); err != nil {
		return err
	}
	_, err := discovery.AwaitDrain(ctx, r.Status.Store, node, true)
	return err
}
