package catalog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/records"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/rewind"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/runs"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// This file restores an application: it chooses the snapshots and the revision, stages the data, and stores that revision.
// The nodes swap the data in during its trial, and out again if that fails. See docs/adr/0153-restores.md.

// A Recovery asks for a restore.
type Recovery struct {
	Draft    Draft    // without a text it stands for the revision in effect
	Services []string // empty for all that have backups
	Snapshot string   // of one of them; empty for the latest
	To       string   // empty for the nodes where they belong
	DataOnly bool     // no definition goes back
	Undo     bool     // brings back what the last restore has displaced

	TrustsSnapshot bool          // its definitions run even if the cluster does not know them
	AcceptsGaps    bool          // a dump is restored even if it is empty or incomplete
	LoadTimeout    time.Duration // for each dump; 0 goes by its size

	// Confirm, if set, is called when the plan has been shown. Nothing has changed by then.
	Confirm func() error
	// Follow returns at the end of a revision's rollout, and fails unless the application works.
	Follow func(rollout.Revision) error
}

// A restoration is a Recovery under way.
type restoration struct {
	Transfers
	Recovery
	group   string
	plan    plan
	isWhole bool
	known   rewind.Known
	// requests stage the data of Services.
	requests map[string]transfer.Request
	stored   rollout.Revision
	staged   []string // the nodes that have left the swap to their trial
}

// Restore is Recover for a caller that judges the revision itself. It returns when the rollout has settled.
func (t Transfers) Restore(ctx context.Context, d Draft, names []string, snapshot, to string) (stored rollout.Revision, err error) {
	err = t.Recover(ctx, Recovery{Draft: d, Services: names, Snapshot: snapshot, To: to, Follow: func(r rollout.Revision) error {
		stored = r
		_, err := records.Wait(ctx, t.Store, d.Group, r.Number, func(rollout.Status) {}, func(error) {})
		return err
	}})
	return stored, err
}

// Recover gives services the data of a backup, with the definitions that wrote it. If they then do not work, it puts the earlier data back.
func (t Transfers) Recover(ctx context.Context, request Recovery) error {
	r := &restoration{Transfers: t, Recovery: request, group: request.Draft.Group, requests: map[string]transfer.Request{}}
	makePlan := r.planRestore
	if r.Undo {
		makePlan = r.planUndo
	}
	if err := makePlan(ctx); err != nil {
		return err
	}
	if r.Confirm != nil {
		if err := r.Confirm(); err != nil {
			return err
		}
	}
	err := r.carryOut(ctx)
	if err != nil && !r.DataOnly && !r.Undo && strings.Contains(err.Error(), "cannot get the image") {
		err = fmt.Errorf("%w; if the registry no longer has the image of then, --data-only keeps the present one", err)
	}
	if err != nil && r.stored.Number != 0 {
		return r.afterFailure(ctx, err)
	}
	return err
}

func (r *restoration) sayf(format string, args ...any) {
	r.Say(r.group + ": " + fmt.Sprintf(format, args...))
}

func (r *restoration) planRestore(ctx context.Context) (err error) {
	hasDefinitions := r.InEffect(r.group).Digest != ""
	if r.DataOnly && r.Draft.Text != nil && hasDefinitions {
		return errors.New("--data-only keeps the present definitions, and a file would replace them; give only one of the two")
	}
	r.plan, r.Services, err = r.planFor(ctx, r.Draft, r.Services)
	if err != nil {
		return err
	}
	if err := r.chooseNodes(ctx); err != nil {
		return err
	}
	r.isWhole = len(r.Services) == len(r.plan.withBackups())
	var sources []source
	err = r.withImages(ctx, r.plan, r.Services, func(ctx context.Context) (err error) {
		sources, err = r.chooseSnapshots(ctx)
		return err
	})
	if err != nil {
		return err
	}
	r.known = slices.Clone(r.plan.parts)
	for _, old := range r.Groups[r.group].Revisions {
		r.known = append(r.known, r.servicesAt(ctx, r.group, old)...)
	}
	if err := r.chooseDefinitions(ctx, sources); err != nil {
		return err
	}
	r.Downgrade = slices.Concat(r.Downgrade, r.replaced()) // a later image has written only what is replaced
	if err := r.place(ctx, fmt.Sprintf("snapshot %.8s", sources[0].ID)); err != nil {
		return err
	}
	for _, from := range sources {
		s := from.withCommands(r.plan.parts[r.plan.index(from.service)])
		if !r.TrustsSnapshot && !r.known.HasCommandsOf(s) {
			return fmt.Errorf("the snapshot has a restore command for service %s that the cluster does not know; %s", s.Name, trustAdvice)
		}
		r.requests[s.Name] = transfer.Request{
			Verb: transfer.Fetch, Services: []project.Service{s}, Snapshot: from.ID,
			LoadTimeout: r.LoadTimeout, AcceptsGaps: r.AcceptsGaps, IsNamed: r.Snapshot != "" && from.HasID(r.Snapshot),
		}
	}
	return nil
}

