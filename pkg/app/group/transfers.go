package group

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/run"
	"github.com/corebox-os/corebox/pkg/app/rollout"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Transfers moves, backs up and restores the data of Compose services, for an operator. Set all its fields.
// Its methods take single steps of package run.
type Transfers struct {
	*Catalog
	Store  *clientv3.Client
	Author string
	// Dial upgrades a request for a path of a node's noded to a protocol.
	Dial func(ctx context.Context, n registry.Node, path, protocol string) (io.ReadWriteCloser, error)
	// Foresee fails if the nodes expect a draft to.
	Foresee  func(context.Context, Draft) error
	Say      func(line string)
	Progress func(bytes, total int64) // total is an estimate, or 0
}

// A Snapshot is one backup of a service.
type Snapshot = facts.Snapshot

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

func (t Transfers) runner() run.Runner {
	status := &appstatus.Reader{Store: t.Store, Access: t.Access, Nodes: nodeapi.Dialer(t.Dial)}
	warn := t.Warn
	if warn == nil {
		warn = func(string) {}
	}
	r := run.New(status, t.writer(), t.Say, warn)
	r.Reader.Catalog, r.Author, r.Progress = t.get(), t.Author, t.Progress
	return r
}

func (t Transfers) intent(verb plan.Verb, group string, names []string) plan.Intent {
	return plan.Intent{Verb: verb, Application: group, Services: names, Words: t.inner.Words, Overrides: t.consents()}
}

// compare returns the plan for a draft, by the steps that were given to Agree.
func (t Transfers) compare(ctx context.Context, d Draft) (*facts.Change, plan.Plan, error) {
	c, r := &facts.Change{Intent: t.intent(plan.Deploy, d.Group, nil)}, t.runner()
	if err := r.Reader.WantDraft(ctx, c, t.in(d)); err != nil {
		return c, plan.Plan{}, err
	}
	for node, services := range t.agreed[d.Group] {
		c.Planned = append(c.Planned, node)
		for _, name := range services {
			c.Lines = append(c.Lines, plan.Line{Node: node, Problem: project.Problem{Service: name, Step: &project.Step{Irreversible: "it was agreed to"}}})
		}
	}
	err := r.Reader.ReadStates(ctx, c)
	return c, plan.Make(c.Facts, c.Intent), err
}

// foresee completes a change whose data is to arrive, and lets the caller ask the nodes about it.
func (t Transfers) foresee(ctx context.Context, c *facts.Change) (plan.Plan, error) {
	for _, note := range c.Notes {
		t.Say(note)
	}
	if err := t.runner().Reader.ReadStates(ctx, c); err != nil {
		return plan.Plan{}, err
	}
	d, _ := t.out(c.Project.Draft, nil)
	return plan.Make(c.Facts, c.Intent), t.Foresee(ctx, d)
}

// Move brings services with their data to a node, and stores the revision that starts them there.
func (t Transfers) Move(ctx context.Context, group string, names []string, to string) (rollout.Revision, error) {
	i := t.intent(plan.Move, group, names)
	i.Node = to
	c, err := t.runner().Reader.Want(ctx, i)
	if err != nil {
		return rollout.Revision{}, err
	}
	if len(c.Arrivals) == 0 {
		return rollout.Revision{}, fmt.Errorf("group %s has no data to move", group)
	}
	p, err := t.foresee(ctx, c)
	if err != nil {
		return rollout.Revision{}, err
	}
	return t.runner().Move(ctx, c, p)
}

// Recover gives services the data of a backup, with the definitions that wrote it. If they then do not work, it puts the earlier data back.
func (t Transfers) Recover(ctx context.Context, r Recovery) error {
	c := &facts.Change{Intent: t.intent(plan.Restore, r.Draft.Group, r.Services)}
	c.Intent.Node = r.To
	c.Intent.Restore = plan.RestoreOptions{Snapshot: r.Snapshot, DataOnly: r.DataOnly, TrustsSnapshot: r.TrustsSnapshot, AcceptsGaps: r.AcceptsGaps, LoadTimeout: r.LoadTimeout}
	if r.Undo {
		c.Intent.Verb = plan.Undo
	}
	if err := t.runner().Reader.WantRestore(ctx, c, t.in(r.Draft)); err != nil {
		return err
	}
	p, err := t.foresee(ctx, c)
	if err == nil && r.Confirm != nil {
		err = r.Confirm()
	}
	if err != nil {
		return err
	}
	return t.runner().Restore(ctx, c, p, r.Follow)
}

