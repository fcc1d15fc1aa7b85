package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

// This file brings one application of a lost node back.

func (p *Procedure) recoverStranded(ctx context.Context, step succession.Step) error {
	c, name := p.client, step.Group
	if err := p.Report.Obstacle(step); err != nil {
		return err
	}
	if err := c.groups().Refresh(ctx); err != nil {
		return err
	}
	if err := c.loadLostBlobs(ctx, name); err != nil { // a node may still have the image
		c.Warn(fmt.Sprintf("%s: no replica has all its built images and files, and the backups cannot supply them: %v", name, err))
	}
	if err := c.awaitRest(ctx, name); err != nil {
		return err
	}
	a, err := facts.Succession{Catalog: c.groups(), Lost: p.Old, Successor: p.New}.Stranded(ctx, name)
	if err != nil {
		return err
	}
	recovery := a.Recovery(p.request.GivenUp)
	if err := recovery.Refusal(); err != nil {
		return err
	}
	i, isNeeded := recovery.Intent(p.New.Name)
	switch {
	case isNeeded:
	case c.groups().Rollouts[name].Phase == rollout.Paused: // an earlier command has placed it, and it has failed to start
		i.Verb = plan.Resettle
	default:
		if err := c.runner().Repair(ctx, name); err != nil { // which asks only the nodes that have its revision
			return err
		}
		return c.judgeAsItIs(ctx, name)
	}
	decidedOn := c.groups().InEffect(name)
	change, err := p.propose(ctx, i)
	if err != nil {
		return err
	}
	if !change.facts.Now.Revision.Is(decidedOn) { // it may have restored the data, which has new writes by now
		return errors.New("another command has changed it meanwhile")
	}
	return c.Run(ctx, change)
}

// awaitRest returns when a revision of an interrupted command has been rolled out or reverted, which decides where the data is.
func (c *Client) awaitRest(ctx context.Context, name string) error {
	latest := c.groups().Groups[name].Latest()
	if plan.CheckAtRest(c.Words, name, c.groups().State().Status(name), latest) == nil {
		return nil
	}
	c.Say(name + ": waiting for the end of its rollout")
	if _, err := c.runner().AwaitRollout(ctx, name, latest.Number, func(rollout.Status) {}, func(error) {}); err != nil {
		return err
	}
	return c.groups().Refresh(ctx)
}

// loadLostBlobs gets an application's built images and large files from the saved cluster, if no replica has them.
func (c *Client) loadLostBlobs(ctx context.Context, name string) error {
	missing := lists.FlatMap(c.groups().ServicesAt(ctx, name, c.groups().InEffect(name)), catalog.BlobsOf)
	upload := blobstore.Upload{Replicas: c.groups().LiveReplicas(c.Access), Group: name}
	missing, err := upload.Lacking(ctx, slices.Compact(slices.Sorted(slices.Values(missing))))
	if err != nil || len(missing) == 0 {
		return err
	}
	c.Say(name + ": loading its built images and files from the backups")
	return c.loadSavedBlobs(ctx, name, slices.Min(slices.Collect(maps.Keys(upload.Replicas.Addresses))), missing)
}

// loadSavedBlobs goes back in time, because a replica that lacks the blobs may have saved the cluster since the loss.
// The snapshot of any cluster will do, as the replica checks the digests.
func (c *Client) loadSavedBlobs(ctx context.Context, name, replica string, digests []string) error {
	const attempts = 20
	setting, err := c.groups().BackupAccess(ctx)
	if err != nil {
		return err
	}
	sessions := nodeapi.Sessions{Transport: c.Nodes, Catalog: c.groups(), Say: c.Say}
	listing, err := sessions.Call(ctx, name, replica, transfer.Request{Verb: transfer.ListCluster, Services: savedcluster.Services(setting)})
	if err != nil {
		return err
	}
	all := transfer.WithoutOriginals(listing.Snapshots)
	slices.SortFunc(all, func(a, b transfer.Snapshot) int { return b.Time.Compare(a.Time) })
	err = savedcluster.ErrNone
	for _, snapshot := range all[:min(len(all), attempts)] {
		request := transfer.Request{Verb: transfer.LoadBlobs, Services: savedcluster.Services(setting), Snapshot: snapshot.ID, Blobs: map[string][]string{name: digests}}
		_, err = sessions.Call(ctx, name, replica, request)
		if err == nil || ctx.Err() != nil {
			break
		}
	}
	return err
}

// noteRecovered believes a step that has succeeded only if the nodes' records say that no data is owed.
func (p *Procedure) noteRecovered(ctx context.Context, result *succession.Result) error {
	c := p.client
	if err := cmp.Or(ctx.Err(), c.groups().Refresh(ctx)); err != nil {
		return err
	}
	result.Await(c.awaitedNodes(result.Name))
	if unpaid := p.unpaid(result.Name); result.Failure == nil && len(unpaid) > 0 {
		result.Failure = c.stillOwed(result.Name, unpaid)
	}
	result.IsBack = result.Failure == nil
	return nil
}

func (c *Client) stillOwed(name string, unpaid datarecord.Group) error {
	services := strings.Join(slices.Sorted(maps.Keys(unpaid)), ", ")
	return fmt.Errorf("no node has recorded the data of %s as present; see %s", services, c.Words.Quote("status", name))
}
