// Package catalog is the workstation's side of groups. It reads configs, drafts revisions, checks them against the
// cluster, and stores them. Package project defines the terms part, home and earn.
package catalog

import (
	"context"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/gateway"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/keys"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/records"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
)

const (
	defaultParallel = 1
	defaultTimeout  = 5 * time.Minute
	defaultSettle   = 5 * time.Second
)

// A Catalog is an operator's view of all groups at one moment.
type Catalog struct {
	// Access is how Set reaches the replicas with the images that Read has built.
	Access local.Access
	// Context is the name of the context that Access comes from. A project may insist on one.
	Context string
	// EmptyVolumes are the Compose services that may start on another node than the one with their data.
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

	*records.Cache
	allowed  []string // the groups of a deployer; nil for an operator
	store    clientv3.KV
	applets  []string
	projects map[string]*parts // by group

	conditions []clientv3.Cmp // further ones for Set
	renaming   bool           // the group of Adopt is about to be deleted

	isTransfer bool // the draft is that of a move or a restore
}

// Open reads the groups. Configs are checked against an image with these applets.
func Open(ctx context.Context, store clientv3.KV, applets []string) (*Catalog, error) {
	// Other roles would see no groups rather than an error, so this asks for a write that never runs.
	never := clientv3.Compare(clientv3.Version(keys.Specs), "<", 0)
	if _, err := keys.Commit(ctx, store, []clientv3.Cmp{never}, clientv3.OpPut(keys.Specs, "")); err != nil {
		return nil, fmt.Errorf("cannot open the groups: %w", err)
	}
	m, err := records.Load(ctx, store, true)
	return &Catalog{Cache: m, store: store, applets: applets, projects: map[string]*parts{}}, err
}

// History returns a group's revisions and its rollout.
func (c *Catalog) History(name string) (rollout.Group, rollout.Rollout, error) {
	group, exists := c.Groups[name]
	if problem := c.State().Status(name).Problem; !exists && problem != "" {
		return group, rollout.Rollout{}, fmt.Errorf("group %s has no revisions: %s", name, problem)
	}
	if !exists {
		return group, rollout.Rollout{}, records.UnknownError(name)
	}
	return group, c.Rollouts[name], nil
}

// Document returns the config of a revision, or nil if it deleted the group.
func (c *Catalog) Document(ctx context.Context, name string, r rollout.Revision) ([]byte, error) {
	if r.Digest == "" {
		return nil, nil
	}
	reply, err := keys.Commit(ctx, c.store, nil, clientv3.OpGet(keys.Document(name, r.Digest)))
	if err != nil {
		return nil, err
	}
	if kvs := reply.Responses[0].GetResponseRange().Kvs; len(kvs) == 1 && records.Digest(kvs[0].Value) == r.Digest {
		return kvs[0].Value, nil
	}
	return nil, fmt.Errorf("cannot find the config of revision %d of group %s in the store", r.Number, name)
}

// A Draft is a revision that is not stored yet.
type Draft struct {
	Group string
	rollout.Revision
	Text []byte // self-contained; nil deletes the group
}

// Draft begins the next revision of a group, with the selector and limits that its status shows.
func (c *Catalog) Draft(name string, text []byte) Draft {
	last, latest := c.InEffect(name), c.Groups[name].Latest()
	if last.Number == 0 {
		last = latest
	}
	d := Draft{name, rollout.Revision{Number: latest.Number + 1, Selector: last.Selector, Parallel: last.Parallel, Timeout: last.Timeout, Settle: last.Settle}, text}
	if last.Number == 0 {
		d.Parallel, d.Timeout, d.Settle = defaultParallel, defaultTimeout, defaultSettle
	}
	if text != nil {
		d.Digest = records.Digest(text)
	}
	return d
}

// Deletion drafts the end of a group. That may be one that only nodes remember.
func (c *Catalog) Deletion(name string) (Draft, error) {
	_, exists := c.Groups[name]
	for _, p := range c.Progress {
		exists = exists || p.Held[name] != ""
	}
	if !exists {
		return Draft{}, records.UnknownError(name)
	}
	return c.Draft(name, nil), nil
}