// Restore is Recover for a caller that judges the revision itself. It returns when the rollout has settled.
func (t Transfers) Restore(ctx context.Context, d Draft, names []string, snapshot, to string) (stored rollout.Revision, err error) {
	err = t.Recover(ctx, Recovery{Draft: d, Services: names, Snapshot: snapshot, To: to, Follow: func(r rollout.Revision) error {
		stored = r
		_, err := Wait(ctx, t.Store, d.Group, r.Number, func(rollout.Status) {}, func(error) {})
		return err
	}})
	return stored, err
}

// BackUp saves some services now, or all that have backups. A failure does not keep the other services from their backups.
func (t Transfers) BackUp(ctx context.Context, group string, names []string) error {
	return t.save(ctx, group, names, false)
}

// AcceptSize is BackUp for data that has shrunk on purpose.
func (t Transfers) AcceptSize(ctx context.Context, group string, names []string) error {
	return t.save(ctx, group, names, true)
}

func (t Transfers) save(ctx context.Context, group string, names []string, acceptsSize bool) error {
	c, err := t.runner().Reader.Want(ctx, t.intent(plan.BackUp, group, names))
	if err != nil {
		return err
	}
	return t.runner().Save(ctx, group, c.Saves, transfer.Backup{By: transfer.ByOperator, AcceptsSize: acceptsSize})
}

// BackUpBefore saves the data that the steps which were given to Agree may change.
func (t Transfers) BackUpBefore(ctx context.Context, d Draft) error {
	c, p, err := t.compare(ctx, d)
	at := slices.IndexFunc(p.Steps, func(s plan.Step) bool { return s.Action == plan.SaveFirst })
	if err != nil || at < 0 {
		return cmp.Or(err, p.Refusal)
	}
	return t.runner().SaveFirst(ctx, c, p.Steps[at])
}

// Snapshots lists the snapshots of some services, or of all. A draft without a text stands for the revision in effect.
func (t Transfers) Snapshots(ctx context.Context, d Draft, names []string) ([]Snapshot, error) {
	return t.runner().Reader.Snapshots(ctx, t.in(d), names)
}

// OfferRestore tells Warn if a service that has no data on its node has some in a backup.
func (t Transfers) OfferRestore(ctx context.Context, d Draft, service, node string) {
	p, err := t.get().ProjectOf(ctx, t.in(d))
	if err != nil || slices.Contains(t.EmptyVolumes, service) {
		return
	}
	if snapshot := t.runner().Reader.LatestWithData(ctx, p, service, node); snapshot != "" {
		t.inner.WarnOnce(d.Group, plan.Risk{Kind: plan.DataMissing, Service: service, Detail: snapshot}.Text(t.inner.Words, d.Group))
	}
}

// TryRepositories tells Warn what is wrong with the repositories of a revision that has just been stored.
func (t Transfers) TryRepositories(ctx context.Context, group string, r rollout.Revision) {
	t.runner().TryRepositories(ctx, group, r)
}

// CheckBackups tells Warn what a restore of the data would run into, as far as the nodes have it by now.
func (t Transfers) CheckBackups(ctx context.Context, group string, r rollout.Revision) {
	t.runner().CheckBackups(ctx, group, r)
}

// RunJob runs a service that has a schedule now, on the node that has its lock, and passes its output to Say.
func (t Transfers) RunJob(ctx context.Context, group, name string) error {
	c, err := t.runner().Reader.Want(ctx, t.intent(plan.RunJob, group, []string{name}))
	if err != nil {
		return err
	}
	return t.runner().RunJob(ctx, group, name, t.inner.NodesFor(c.Project.Draft.Selector, c.Project.Entry(name).Placement))
}
