// Package run carries out the steps of a plan, and then asks the judge whether the application works. It decides nothing.
// It runs on the workstation for packages apps and group, and on a replica for the backups of package autoupdate.
//
// What a step does is recorded before it starts: a rollout as a revision in the store, a move or a restore as a claim under a
// lease and in the journals of its nodes. So the cluster finishes or undoes a step whose command has died.
package run

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/internal/view"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Runner runs plans for one operator.
type Runner struct {
	// Reader plans the changes that belong to a step, such as the start of the proxy.
	Reader *facts.Reader
	Writer catalog.Writer
	// Status follows rollouts, asks the judge, and has the way to the nodes.
	Status *appstatus.Reader
	// Say prints progress, and Warn what does not fail a plan.
	Say, Warn func(line string)

	Author string
	Shown  func(topic string) // is told of each finding that the judge warns of; it may be nil
	// MovedDomains are those whose DNS records the command tells the owner to change. The judge does not warn of these records.
	MovedDomains []string
	// Progress is told how much of a move has been copied. total is an estimate, or 0.
	Progress func(bytes, total int64)
	// Patience is how long the judge waits for a service to work again, or 0 for the default.
	Patience time.Duration
	// SitePatience replaces the time that the judge gives a site to respond, unless it is zero.
	SitePatience time.Duration
	// StopsAtPause makes a rollout that is paused an error, where a command would otherwise wait for its end.
	StopsAtPause bool
	// Stored, if set, is told of each group whose revision has been stored.
	Stored func(group string)

	isBrief bool // see plan.Plan.IsBrief
}

// New returns a Runner with a Reader that can only read. The caller gives that Reader its Catalog, or its Open.
func New(status *appstatus.Reader, writer catalog.Writer, say, warn func(line string)) Runner {
	reader := &facts.Reader{Cluster: view.New(status, writer, say), Say: say, Warn: warn}
	return Runner{Reader: reader, Writer: writer, Status: status, Say: say, Warn: warn}
}

func (r Runner) groups() *catalog.Catalog { return r.Reader.Catalog }

// statusFor returns the Status with what the command already has of an application.
func (r Runner) statusFor(name string) *appstatus.Reader {
	if r.Reader == nil || r.groups() == nil {
		return r.Status
	}
	return r.Status.Expecting(r.groups().Cache, name).Remembering(r.groups().Memory(name))
}

func (r Runner) sessions() nodeapi.Sessions {
	return nodeapi.Sessions{Transport: r.Status.Nodes, Catalog: r.groups(), Say: r.sayOfNode}
}

// sayOfNode takes "NODE: TEXT" from a session. A brief command still says what a node waits for.
func (r Runner) sayOfNode(line string) {
	if strings.Contains(line, ": waiting") {
		r.Say(line)
		return
	}
	r.sayDetail(line)
}

// sayDetail prints a line that a brief command leaves out.
func (r Runner) sayDetail(line string) {
	if !r.isBrief {
		r.Say(line)
	}
}

// call makes a request of a node, in a session of its own.
func (r Runner) call(ctx context.Context, group, node string, request transfer.Request) (transfer.Reply, error) {
	if request.Verb == transfer.BackUp {
		r.Reader.ForgetSnapshots()
	}
	return r.sessions().Call(ctx, group, node, request)
}

// SetBackups stores the cluster's setting for backups, or deletes it for nil.
func (r Runner) SetBackups(ctx context.Context, setting *project.ClusterBackup) error {
	return r.Writer.SetBackups(ctx, r.groups(), setting)
}

// A job is one plan under way.
type job struct {
	Runner
	*facts.Change
	plan plan.Plan
	name string
	// arrival is set if the application moves in.
	arrival *arrival
}

func (r Runner) job(c *facts.Change, p plan.Plan) job {
	r.isBrief = p.IsBrief
	return job{Runner: r, Change: c, plan: p, name: p.Application}
}

// Run takes the steps of a plan, and fails unless the application then has the health that the plan expects.
func (r Runner) Run(ctx context.Context, c *facts.Change, p plan.Plan) error {
	j := r.job(c, p)
	if c.Source == nil {
		return j.run(ctx)
	}
	j.arrival = &arrival{OldSource: c.Source}
	return j.endMoveIn(ctx, j.run(ctx))
}

func (j job) run(ctx context.Context) error {
	r, c, p, began := j.Runner, j.Change, j.plan, time.Now()
	if c.IsRevision && p.Steps[0].Action != plan.RollOut { // nothing is stopped or copied for a plan that a later revision has outdated
		if err := r.groups().Reload(ctx, c.Project.Draft); err != nil {
			return err
		}
	}
	for _, step := range p.Steps {
		if err := j.take(ctx, step); err != nil {
			j.stopUnneededProxy(ctx)
			return err
		}
	}
	err := r.Judge(ctx, c, p, began)
	if err != nil && p.AfterFailedVerdict(c.Intent) == plan.RevertProxy && ctx.Err() == nil {
		return j.takeProxyBack(ctx, err)
	}
	return err
}

