package group

import (
	"cmp"
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/rollout"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

type (
	// An Identity is the name, the context and the files of a Compose project.
	Identity = project.Identity
	// Vitals are a line of noded's response to /v1/groups/NAME/vitals.
	Vitals = project.Vitals
	// Stored is a line of noded's response to /v1/groups/NAME/data.
	Stored = project.Stored
	// A Plan is what a draft would do.
	Plan = catalog.Plan
	// A ServicePlan is what a draft does to a service of a Compose project.
	ServicePlan = plan.ServicePlan
	// A ServiceReport says whether a service's data has backups, or how its job has last run.
	ServiceReport = catalog.ServiceReport
	// An Outline asks one node what a draft would run into there.
	Outline = catalog.Outline
	// ProxyOptions are the settings of the proxy. An empty one stays as it is.
	ProxyOptions = plan.ProxyOptions
)

// ErrStale says that a group was changed after Open. Nothing was stored.
var ErrStale = catalog.ErrStale

// A Catalog is an operator's view of all groups at one moment. Each method calls its namesake in package catalog,
// where a draft carries the consents that are fields here.
type Catalog struct {
	// Access is how Set reaches the replicas with the images that Read has built.
	Access local.Access
	// Context is the name of the context that Access comes from. A project may insist on one.
	Context string
	// EmptyVolumes are the Compose services that may start on another node than the node with their data.
	EmptyVolumes []string
	// ReplaceFiles and KeepFiles decide for the services that have written to a mount whose files differ in the project.
	ReplaceFiles, KeepFiles []string
	// ShareData, SplitData and Downgrade name the services that may write to another project's data, be separated
	// from data that they share, and start an earlier image on what a failed revision has written.
	ShareData, SplitData, Downgrade []string
	// Adopt is a project of `docker compose up`, or a deleted group, whose data the services take over.
	Adopt string
	// SkipMigrations are the services that run once, and do not run for the next revision.
	SkipMigrations []string
	// Warn, if set, is told what an operator may not expect of a Compose project.
	Warn func(text string)

	inner   *catalog.Catalog
	store   clientv3.KV              // for writes
	drafted map[string]catalog.Draft // the last that was handed out, by group
	agreed  map[string]map[string][]string
}

// A Draft is a revision that is not stored yet.
type Draft struct {
	Group string
	rollout.Revision
	Text []byte // self-contained; nil deletes the group
}

// OnlyNode returns the node of a draft whose selector is just that node's name, or "".
func (d Draft) OnlyNode() string { return catalog.Draft{Revision: d.Revision}.OnlyNode() }

// Open reads the groups. Configs are checked against an image with these applets.
func Open(ctx context.Context, store clientv3.KV, applets []string) (*Catalog, error) {
	inner, err := catalog.Open(ctx, store, applets)
	if err != nil {
		return nil, err
	}
	return wrap(inner, catalog.Writer{Store: store}), nil
}

// OpenAs is Open for a client with these credentials, which may be a deployer's.
func OpenAs(ctx context.Context, store *clientv3.Client, access local.Access, applets []string) (*Catalog, error) {
	inner, err := catalog.OpenAs(ctx, store, access, applets)
	if err != nil {
		return nil, err
	}
	return wrap(inner, catalog.NewWriter(store, access)), nil
}

func wrap(inner *catalog.Catalog, w catalog.Writer) *Catalog {
	inner.Words = advice.Words{OfNodectl: true}
	return &Catalog{Access: w.Access, store: w.Store, inner: inner, drafted: map[string]catalog.Draft{}, agreed: map[string]map[string][]string{}}
}

// get returns the wrapped catalog, with the settings that the caller has made since.
func (c *Catalog) get() *catalog.Catalog {
	c.inner.Context, c.inner.Warn = c.Context, c.Warn
	return c.inner
}

func (c *Catalog) writer() catalog.Writer { return catalog.Writer{Store: c.store, Access: c.Access} }

func (c *Catalog) consents() project.Consents {
	return project.Consents{
		EmptyVolumes: c.EmptyVolumes, ReplaceFiles: c.ReplaceFiles, KeepFiles: c.KeepFiles,
		ShareData: c.ShareData, SplitData: c.SplitData, Downgrade: c.Downgrade, Adopt: c.Adopt,
	}
}

// in returns a draft with the catalog's consents, and with what out has taken off it.
func (c *Catalog) in(d Draft) catalog.Draft {
	inner := catalog.Draft{Group: d.Group, Revision: d.Revision, Text: d.Text, Consents: c.consents(), Skips: c.SkipMigrations, Agreed: c.agreed[d.Group]}
	if last := c.drafted[d.Group]; last.Number == d.Number && last.Note == d.Note {
		inner.Cause, inner.Consents.Arriving, inner.Skips = last.Cause, last.Consents.Arriving, slices.Concat(inner.Skips, last.Skips)
		inner.IsRename, inner.Confinement = last.IsRename, last.Confinement
		inner.Consents.Adopt = cmp.Or(c.Adopt, last.Consents.Adopt)
	}
	return inner
}

func (c *Catalog) out(d catalog.Draft, err error) (Draft, error) {
	c.drafted[d.Group] = d
	return Draft{d.Group, d.Revision, d.Text}, err
}

// History returns a group's revisions and its rollout.
func (c *Catalog) History(name string) (rollout.Group, rollout.Rollout, error) {
	return c.get().History(name)
}

// InEffect returns the latest revision or, if that has failed, the last that was done.
func (c *Catalog) InEffect(name string) rollout.Revision { return c.get().InEffect(name) }

// BeforeRemoval returns the last revision that a deleted group has run.
func (c *Catalog) BeforeRemoval(name string) rollout.Revision { return c.get().BeforeRemoval(name) }

// DataBeforeRemoval says of each volume and directory of that revision whether its service had backups.
func (c *Catalog) DataBeforeRemoval(ctx context.Context, name string) map[string]bool {
	hadBackups := map[string]bool{}
	for _, s := range c.get().ServicesAt(ctx, name, c.BeforeRemoval(name)) {
		for _, data := range s.Data {
			if !s.Once && !s.ShipsInto(data) {
				hadBackups[data] = hadBackups[data] || s.Tasks().Backup != nil
			}
		}
	}
	return hadBackups
}

// Document returns the config of a revision, or nil if it deleted the group.
func (c *Catalog) Document(ctx context.Context, name string, r rollout.Revision) ([]byte, error) {
	return c.get().Document(ctx, name, r)
}

// Written returns a revision's config for people: of a Compose project, the files without their variables.
func (c *Catalog) Written(ctx context.Context, name string, r rollout.Revision) ([]byte, error) {
	return c.get().Written(ctx, name, r)
}

// Services describes the revision in effect.
func (c *Catalog) Services(ctx context.Context, name string) ([]ServicePlan, error) {
	return c.get().Services(ctx, name)
}

// Reports returns a report for each service of a Compose project that has a schedule, or data without backups.
func (c *Catalog) Reports(ctx context.Context, group string) ([]ServiceReport, error) {
	return c.get().Reports(ctx, group)
}

// MovedTags returns a sentence for each service whose tag has moved, or cannot be checked.
func (c *Catalog) MovedTags(ctx context.Context, name string) (notes []string, err error) {
	found, err := c.get().MovedTags(ctx, name)
	for _, f := range found {
		notes = append(notes, f.Error())
	}
	return notes, err
}

// FilesLeftOn returns a warning for each service that other labels take off a node, away from files that it may have written.
func (c *Catalog) FilesLeftOn(ctx context.Context, relabelled registry.Node) []string {
	return c.get().FilesLeftOn(ctx, relabelled)
}

// FormerNodes returns the live nodes that some revision of a Compose group has selected, and that do not have the group.
func (c *Catalog) FormerNodes(group string) []registry.Node { return c.get().FormerNodes(group) }

// Place returns the draft with its final digest, and refuses a project that cannot work on the nodes that it selects.
func (c *Catalog) Place(ctx context.Context, d Draft) (Draft, error) {
	return c.out(c.get().Place(ctx, c.in(d)))
}

// Check refuses a draft that exceeds a limit, that would leave its group without nodes, or that conflicts with another group.
func (c *Catalog) Check(ctx context.Context, d Draft) error { return c.get().Check(ctx, c.in(d)) }

// CheckEnvFile refuses a draft whose x-corebox.env-file is not the file that its application was deployed with.
func (c *Catalog) CheckEnvFile(ctx context.Context, d Draft) error {
	return c.get().CheckEnvFile(ctx, c.in(d))
}

// Plan compares a draft with the revision in effect.
func (c *Catalog) Plan(ctx context.Context, d Draft) (Plan, error) { return c.get().Plan(ctx, c.in(d)) }

// Outlines returns an outline for each node that would run or lose services of a Compose project.
func (c *Catalog) Outlines(ctx context.Context, d Draft) ([]Outline, error) {
	return c.get().Outlines(ctx, c.in(d))
}

// CheckUnasked refuses a draft that takes a service away from files that it may have written, on nodes that have not responded.
func (c *Catalog) CheckUnasked(ctx context.Context, d Draft, unasked []string) error {
	return c.get().CheckUnasked(ctx, c.in(d), unasked)
}

// Agree limits the next revision of a group to the irreversible steps that its operator has seen. It takes their services by node.
func (c *Catalog) Agree(group string, steps map[string][]string) { c.agreed[group] = steps }

// Reload reads the groups again, so that a second draft can be set after the first. It fails if that draft's group has changed.
func (c *Catalog) Reload(ctx context.Context, next Draft) error {
	return c.get().Reload(ctx, c.in(next))
}

// Set checks a draft and stores it, which starts its rollout. If the draft changes nothing, it returns the latest revision and false.
func (c *Catalog) Set(ctx context.Context, d Draft, author string) (_ rollout.Revision, stored bool, err error) {
	return c.writer().Set(ctx, c.get(), c.in(d), author)
}