// replaced returns the services that get all their data from the restore.
func (r *restoration) replaced() (names []string) {
	for _, s := range r.plan.parts {
		if slices.Contains(r.Services, s.Name) || len(s.Data) > 0 && len(r.plan.uncovered(s.Name, r.Services)) == 0 {
			names = append(names, s.Name)
		}
	}
	return names
}

// place completes the draft, and asks the nodes about it.
func (r *restoration) place(ctx context.Context, from string) (err error) {
	r.plan.draft.Note = restoreNote(r.Services, from, r.InEffect(r.group).Number)
	r.plan, err = r.assign(ctx, r.plan, nil, r.replaced(), "")
	return err
}

// chooseNodes gives the services their homes, so that each repository is read where it will be used.
func (r *restoration) chooseNodes(ctx context.Context) error {
	if r.To != "" {
		if err := r.moveTo(r.To); err != nil {
			return err
		}
	}
	for _, e := range r.plan.entries(r.Services) {
		if r.To == "" && r.IsLost(e.Home) {
			return fmt.Errorf("the node of service %s, %s, is down or gone; choose another with --to NODE", e.Name, e.Home.Node)
		}
	}
	given := r.EmptyVolumes
	defer func() { r.EmptyVolumes = given }()
	r.EmptyVolumes = slices.Concat(given, r.replaced())
	placed, err := r.Place(ctx, r.plan.draft)
	if err != nil && r.To == "" && len(r.Nodes) > 1 && r.InEffect(r.group).Digest == "" {
		return fmt.Errorf("cannot place the services; --to NODE chooses the node for their data: %w", err)
	}
	if err != nil {
		return err
	}
	r.plan, err = r.planOf(ctx, placed)
	return err
}

// moveTo takes along the services that must be beside the restored ones, and those without data that have no node left.
func (r *restoration) moveTo(node string) (err error) {
	p, names := &r.plan, r.Services
	isOnOneNode := !p.draft.Selector.Matches(r.Nodes[node].Labels) // pin takes such a project along as a whole, or refuses
	for count := 0; count < len(names); {
		count = len(names)
		names, err = p.withSharers(names, r.SplitData...)
		if err != nil {
			return err
		}
		for _, s := range p.parts {
			nodes := r.NodesFor(p.draft.Selector, p.entry(s.Name).Placement)
			isStranded := len(s.Data) == 0 && !slices.ContainsFunc(nodes, func(name string) bool { return !r.IsLost(r.HomeAt(name)) })
			isTied := slices.ContainsFunc(p.services(names), func(moved project.Service) bool {
				return s.Beside[moved.Name] != "" || moved.Beside[s.Name] != "" && !slices.Contains(nodes, node)
			})
			if (isStranded || isTied || isOnOneNode) && !s.PerNode && !slices.Contains(names, s.Name) {
				names = append(names, s.Name)
			}
		}
	}
	for _, name := range p.withBackups() {
		if slices.Contains(names, name) && r.IsLost(p.entry(name).Home) && !slices.Contains(slices.Concat(r.Services, r.EmptyVolumes), name) {
			r.Services = append(r.Services, name)
		}
	}
	if err := r.pin(p, names, node); err != nil {
		return err
	}
	r.sayf("on %s: %s", node, strings.Join(names, ", "))
	return nil
}

// withImages lets the nodes of some services get their built images before a revision has them.
func (t Transfers) withImages(ctx context.Context, p plan, names []string, use func(context.Context) error) error {
	if err := t.uploadImages(ctx, t.parts(p.draft.Group)); err != nil {
		return err
	}
	return t.withClaim(ctx, t.Store, p.draft.Group, p.entries(names), func(ctx context.Context, _ transfer.Claim) error { return use(ctx) })
}