// Rollback drafts a copy of an earlier revision: with number 0, of the last one that was done
// before the latest.
func (c *Catalog) Rollback(ctx context.Context, name string, number int) (Draft, error) {
	group, r, err := c.History(name)
	if err != nil {
		return Draft{}, err
	}
	if number == 0 {
		if r.Halted() && r.Phase != rollout.Paused && r.Target.Is(group.Latest()) {
			return Draft{}, fmt.Errorf("revision %d of group %s is %s already; name a revision with --to", r.Target.Number, name, r.Phase)
		}
		for _, earlier := range group.Revisions {
			completed := earlier.Is(r.Stable) || r.Earlier[earlier.Number] == rollout.Done
			if !earlier.Is(group.Latest()) && completed {
				number = earlier.Number
			}
		}
		if number == 0 {
			return Draft{}, fmt.Errorf("group %s has no earlier completed revision; 'nodectl group delete' removes its config", name)
		}
	}
	old, found := group.Find(number)
	if !found {
		return Draft{}, fmt.Errorf("group %s has no revision %d; see 'nodectl group history %s'", name, number, name)
	}
	text, err := c.Document(ctx, name, old)
	old.Number, old.Note = group.Latest().Number+1, fmt.Sprint("rollback to ", number)
	return Draft{name, old, text}, err
}

func (c *Catalog) checkLimits(d Draft) error {
	others := 0
	for name, group := range c.Groups {
		if name != d.Group && group.Latest().Digest != "" {
			others++
		}
	}
	switch {
	case len(d.Text) > records.MaxDocument:
		return fmt.Errorf("the config has %d bytes, and a group's may have %d; serve large files over HTTP", len(d.Text), records.MaxDocument)
	case d.Text != nil && others >= records.MaxGroups:
		return fmt.Errorf("a cluster may have %d groups", records.MaxGroups)
	}
	return records.CheckLimits(d.Group, d.Revision)
}

// ErrStale says that a group was changed after Open. Nothing was stored.
var ErrStale = gateway.ErrStale

// Set checks a draft and stores it, which starts its rollout. If the draft changes nothing
// and no failure awaits a retry, it returns the latest revision and false.
func (c *Catalog) Set(ctx context.Context, d Draft, author string) (_ rollout.Revision, stored bool, err error) {
	d, err = c.Place(ctx, d)
	if err != nil {
		return rollout.Revision{}, false, err
	}
	if err := c.Check(ctx, d); err != nil {
		return rollout.Revision{}, false, err
	}
	group, r := c.Groups[d.Group], c.Rollouts[d.Group]
	if last := group.Latest(); c.repeats(d, last) {
		return last, false, nil
	}
	if err := c.storeParts(ctx, d); err != nil {
		return rollout.Revision{}, false, err
	}
	d.Time, d.Author = time.Now().UTC().Truncate(time.Millisecond), author
	all := append(slices.Clone(group.Revisions), d.Revision)
	kept := slices.DeleteFunc(slices.Clone(all), func(old rollout.Revision) bool {
		return old.Number <= d.Number-records.MaxHistory && !old.Is(r.Stable) && !old.Is(r.Target)
	})
	ops := []clientv3.Op{clientv3.OpPut(keys.Specs+d.Group, records.Encode(rollout.Group{Revisions: kept})), c.termsOf(ctx, d)}
	if d.Text != nil {
		ops = append(ops, clientv3.OpPut(keys.Document(d.Group, d.Digest), string(d.Text)))
	}
	for _, old := range all {
		if old.Digest != "" && !slices.ContainsFunc(kept, func(k rollout.Revision) bool { return k.Digest == old.Digest }) {
			ops = append(ops, clientv3.OpDelete(keys.Document(d.Group, old.Digest)))
		}
	}
	// The check for conflicts holds only if no group has changed since.
	noneChanged := clientv3.Compare(clientv3.ModRevision(keys.Specs), "<", c.Loaded+1).WithPrefix()
	reply, err := keys.Commit(ctx, c.store, append(slices.Clone(c.conditions), noneChanged), ops...)
	if err != nil {
		return d.Revision, false, fmt.Errorf("cannot store group %s: %w", d.Group, err)
	} else if !reply.Succeeded {
		return d.Revision, false, ErrStale
	}
	_ = c.sweepParts(ctx, d.Group, kept, reply.Header.Revision) // the next revision tries again
	return d.Revision, true, nil
}

func (c *Catalog) repeats(d Draft, last rollout.Revision) bool {
	status := c.State().Status(d.Group)
	failed := status.Halted() || slices.ContainsFunc(status.Members, func(m rollout.Member) bool { return m.Standing == rollout.Failed })
	retries := failed && status.Target.Is(last)
	return last.Number != 0 && !retries && slices.Equal(d.Selector, last.Selector) && d.Digest == last.Digest &&
		slices.Equal(d.Routes, last.Routes) && // an earlier nodectl drops them
		len(d.Services) == len(last.Services) && d.Parallel == last.Parallel && d.Timeout == last.Timeout && d.Settle == last.Settle
}
