// Package catalog reads configs, drafts revisions, and checks them against the cluster. It runs on the workstation, and on a
// replica for package autoupdate. Packages facts and appstatus read through a Catalog, and packages run and apps also
// store through a Writer.
package catalog

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

const (
	defaultParallel = 1
	defaultTimeout  = 5 * time.Minute
	defaultSettle   = 5 * time.Second
)

// A Catalog is an operator's view of all groups at one moment. It reads and drafts, and only a Writer stores.
type Catalog struct {
	// Context is the name of the context that the credentials come from. A project may insist on one.
	Context string
	// Words name the program in which errors advise commands.
	Words advice.Words
	// Warn, if set, is told what an operator may not expect of a Compose project.
	Warn func(text string)
	// IsFollowing says that the directories are checkouts of the followed repository, and so have only what is in Git.
	IsFollowing bool
	// SOPSKeys has the age keys that decrypt the files of a directory, if any.
	SOPSKeys []byte
	// Uploaded, if set, is told the progress of a long upload of images and files.
	Uploaded func(bytes, total int64)

	*records.Cache
	allowed  []string // the groups of a deployer; nil for an operator
	store    *memo
	snapshot clientv3.KV // of which Cache was made, or the store itself
	applets  []string
	projects map[string]*definitions // by group
	pairs    pairs
	secrets  []string // their names, if a directory has read them for all its groups
	foreseen []registry.Node
}

// Open reads the groups. Configs are checked against an image with these applets.
// The same request reads the documents of the applications that the command is known to need.
func Open(ctx context.Context, store clientv3.KV, applets []string, applications ...string) (*Catalog, error) {
	permission := make(chan error, 1)
	go func() {
		permission <- keys.Specs.CheckWritable(ctx, store) // other roles would see no groups rather than an error
	}()
	c := New(records.New(), store)
	c.applets = applets
	unread := c.refreshWith(ctx, applications)
	if err := <-permission; err != nil {
		return nil, fmt.Errorf("cannot open the groups: %w", err)
	}
	return c, unread
}

// New returns the Catalog for groups that the caller has read. It cannot check a config for nodes.
func New(m *records.Cache, store clientv3.KV) *Catalog {
	return &Catalog{Cache: m, store: newMemo(store), snapshot: store, projects: map[string]*definitions{}}
}

// Fork returns a Catalog of the same moment that has read no definition yet, for another goroutine.
func (c *Catalog) Fork() *Catalog {
	fork := *c
	fork.store, fork.projects, fork.pairs = newMemo(c.store.KV), map[string]*definitions{}, pairs{}
	return &fork
}

// ForkWith is Fork for the goroutine that rolls a draft of a group out. c must not use that group's definitions meanwhile.
func (c *Catalog) ForkWith(group string) *Catalog {
	fork := c.Fork()
	fork.store.values, fork.secrets = maps.Clone(c.store.values), nil
	own := *c.definitions(group)
	own.store, own.inherit, own.fresh = fork.store, fork.definitions(group).inherit, maps.Clone(own.fresh)
	*fork.definitions(group) = own
	return fork
}

// A Draft is a revision that is not stored yet.
type Draft struct {
	Group string
	rollout.Revision
	Text []byte // self-contained; nil deletes the group

	Consents project.Consents // what the operator lets it do to data, and the data that a move or a restore brings
	Skips    []string         // the migrations that do not run for it
	// Agreed limits its rollout to the irreversible steps that the operator has seen. See plan.Plan.
	Agreed map[string][]string
	// MayChangeData says that a site which fails afterwards is no reason for a revert. Package run copies it from the plan.
	MayChangeData bool
	Transaction   project.Transaction // likewise
	Cause         project.Cause
	// GoesBack says that its images are those of an earlier revision or of a snapshot, whatever their tags name now.
	GoesBack bool
	// Postgres is passed on as project.Outline.Postgres. Only a draft that was read from files has it.
	Postgres map[string]string
	// IsRename says that the group of Consents.Adopt is deleted before this draft is stored.
	IsRename bool
	// Confinement is applied by Place.
	Confinement Confinement
	// Declaration is set if the draft comes from a directory.
	Declaration *Declaration
	// After names the groups of that directory which hand it a name for HTTPS, as long as they have not changed yet.
	After []string
	// PassesPause says that it rolls out although an operator has paused the group.
	PassesPause bool

	warnings []document.Problem // of a config for nodes that was just read, as if a node had no other
	follows  rollout.Revision   // the latest when it was drafted, whose options may change in place
	// heldByFile has the nodes that only its file holds back. It is nil if no file has said which.
	heldByFile *[]string
	content    string   // see contentOf; a project has it only if it was read offline
	unknown    []string // see project.Loaded
	treatment  Treatment
	unused     []string        // see readQuadlets
	secrets    []secret.Secret // the decrypted files of a config
}

