package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// The nodes stage the data of a restore beside what is in use. They swap it in during the trial of the restore's revision,
// and out again if that fails. See docs/adr/0153-restores.md.

// A restore is one under way.
type restore struct {
	job
	// follow returns at the end of a revision's rollout, and fails unless the application works.
	follow func(rollout.Revision) error
	// fetch has the nodes get the data, in sessions that it adds by node.
	fetch    func(context.Context, *transfer.Client, map[string]*transfer.Session) error
	services []string
	stored   rollout.Revision
	storedAt time.Time
}

// Restore gives services the data of an earlier time. If they then do not work, it puts the displaced data back.
func (r Runner) Restore(ctx context.Context, c *facts.Change, p plan.Plan, follow func(rollout.Revision) error) error {
	under := &restore{job: r.job(c, p), follow: follow, services: c.Project.Draft.Cause.Services}
	under.fetch = under.request
	err := under.carryOut(ctx)
	if err != nil && under.stored.Number != 0 {
		return under.afterFailure(ctx, err)
	}
	return err
}

// carryOut keeps its sessions until the rollout has ended, because a node deletes what was staged when they end.
// It keeps its claim as long, so that other commands wait.
func (r *restore) carryOut(ctx context.Context) error {
	client := r.sessions().NewClient(ctx)
	defer client.Close()
	sessions := map[string]*transfer.Session{}
	claim := transfer.Claim{Verb: string(plan.Restore), Author: r.Author}
	err := r.Writer.WithClaim(ctx, r.groups(), r.Status.Store, r.Project, r.services, claim, func(claimed context.Context, claim *catalog.HeldClaim) error {
		keepSessions := context.AfterFunc(claimed, client.Close)
		if err := r.fetch(claimed, client, sessions); err != nil {
			return err
		}
		if err := r.stage(claimed, sessions); err != nil {
			return err
		}
		stored, _, err := r.store(claimed, claim.Condition())
		if err != nil {
			return r.doubt(err)
		}
		r.stored, r.storedAt = stored, time.Now()
		keepSessions() // from here on the revision decides, and no longer the claim
		return r.follow(stored)
	})
	if err != nil {
		return err
	}
	if r.reload(ctx) == nil && r.groups().Rollouts[r.name].Stable.Is(r.stored) {
		for _, session := range sessions {
			_, _ = session.Call(transfer.Request{Verb: transfer.Keep}) // the node's next trial does that too
		}
	}
	r.noteInRuns(ctx)
	return nil
}

func (r *restore) request(ctx context.Context, client *transfer.Client, sessions map[string]*transfer.Session) (err error) {
	for _, a := range r.Arrivals { // in their order, because data that several snapshots have is taken from the first
		request, exists := r.Requests[a.Service]
		if !exists {
			continue
		}
		node := r.Project.Entry(a.Service).DataNode.Node
		if sessions[node] == nil {
			sessions[node], err = r.sessions().Connect(ctx, client, r.name, node)
			if err != nil {
				return err
			}
		}
		_, err = sessions[node].Call(request)
		if err != nil && a.IsConverted {
			return fmt.Errorf("cannot upgrade the database of service %s: %w", a.Service, err)
		}
		if err == nil {
			continue
		}
		advice := ""
		switch {
		case errors.Is(err, errcode.BadSnapshot):
			advice = r.otherWays(a.Service)
		case errors.Is(err, errcode.NoImage): // an earlier snapshot would need an image as old
			advice = r.otherWays()
		}
		return fmt.Errorf("cannot restore service %s, so nothing has changed: %w%s", a.Service, err, advice)
	}
	return nil
}

func (r *restore) stage(ctx context.Context, sessions map[string]*transfer.Session) error {
	d := r.Project.Draft
	if err := r.groups().Reload(ctx, d); err != nil {
		return err
	}
	for _, session := range sessions {
		request := transfer.Request{Verb: transfer.Stage, Revision: d.Number, Document: d.Digest, Stable: r.groups().Rollouts[r.name].Stable.Digest}
		if _, err := session.Call(request); err != nil {
			return err
		}
	}
	return nil
}

// adviseOn continues the error of a restore whose services have not worked.
func (r *restore) adviseOn(failure error) string {
	had := r.stored.Allowance()
	switch plan.CulpritOf(errcode.Of(failure), time.Since(r.storedAt) >= had) {
	case plan.Time:
		return plan.MoreTime(had)
	case plan.Data:
		return r.otherWays(r.services...)
	}
	return ""
}