func (j job) take(ctx context.Context, step plan.Step) error {
	switch step.Action {
	case plan.EndTransfer:
		return j.Writer.EndClaim(ctx, j.groups(), j.Status.Store, j.Now.Name)
	case plan.SaveFirst:
		return j.SaveFirst(ctx, j.Change, step)
	case plan.Save:
		b := transfer.Backup{By: transfer.ByOperator, AcceptsSize: j.Intent.AcceptsSize, Repairs: j.Intent.Repairs, KeepsUp: j.savedWithoutStop()}
		event := events.Event{Target: "group/" + j.name, Detail: "backup of " + strings.Join(step.Services, " ")}
		return j.recorded(ctx, event, func() error { return j.Save(ctx, j.name, step.Services, b) })
	case plan.StartProxy:
		return j.startProxy(ctx, step.Nodes)
	case plan.StopProxy:
		j.stopProxy(ctx)
		return nil
	case plan.RemoveFormer:
		return j.removeFormer(ctx)
	case plan.RollOut:
		return j.rollOut(ctx)
	case plan.CopyData:
		return j.move(ctx)
	case plan.StageData:
		return j.Restore(ctx, j.Change, j.plan, func(stored rollout.Revision) error { return j.conclude(ctx, stored, true) })
	case plan.MoveIn:
		return j.moveIn(ctx)
	case plan.ConvertData:
		return j.convert(ctx, step.Services[0])
	case plan.RestartOn:
		return j.restart(ctx, step.Services[0], step.Nodes)
	case plan.RunOnce:
		event := events.Event{Target: "group/" + j.name + "/" + step.Services[0]}
		return j.recorded(ctx, event, func() error { return j.RunJob(ctx, j.name, step.Services[0], step.Nodes) })
	}
	return fmt.Errorf("cannot take a step of the unknown kind %d", step.Action)
}

func (r Runner) warnf(format string, args ...any) { r.Warn(fmt.Sprintf(format, args...)) }

func (r Runner) sayf(format string, args ...any) { r.Say(fmt.Sprintf(format, args...)) }

// store stores the wanted revision, unless the facts that its plan was made from have changed. It repeats that with all
// checks while only other groups change, because a build or a copy may have taken minutes.
func (j job) store(ctx context.Context, conditions ...keyspace.Condition) (r rollout.Revision, isNew bool, err error) {
	d := j.Project.Draft
	d.Agreed, d.MayChangeData = j.plan.Agreed, j.plan.MayChangeData
	d.Transaction = j.plan.Transaction
	d.PassesPause = j.plan.PassesPause(j.Intent)
	for range storeAttempts {
		if err := j.groups().Reload(ctx, d); err != nil {
			return r, false, err
		}
		if err := j.checkFacts(ctx); err != nil {
			return r, false, err
		}
		r, isNew, err = j.Writer.Set(ctx, j.groups(), d, j.Author, conditions...)
		if !errors.Is(err, catalog.ErrStale) {
			break
		}
	}
	if err == nil && j.Stored != nil {
		j.Stored(d.Group)
	}
	return r, isNew, err
}

// isStaged reports whether the nodes swap other data in during the trial of the revision.
func (j job) isStaged() bool { return len(j.Requests) > 0 || j.Source != nil }

// errChanged says that a plan no longer fits the cluster.
var errChanged = errors.New("the cluster has changed since the plan was shown, and nothing was stored; run the command again for the present plan")

// checkFacts fails if data would get another node by now, or if another revision is in effect and that brings new risks.
func (j job) checkFacts(ctx context.Context) error {
	shown := j.Project.Draft
	again, err := j.groups().Place(ctx, shown)
	if err != nil {
		return err
	}
	for at, s := range again.Services {
		if j.Project.HasData(s.Name) && s.DataNode != shown.Services[at].DataNode {
			return errChanged
		}
	}
	if j.isStaged() && again.Digest != shown.Digest { // the nodes wait for that digest
		return errChanged
	}
	if j.Former.Group != "" || j.groups().InEffect(j.name).Is(j.Now.Revision) {
		return nil
	}
	later := *j.Change
	if err := j.Reader.ReadStates(ctx, &later); err != nil {
		return err
	}
	if !j.plan.Covers(plan.Make(later.Facts, later.Intent)) {
		return errChanged
	}
	return nil
}

// planQuietly plans a change that belongs to another one, such as the start of the proxy. Its own plan is not shown.
func (r Runner) planQuietly(ctx context.Context, d catalog.Draft) (job, error) {
	c := &facts.Change{Intent: plan.Intent{Verb: plan.Deploy, Application: d.Group, Words: r.groups().Words, NoBackup: true}}
	if err := r.Reader.WantDraft(ctx, c, d); err != nil {
		return job{}, err
	}
	if err := r.Reader.Observe(ctx, c); err != nil {
		return job{}, err
	}
	p := plan.Make(c.Facts, c.Intent)
	return r.job(c, p), p.Refusal
}

// runQuietly rolls out what planQuietly plans.
func (r Runner) runQuietly(ctx context.Context, d catalog.Draft) error {
	j, err := r.planQuietly(ctx, d)
	if err != nil {
		return err
	}
	return j.rollOut(ctx)
}
