package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/rollout"
	"github.com/corebox-os/corebox/pkg/app/saved"
	"github.com/corebox-os/corebox/pkg/app/transfer"
)

// This file takes the groups of a recovery, each through the plan of any other verb.

// bringAllBack fails only if the command is interrupted, or the store is away.
func (r *recovering) bringAllBack(ctx context.Context) (report RecoveryReport, err error) {
	for _, g := range r.plan.Groups {
		failure := r.bringBack(ctx, g)
		if err := cmp.Or(ctx.Err(), r.groups().Refresh(ctx)); err != nil {
			return report, err
		}
		result := RecoveredGroup{Name: g.Name, IsBack: g.IsBack || r.hasWorked(g.Name), Failure: failure}
		report = append(report, result)
		if result.IsBack && len(g.Held) == 0 {
			if err := r.endPending(ctx, g.Name); err != nil {
				return report, err
			}
		}
	}
	for i, g := range r.plan.Groups {
		if !report[i].IsBack || !slices.Contains(r.record.Pending, g.Name) {
			continue
		}
		if err := r.startHeld(ctx, g); err != nil {
			report[i].Failure = errors.Join(report[i].Failure, err)
			continue
		}
		if err := r.endPending(ctx, g.Name); err != nil {
			return report, err
		}
	}
	return report, ctx.Err()
}

func (r *recovering) endPending(ctx context.Context, name string) error {
	if !slices.Contains(r.record.Pending, name) {
		return nil
	}
	r.record.Pending = slices.DeleteFunc(r.record.Pending, func(other string) bool { return other == name })
	return r.writeRecovery(ctx, &r.record)
}

// hasWorked reports whether a rollout of a group has succeeded in this cluster. Its data is then the owner's, whatever
// has become of the group since.
func (r *recovering) hasWorked(name string) bool {
	groups := r.groups()
	isIdle := len(groups.InEffect(name).Services) == 0 && groups.InEffect(name).Digest != "" && !r.runsAnywhere(groups.InEffect(name))
	return isIdle || slices.ContainsFunc(groups.Groups[name].Revisions, func(revision rollout.Revision) bool { return groups.WasDone(name, revision) })
}

func (r *recovering) runsAnywhere(revision rollout.Revision) bool {
	for _, n := range r.groups().Nodes {
		if revision.For(n.Labels) != "" {
			return true
		}
	}
	return false
}

func (r *recovering) bringBack(ctx context.Context, g *plan.GroupRecovery) error {
	if !g.IsBack && r.groups().InEffect(g.Name).Digest != "" { // an interrupted command has stored it
		failure := r.runner().Follow(ctx, g.Name, r.groups().Groups[g.Name].Latest().Number)
		if err := r.groups().Refresh(ctx); err != nil {
			return err
		}
		if r.groups().InEffect(g.Name).Digest != "" && failure != nil { // its services may have written, so no data replaces theirs
			return fmt.Errorf("%w; %s shows more", failure, r.Words.Quote("status", g.Name))
		}
	}
	if g.IsBack || r.hasWorked(g.Name) {
		return r.judgeAgain(ctx, g)
	}
	if g.Obstacle != "" {
		return errors.New(g.Obstacle)
	}
	if server := r.awaited(g, false); server != "" {
		return errors.New(plan.WaitsFor(server))
	}
	if err := r.loadBlobs(ctx, g.Name); err != nil {
		return err
	}
	err := r.take(ctx, Intent{Verb: Restore, Application: g.Name, Node: r.plan.Node, Saved: g, NoWait: g.IsIdle})
	if err != nil && len(g.Sources) > 0 && r.groups().Refresh(ctx) == nil && !r.hasWorked(g.Name) {
		return fmt.Errorf("%w; this command tries again when you repeat it, and takes another snapshot of the data with --data-from ID", err)
	}
	return err
}

