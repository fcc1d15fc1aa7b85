// Package apps is the way to the applications of a cluster, for appctl and `nodectl group`. Every verb takes the same one:
//
//	Intent + facts of the cluster --> plan --> show, ask --> run --> judge
//
// It runs on the workstation. Propose takes the steps up to the question, and Run the rest. They are the packages facts, plan and run below
// pkg/app/client, and pkg/app/store/judge.
package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/run"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

// A Client serves one command, on one cluster. Set all its exported fields.
type Client struct {
	Store  *clientv3.Client
	Access local.Access
	Nodes  nodeapi.Transport
	// Context is the name of the context that Access comes from, if any. A project may insist on one.
	Context string
	Applets []string // the applets of a node's image, against which configs are checked
	Author  string
	Words   Words

	// Say and Warn print a line, which may have text from nodes and containers. Several goroutines call them.
	Say, Warn func(line string)
	Shown     func(topic string) // see run.Runner
	// Table prints what would run where or, for a config for nodes, how their files would change.
	Table func(*Change) error
	// Ask asks a person whether to go on. It is nil for a script.
	Ask func() bool
	// Progress is told how much of a move or an upload has been copied. total is an estimate, or 0.
	Progress func(bytes, total int64)

	movedDomains []string // see run.Runner
	steps        run.Runner
	patience     time.Duration // tests shorten run.Runner.Patience
}

// A Change is an intent with its plan.
type Change struct {
	plan.Plan
	// Config has the nodes and files that a revision would change. It is set only for a dry run.
	Config catalog.Plan
	// Revision would be stored. It is zero if the plan stores no revision.
	Revision rollout.Revision

	facts       *facts.Change
	isConsented bool
}

// Notes returns what the plan says besides its steps and risks, such as the units that a changed file restarts.
func (change *Change) Notes() []string { return change.facts.Notes }

func (c *Client) runner() run.Runner {
	if c.steps.Reader == nil {
		status := &appstatus.Reader{Store: c.Store, Access: c.Access, Nodes: c.Nodes, Words: c.Words}
		c.steps = run.New(status, catalog.NewWriter(c.Store, c.Access), c.Say, c.Warn)
		c.steps.Reader.Open = func(ctx context.Context) (*catalog.Catalog, error) { return c.open(ctx) }
	}
	r := c.steps
	r.Author, r.Progress, r.Patience, r.Shown = c.Author, c.Progress, c.patience, c.Shown
	r.MovedDomains = c.movedDomains
	return r
}

func (c *Client) reader() *facts.Reader { return c.runner().Reader }

// groups is nil until the reader has needed its catalog.
func (c *Client) groups() *catalog.Catalog { return c.reader().Catalog }

func (c *Client) open(ctx context.Context, applications ...string) (*catalog.Catalog, error) {
	groups, err := catalog.OpenAs(ctx, c.Store, c.Access, c.Applets, applications...)
	if err != nil {
		return nil, err
	}
	groups.Context, groups.Words, groups.Warn = c.Context, c.Words, c.Warn
	groups.Uploaded, groups.IsFollowing = c.Progress, gitsource.IsCommitAuthor(c.Author)
	return groups, nil
}

// OpenNow opens an application that an upgrade keeps closed, with the new version.
func (c *Client) OpenNow(ctx context.Context, name string) error {
	return c.runner().OpenNow(ctx, name)
}

// Close ends what plans have opened. Their changes cannot run afterwards.
func (c *Client) Close() { c.reader().Close() }

