package apps

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/rollout"
	"github.com/corebox-os/corebox/pkg/app/saved"
	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// BringBack gives a successor what a lost node has run, and returns the domains that have to lead to it. The lost node must
// be removed, and the successor must be up and have its labels.
func (c *Client) BringBack(ctx context.Context, lost LostNode, successor registry.Node, givenUp []string) (domains []string, err error) {
	if err := c.reader().NeedCatalog(ctx); err != nil {
		return nil, err
	}
	lost.groups = c.groups()
	p := lost.Plan(ctx, successor, givenUp, time.Now())
	return p.Domains, c.bringAllBack(ctx, facts.Succession{Catalog: c.groups(), Lost: lost.Node, Successor: successor}, p, givenUp)
}

// bringAllBack goes on past a failure, but not with the applications that need the one that has failed.
func (c *Client) bringAllBack(ctx context.Context, s facts.Succession, p LostPlan, givenUp []string) error {
	var failed, causes []string
	failures := map[string]error{}
	sites := siteCheck{Client: c, began: time.Now()}
	for _, name := range p.order {
		var err error
		if at := slices.IndexFunc(failed, func(server string) bool { return slices.Contains(p.needs[name], server) }); at >= 0 {
			err = fmt.Errorf("it needs %s", failed[at])
		} else {
			err = c.bringBack(ctx, s, name, givenUp)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			c.Warn(fmt.Sprintf("%s is not back: %v", name, err))
			failed = append(failed, name)
			failures[name] = err
		}
	}
	if err := c.recordLost(ctx, lostRecord{Node: s.Lost, IsDone: true}); err != nil {
		return err
	}
	if err := c.groups().Refresh(ctx); err != nil {
		return err
	}
	for _, name := range p.order {
		if err := sites.judge(ctx, name, failures[name]); err != nil {
			causes = append(causes, fmt.Sprintf("%s: %v", name, err))
		}
	}
	if len(causes) > 0 {
		return plan.Listing("not all applications are back; the same command goes on with these", causes)
	}
	return nil
}

func (c *Client) bringBack(ctx context.Context, s facts.Succession, name string, givenUp []string) error {
	if err := c.groups().Refresh(ctx); err != nil {
		return err
	}
	if err := c.loadLostBlobs(ctx, name); err != nil { // a node may still have the image
		c.Warn(fmt.Sprintf("%s: no replica has all its built images and files, and the backups cannot supply them: %v", name, err))
	}
	if err := c.awaitRest(ctx, name); err != nil {
		return err
	}
	a, err := s.Stranded(ctx, name)
	if err != nil {
		return err
	}
	rescue := a.Recovery(givenUp)
	if err := rescue.Refusal(); err != nil {
		return err
	}
	i, isNeeded := rescue.Intent(s.Successor.Name)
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
	change, err := c.Propose(ctx, i)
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
	var missing []string
	for _, s := range c.groups().ServicesAt(ctx, name, c.groups().InEffect(name)) {
		missing = append(missing, catalog.BlobsOf(s)...)
	}
	upload := blobstore.Upload{Replicas: blobstore.Replicas{Access: c.Access, Addresses: map[string]netip.Addr{}}, Group: name}
	for node := range c.groups().Live {
		if n := c.groups().Nodes[node]; n.Replica {
			upload.Replicas.Addresses[node] = n.Address
		}
	}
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
	listing, err := sessions.Call(ctx, name, replica, transfer.Request{Verb: transfer.ListCluster, Services: saved.Services(setting)})
	if err != nil {
		return err
	}
	all := transfer.WithoutOriginals(listing.Snapshots)
	slices.SortFunc(all, func(a, b transfer.Snapshot) int { return b.Time.Compare(a.Time) })
	err = saved.ErrNone
	for _, snapshot := range all[:min(len(all), attempts)] {
		request := transfer.Request{Verb: transfer.LoadBlobs, Services: saved.Services(setting), Snapshot: snapshot.ID, Blobs: map[string][]string{name: digests}}
		_, err = sessions.Call(ctx, name, replica, request)
		if err == nil || ctx.Err() != nil {
			break
		}
	}
	return err
}