// awaited returns a group that has to be back before another starts, and is not. Without all, only the earlier groups count.
func (r *recovering) awaited(g *plan.GroupRecovery, all bool) string {
	for _, name := range g.Awaits {
		server := r.plan.Find(name)
		isEarlier := slices.Index(r.plan.Groups, server) < slices.Index(r.plan.Groups, g)
		if (all || isEarlier) && !server.IsBack && !r.hasWorked(name) {
			return name
		}
	}
	// A proxy that has failed does not keep data away. But one that was never stored would start with the default settings.
	proxy := r.plan.Find(ProxyApplication)
	if len(g.Revision.Routes) > 0 && proxy != nil && !proxy.IsBack && len(r.groups().Groups[proxy.Name].Revisions) == 0 {
		return proxy.Name
	}
	return ""
}

// judgeAgain keeps a repeated command from calling an application back that does not work.
func (r *recovering) judgeAgain(ctx context.Context, g *plan.GroupRecovery) error {
	if stopped := r.groups().InEffect(g.Name).GivenUp; len(stopped) > 0 {
		return fmt.Errorf("it runs without %s, which failed to start; repair that, and run %s", strings.Join(stopped, ", "), r.Words.Quote("start", g.Name))
	}
	return r.judgeAsItIs(ctx, g.Name)
}

// judgeAsItIs fails unless the services of the revision in effect work.
func (c *Client) judgeAsItIs(ctx context.Context, name string) error {
	change := &facts.Change{Intent: Intent{Verb: Restore, Application: name, Words: c.Words}}
	if err := c.reader().ReadStates(ctx, change); err != nil {
		return err
	}
	expected := Plan{Application: name}
	for _, s := range change.Now.Services {
		if s.KeepsRunning() {
			expected.Health.Services = append(expected.Health.Services, s.Name)
		}
	}
	return c.runner().Judge(ctx, change, expected, time.Now())
}

// startHeld starts the clients that had to wait for a later group.
func (r *recovering) startHeld(ctx context.Context, g *plan.GroupRecovery) error {
	if err := r.groups().Refresh(ctx); err != nil {
		return err
	}
	held := slices.DeleteFunc(slices.Clone(r.groups().InEffect(g.Name).Stopped), func(name string) bool {
		return !slices.Contains(g.Held, name) || slices.Contains(g.Revision.Stopped, name)
	})
	if len(held) == 0 {
		return nil
	}
	if server := r.awaited(g, true); server != "" {
		return fmt.Errorf("its services %v stay stopped until %s is back; then run this command again", held, server)
	}
	return r.take(ctx, Intent{Verb: Start, Application: g.Name, Services: held})
}

// take asks nothing, because the operator has agreed to the plan of the whole recovery.
func (r *recovering) take(ctx context.Context, i Intent) error {
	i.Yes, i.NoBackup = true, true
	change, err := r.Plan(ctx, i)
	if err != nil {
		return err
	}
	for _, note := range change.facts.Notes {
		r.Say(note)
	}
	r.ShowWarnings(change)
	if change.Refusal != nil {
		return change.Refusal
	}
	r.showSteps(change)
	change.isConsented = true
	return r.Run(ctx, change)
}

// loadBlobs has a replica take a group's built images and large files from the destination. The other replicas copy them from there.
func (r *recovering) loadBlobs(ctx context.Context, name string) error {
	g := r.from.Cluster.Groups[name]
	if len(g.Blobs) == 0 {
		return nil
	}
	replica := r.plan.Node
	for _, other := range slices.Sorted(maps.Keys(r.groups().Live)) {
		if !r.groups().Nodes[replica].Replica {
			replica = other
		}
	}
	request := transfer.Request{Verb: transfer.LoadBlobs, Services: saved.Services(r.from.Setting), Snapshot: g.Snapshot, Blobs: map[string][]string{name: g.Blobs}}
	sessions := nodeapi.Sessions{Transport: r.Nodes, Catalog: r.groups(), Say: r.Say}
	if _, err := sessions.Call(ctx, name, replica, request); err != nil {
		return fmt.Errorf("cannot get its built images and large files: %w", err)
	}
	return nil
}