// Plan reads the facts for an intent, and makes its plan. It changes nothing, and prints only warnings.
func (c *Client) Plan(ctx context.Context, i plan.Intent) (*Change, error) {
	i.Words = c.Words
	r := c.runner()
	if r.Reader.Catalog == nil && i.Verb == plan.Deploy && !c.Words.OfNodectl { // the documents of a config for nodes may be large
		groups, err := c.open(ctx, i.Application)
		if err != nil {
			return nil, err
		}
		r.Reader.Catalog = groups
	}
	found, err := r.Reader.Gather(ctx, i)
	if err != nil {
		return nil, err
	}
	found.IgnoredSecrets, err = c.ignoredSecrets(ctx, found)
	if err != nil {
		return nil, err
	}
	change := &Change{Plan: plan.Make(found.Facts, i), Revision: found.Project.Draft.Revision, facts: found}
	if !i.DryRun || !found.IsRevision {
		return change, nil
	}
	change.Config, err = c.groups().Plan(ctx, found.Project.Draft)
	if err == nil && change.Refusal == nil {
		change.Refusal = r.ForeseeProxy(ctx, change.Plan)
	}
	return change, err
}

// Propose shows the plan for an intent, and fails unless it may run. Nothing has changed when it returns.
func (c *Client) Propose(ctx context.Context, i plan.Intent) (*Change, error) {
	change, err := c.Plan(ctx, i)
	if err != nil {
		return nil, err
	}
	if err := c.Show(change); err != nil {
		return nil, err
	}
	if i.DryRun {
		return change, nil
	}
	err = change.Consent(change.facts.Intent).Obtain(c.Ask)
	change.isConsented = err == nil
	return change, err
}

// Run takes the steps of a change from Propose, and fails unless the application then works as its plan expects.
// It does nothing for a dry run.
func (c *Client) Run(ctx context.Context, change *Change) error {
	if !change.isConsented {
		return nil
	}
	if err := c.runner().Run(ctx, change.facts, change.Plan); err != nil || change.facts.Intent.Verb != plan.Remove {
		return err
	}
	_, err := c.GiveUp(ctx, change.facts.Intent)
	return err
}

// Around is for an intent that concerns the whole cluster, and that act carries out. It first shows the plan of each
// application that the intent touches, and afterwards judges them. A plan that cannot be made holds nothing up, because
// the rotation of a secret and the removal of a node may be what repairs the cluster.
func (c *Client) Around(ctx context.Context, i plan.Intent, act func() error) error {
	i.Words = c.Words
	all, err := c.reader().GatherAll(ctx, i)
	var changes []*Change
	for _, found := range all {
		change := &Change{Plan: plan.Make(found.Facts, found.Intent), facts: found}
		c.Say("application: " + change.Application)
		c.sayEach("", found.Notes)
		c.showSteps(change)
		changes = append(changes, change)
	}
	if i.DryRun {
		return err
	}
	var consent plan.Consent
	for _, change := range changes {
		own := change.Consent(i)
		consent = plan.Consent{Asks: consent.Asks || own.Asks, Risk: cmp.Or(consent.Risk, own.Risk)}
	}
	if err := consent.Obtain(c.Ask); err != nil {
		return err
	}
	began := time.Now()
	if failure := act(); failure != nil {
		return failure
	}
	if err != nil {
		c.Warn(fmt.Sprintf("cannot tell what this has done to the applications: %v", err))
	}
	if i.Verb == plan.RemoveNode {
		c.reportRemoval(ctx, changes, began)
		return nil
	}
	failures := lists.Map(changes, func(change *Change) error { return c.runner().Judge(ctx, change.facts, change.Plan, began) })
	return errors.Join(failures...)
}

// reportRemoval only warns, and waits for nothing: the node is gone in any case, and it may have been the way to the store.
func (c *Client) reportRemoval(ctx context.Context, changes []*Change, began time.Time) {
	if len(changes) == 0 {
		return
	}
	brief, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if _, err := registry.Nodes.At(changes[0].facts.Intent.Node).Read(brief, c.Store); err != nil {
		c.Warn("cannot tell what this has done to the applications, because the store no longer responds to this host; run 'appctl status' through another node")
		return
	}
	r := c.runner()
	r.Patience, r.SitePatience = time.Nanosecond, appstatus.Glance
	for _, change := range changes {
		change.facts.Intent.Timeout = r.Patience
		change.facts.Intent.Words = c.Words.OfAppctl() // as in the plan: only appctl can choose the node of a whole application
		if err := r.Judge(ctx, change.facts, change.Plan, began); err != nil {
			c.Warn(err.Error())
		}
	}
}