// isConfig reports whether a placed draft is a config for nodes.
func (d Draft) isConfig() bool { return d.Text != nil && len(d.Services) == 0 }

// Draft begins the next revision of a group, with the selector and limits that its status shows.
func (c *Catalog) Draft(name string, text []byte) Draft {
	last, latest := c.InEffect(name), c.Groups[name].Latest()
	if last.Number == 0 {
		last = latest
	}
	d := Draft{Group: name, Text: text, Revision: rollout.Revision{Number: latest.Number + 1, Selector: last.Selector, Timeout: last.Timeout, Settle: last.Settle}}
	d.Strategy, d.Declared, d.follows = c.strategyAfter(name, last), last.Declared, latest
	if last.Number == 0 {
		d.resetOptions()
	}
	if text != nil {
		d.Digest = rollout.Digest(text)
	}
	return d
}

// Deletion drafts the end of a group. That may be one that only nodes remember.
func (c *Catalog) Deletion(name string) (Draft, error) {
	_, exists := c.Groups[name]
	for _, p := range c.Progress {
		exists = exists || !p.Held[name].IsZero()
	}
	if !exists {
		return Draft{}, records.UnknownError(name)
	}
	return c.Draft(name, nil), nil
}

func (c *Catalog) checkLimits(d Draft) error {
	others := 0
	for name, group := range c.Groups {
		if name != d.Group && group.Latest().Digest != "" {
			others++
		}
	}
	if err := checkSize(d); err != nil {
		return err
	}
	if d.Text != nil && others >= rollout.MaxGroups {
		return fmt.Errorf("a cluster may have %d groups", rollout.MaxGroups)
	}
	if err := rollout.CheckLimits(d.Group, d.Revision); err != nil {
		return err
	}
	return c.checkStrategy(d)
}

func checkSize(d Draft) error {
	if len(d.Text) > rollout.MaxDocument {
		return fmt.Errorf("the config has %d bytes, and a group's may have %d; serve large files over HTTP", len(d.Text), rollout.MaxDocument)
	}
	return nil
}

// WarnOnce passes each text on once, although a command places its draft several times.
// Warnings about the proxy would advise changes to a file that nobody has.
func (c *Catalog) WarnOnce(group string, texts ...string) {
	p := c.definitions(group)
	for _, text := range texts {
		if c.Warn != nil && group != project.ProxyGroup && !slices.Contains(p.warned, text) {
			p.warned = append(p.warned, text)
			c.Warn(group + ": " + text)
		}
	}
}

// Document returns the config of a revision, or nil if it deleted the group.
func (c *Catalog) Document(ctx context.Context, name string, r rollout.Revision) ([]byte, error) {
	if r.Digest == "" {
		return nil, nil
	}
	key := keys.Document(name, r.Digest)
	if len(r.Services) > 0 && c.store.values[key] == nil { // manifests are small, and a plan looks at the whole history
		if err := c.store.getAll(ctx, keys.Documents(name)); err != nil {
			return nil, err
		}
	}
	text, err := c.store.get(ctx, key)
	if err != nil {
		return nil, err
	}
	if rollout.Digest(text) != r.Digest {
		return nil, fmt.Errorf("cannot find the config of revision %d of %s in the store", r.Number, c.Words.Subject(name))
	}
	return text, nil
}

// Err returns the first failure of the store in reading a document or a definition. Many callers go on without one that they
// cannot read, so that a new revision can repair a damaged project. What they have returned since is then incomplete.
func (c *Catalog) Err() error { return c.store.failure }

// IsDeployer reports whether the caller may set only some groups, and none of their selectors.
func (c *Catalog) IsDeployer() bool { return c.allowed != nil }