// carryOut keeps its sessions until the rollout has ended, because a node deletes what was staged when they end.
func (r *restoration) carryOut(ctx context.Context) error {
	client := r.newClient(ctx)
	defer client.Close()
	sessions := map[string]*transfer.Session{}
	r.plan.isFinal = true
	err := r.withImages(ctx, r.plan, r.Services, func(ctx context.Context) error {
		defer context.AfterFunc(ctx, client.Close)()
		if err := r.stage(ctx, client, sessions); err != nil {
			return err
		}
		stored, err := r.commit(ctx, r.plan)
		if err == nil {
			r.stored = stored
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := r.Follow(r.stored); err != nil {
		return err
	}
	if r.reload(ctx) == nil && r.Rollouts[r.group].Stable.Is(r.stored) {
		for _, session := range sessions {
			_, _ = session.Call(transfer.Request{Verb: transfer.Keep}) // the node's next trial does that too
		}
	}
	if slices.ContainsFunc(r.staged, r.isOf050) { // which completes the revision, with or without its data
		return errors.New("the restore was interrupted")
	}
	r.endShrinkage(ctx)
	return nil
}

// endShrinkage ends the problem that has asked for a restore. The next backup compares the sizes again.
func (r *restoration) endShrinkage(ctx context.Context) {
	for _, e := range r.plan.entries(r.Services) {
		task := runs.Task{Group: r.group, Service: e.Name}
		last, err := task.Read(ctx, r.Store)
		if err == nil && last.AfterRestore().Warning != last.Warning {
			err = task.Update(ctx, r.Store, e.Home.Node, runs.Record.AfterRestore)
		}
		if err != nil {
			r.warn(r.group, []string{fmt.Sprintf("service %s is restored, but a problem about its backups may stay until the next one: %v", e.Name, err)})
		}
	}
}

// reload fails if the group has got a revision after the restore's.
func (r *restoration) reload(ctx context.Context) error {
	return r.Reload(ctx, Draft{Group: r.group, Revision: rollout.Revision{Number: r.stored.Number + 1}})
}

func (r *restoration) stage(ctx context.Context, client *transfer.Client, sessions map[string]*transfer.Session) (err error) {
	for _, e := range r.plan.entries(slices.Collect(maps.Keys(r.requests))) {
		node := e.Home.Node
		if sessions[node] == nil {
			sessions[node], err = r.connect(ctx, client, r.group, node)
			if err != nil {
				return err
			}
		}
		if _, err := sessions[node].Call(r.requests[e.Name]); err != nil {
			return fmt.Errorf("cannot restore service %s, so nothing has changed: %w", e.Name, err)
		}
	}
	if err := r.Reload(ctx, r.plan.draft); err != nil {
		return err
	}
	for node, session := range sessions {
		request := transfer.Request{Verb: transfer.Stage, Revision: r.plan.draft.Number, Document: r.plan.draft.Digest, Stable: r.Rollouts[r.group].Stable.Digest}
		if r.isOf050(node) {
			request.Verb = transfer.Install
		} else {
			r.staged = append(r.staged, node)
		}
		if _, err := session.Call(request); err != nil {
			return err
		}
	}
	return nil
}

// afterFailure undoes a restore that no revert has.
func (r *restoration) afterFailure(ctx context.Context, failure error) error {
	if r.reload(ctx) != nil || !r.State().Status(r.group).Settled() {
		return fmt.Errorf("%w; 'nodectl group history %s' shows how the restore has ended, and 'nodectl group restore %[2]s --undo' takes it back", failure, r.group)
	}
	_, displaced := parseRestoreNote(r.stored.Note)
	switch {
	case slices.ContainsFunc(r.staged, r.isOf050):
		return fmt.Errorf("%w; a node has fallen back to release 0.5.0, so its services may have either data; update it, and repeat the restore", failure)
	case slices.ContainsFunc(r.plan.entries(r.Services), func(e project.Entry) bool { return r.isOf050(e.Home.Node) }):
		return fmt.Errorf("%w; release 0.5.0 does not put the earlier data back, which is beside the restored data as NAME.TIME.replaced", failure)
	case r.Rollouts[r.group].Phase == rollout.Done && r.restoredServicesWork(ctx): // or one broken service would prevent every restore
		return fmt.Errorf("the data of %s is restored and in use, but %w", strings.Join(r.Services, " and "), failure)
	case displaced == 0:
		return failure
	case r.Rollouts[r.group].Phase != rollout.Reverted && r.Undo:
		return failure
	case r.Rollouts[r.group].Phase != rollout.Reverted:
		r.EmptyVolumes, r.KeepFiles, r.Downgrade = nil, nil, nil
		if err := r.Recover(ctx, Recovery{Draft: Draft{Group: r.group}, Undo: true, Follow: r.Follow}); err != nil {
			return fmt.Errorf("%w; cannot undo the restore: %w", failure, err)
		}
	}
	return fmt.Errorf("%w; the services have their earlier data again, and the node keeps the other copy beside it", failure)
}

// restoredServicesWork asks their nodes.
func (r *restoration) restoredServicesWork(ctx context.Context) bool {
	for node, names := range byHome(r.stored, r.Services) {
		reply, err := r.callOnce(ctx, r.group, node, transfer.Request{Verb: transfer.Examine, Names: names})
		if err != nil || len(reply.Failures) > 0 {
			return false
		}
	}
	return true
}