// otherWays continues the error of a restore that has failed for an earlier definition, or for the data of one of some services.
func (r *restore) otherWays(services ...string) string {
	advice := ""
	if len(r.Rewound) > 0 && r.Intent.Verb == plan.Restore {
		const format = "; the restore brings back the earlier image or definition of %s, and --data-only keeps the present ones"
		advice = fmt.Sprintf(format, english.WordSeries(r.Rewound, "and"))
	}
	for _, service := range services {
		if proved, exists := r.Proved[service]; exists {
			const format = "%s; --snapshot %.8s takes the last other snapshot of %s that has passed a trial restore, of %s"
			return fmt.Sprintf(format, advice, proved.ID, service, proved.Time.UTC().Format(time.RFC3339))
		}
	}
	return advice
}

// noteInRuns tells the next backup its parent, and ends the problem that has asked for a restore. That backup compares the sizes again.
func (r *restore) noteInRuns(ctx context.Context) {
	for _, e := range r.Project.Entries(r.services) {
		task := runs.BackupOf(r.name, r.Project.Services[r.Project.Index(e.Name)])
		last, err := task.Read(ctx, r.Status.Store)
		var restored *backupset.Origin // nil after an undo, which goes on from the last backup
		if origin, isKnown := r.Origins[e.Name]; isKnown {
			restored = &origin
		}
		if err == nil && (restored != nil || last.Restored != nil || last.AfterRestore().Warning != last.Warning) {
			err = task.Update(ctx, r.Status.Store, e.DataNode.Node, func(record runs.Record) runs.Record {
				record.Restored = restored
				return record.AfterRestore()
			})
		}
		if err != nil {
			r.warnf("%s: service %s is restored, but a problem about its backups may stay until the next one: %v", r.name, e.Name, err)
		}
	}
}

// reload fails if the group has got a revision after the restore's.
func (r *restore) reload(ctx context.Context) error {
	return r.groups().Reload(ctx, catalog.Draft{Group: r.name, Revision: rollout.Revision{Number: r.stored.Number + 1}})
}

func (r *restore) readFailure(ctx context.Context) plan.FailedRestore {
	f := plan.FailedRestore{Verb: r.Intent.Verb, Displaced: r.Project.Draft.Cause.Displaced}
	groups := r.groups()
	f.IsSettled = r.reload(ctx) == nil && groups.State().Status(r.name).Settled()
	f.Phase = groups.Rollouts[r.name].Phase
	f.Works = f.IsSettled && f.Phase == rollout.Done && r.restoredServicesWork(ctx)
	return f
}

// afterFailure carries out the reaction that package plan chooses, and says which data the services have then.
func (r *restore) afterFailure(ctx context.Context, failure error) error {
	advice := r.adviseOn(failure)
	switch r.readFailure(ctx).Reaction() {
	case plan.ReportUnsettled:
		return fmt.Errorf("%w; %s shows how the restore has ended, and %s takes it back", failure, r.groups().Words.Quote("history", r.name), r.groups().Words.Quote("restore", r.name, "--undo"))
	case plan.ReportRestored:
		r.noteInRuns(ctx)
		return fmt.Errorf("the data of %s is %w, but %w", english.WordSeries(r.services, "and"), plan.ErrRestored, failure)
	case plan.SalvageRestore:
		defer r.noteInRuns(ctx) // the data stays, whichever services start
		return r.salvage(ctx, failure)
	case plan.ReportFailure:
		return failure
	case plan.UndoRestore:
		if err := r.undo(ctx); err != nil {
			return fmt.Errorf("%w; cannot undo the restore: %w", failure, err)
		}
	}
	subject := "the services have their"
	if r.Intent.Database != "" { // the other services keep what they have written
		subject = "service " + r.Intent.Database + " has its"
	}
	return fmt.Errorf("%w; %s earlier data again, and the node keeps the other copy beside it%s", failure, subject, advice)
}

func (r *restore) undo(ctx context.Context) error {
	given := r.Intent.Overrides
	overrides := project.Consents{ShareData: given.ShareData, SplitData: given.SplitData} // the others were for the restored data
	i := plan.Intent{Verb: plan.Undo, Application: r.name, Words: r.groups().Words, Overrides: overrides, NoBackup: true}
	i.Restore.Timeout = r.Intent.Restore.Timeout
	c, err := r.Reader.Gather(ctx, i)
	if err != nil {
		return err
	}
	p := plan.Make(c.Facts, c.Intent)
	if p.Refusal != nil {
		return p.Refusal
	}
	return r.Restore(ctx, c, p, r.follow)
}

// restoredServicesWork asks their nodes. A job or a migration has no container to ask about.
func (r *restore) restoredServicesWork(ctx context.Context) bool {
	running := slices.DeleteFunc(slices.Clone(r.services), func(name string) bool {
		s, _ := r.Wanted.Find(name)
		return s.Once || s.Tasks().Job != nil
	})
	for node, names := range r.byDataNode(r.stored, running) {
		reply, err := r.call(ctx, r.name, node, transfer.Request{Verb: transfer.Examine, Names: names})
		if err != nil || len(reply.Failures) > 0 {
			return false
		}
	}
	return true
}
