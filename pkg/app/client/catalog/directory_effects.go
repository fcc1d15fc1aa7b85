package catalog

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// Effects are what some drafts do together.
type Effects struct {
	plan.Summary
	// Files has each change of a file once, with all nodes that it happens on.
	Files []FileChanges
	// Configs has the texts that each node gets, by group. A text is nil if the node loses that config.
	Configs map[string]map[string][]byte
}

// FileChanges are the changes that some nodes have in common.
type FileChanges struct {
	Nodes   []string // none for a group that no node matches yet
	Changes []change.Change
}

// A cohort is the nodes that have the same configs, and get the same.
type cohort struct {
	nodes         []string
	before, after []provision.Document
	texts         map[string][]byte // see Effects.Configs; it leaves out applications
}

// EffectsOf compares what the nodes have with what they get. It knows nothing of a node's own config.
func (c *Catalog) EffectsOf(ctx context.Context, drafts []Draft) (e Effects, err error) {
	cohorts, err := c.cohortsOf(ctx, drafts)
	if err != nil {
		return e, err
	}
	changes, nodes := map[string]change.Change{}, map[string][]string{}
	e.Configs = map[string]map[string][]byte{}
	for _, one := range cohorts {
		for _, node := range one.nodes {
			e.Configs[node] = one.texts
		}
		var report document.Report // all were checked before
		model := provision.NewModel(c.applets)
		model.Replace(one.before, &report)
		before := contentsOf(model)
		for _, file := range slices.DeleteFunc(model.Replace(one.after, &report), isNoise) {
			if file.Path == "/etc/shadow" { // as on a node, so that no diff has a password's hash
				file.Old.Mode, file.New.Mode = 0o600, 0o600
			}
			key := file.Path + " " + file.Old.Fingerprint() + " " + file.New.Fingerprint()
			changes[key], nodes[key] = file, append(nodes[key], one.nodes...)
		}
		e.Add(one.nodes, before, contentsOf(model))
	}
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		e.addFile(changes[key], slices.Sorted(slices.Values(nodes[key])))
	}
	for _, d := range drafts {
		if err := c.summarizeProject(ctx, &e.Summary, d); err != nil {
			return e, err
		}
	}
	return e, nil
}

func (e *Effects) addFile(file change.Change, nodes []string) {
	at := slices.IndexFunc(e.Files, func(f FileChanges) bool { return slices.Equal(f.Nodes, nodes) })
	if at < 0 {
		at = len(e.Files)
		e.Files = append(e.Files, FileChanges{Nodes: nodes})
	}
	e.Files[at].Changes = append(e.Files[at].Changes, file)
}

func contentsOf(m *provision.Model) plan.Contents {
	return plan.Contents{Logins: m.Logins(), Ports: m.Ports(), Services: m.Services()}
}

// isNoise reports whether a change only follows from others, or from what the summary has: an ordinary directory, a home, or the link that enables a unit.
func isNoise(c change.Change) bool {
	isPlain := func(e change.Entry) bool { return e.Kind == change.Absent || e.String() == "directory 0755 0:0" }
	enablesUnit := strings.HasPrefix(c.Path, "/etc/systemd/system/") && strings.Contains(c.Path, ".wants/")
	isForNewUser := c.Old.Kind == change.Absent && c.New.Kind == change.Directory && path.Dir(c.Path) == "/var/home"
	return isPlain(c.Old) && isPlain(c.New) || enablesUnit || isForNewUser
}

func (c *Catalog) summarizeProject(ctx context.Context, s *plan.Summary, d Draft) error {
	r := c.InEffect(d.Group)
	if len(r.Services)+len(d.Services) == 0 {
		return nil
	}
	now, _ := c.StateAt(ctx, d.Group, r) // a new revision may repair that
	wanted, err := c.StateOf(ctx, d)
	if err != nil {
		return err
	}
	for node := range c.Nodes {
		if !slices.Contains(d.Strategy.Hold, node) {
			s.Add([]string{node}, now.ContentsOn(node), wanted.ContentsOn(node))
		}
	}
	return c.Err()
}

// cohortsOf also has a cohort without nodes for each config that no node matches.
func (c *Catalog) cohortsOf(ctx context.Context, drafts []Draft) (all []*cohort, err error) {
	byKey := map[string]*cohort{}
	for _, node := range slices.Sorted(maps.Keys(c.Nodes)) {
		one, key, err := c.cohortOf(ctx, node, drafts)
		if err != nil {
			return nil, err
		}
		if len(one.after) == 0 {
			continue
		}
		if byKey[key] == nil {
			byKey[key] = one
			all = append(all, one)
		}
		byKey[key].nodes = append(byKey[key].nodes, node)
	}
	for _, d := range drafts {
		if !d.isConfig() || len(c.selected(d.Revision)) > 0 {
			continue
		}
		one := &cohort{after: []provision.Document{d.document()}}
		if old, _ := c.stored(ctx, d.Group, c.InEffect(d.Group)); old.isConfig() { // a new revision may repair that
			one.before = []provision.Document{old.document()}
		}
		all = append(all, one)
	}
	return all, c.Err()
}

// cohortOf returns the configs of one node, and a key that is the same for all nodes with those.
func (c *Catalog) cohortOf(ctx context.Context, node string, drafts []Draft) (one *cohort, key string, err error) {
	one = &cohort{texts: map[string][]byte{}}
	held := c.Progress[node].Held
	for _, name := range slices.Sorted(maps.Keys(held)) {
		old, _ := c.stored(ctx, name, c.revisionOf(name, held[name].Document)) // a new revision may repair that
		if old.isConfig() {
			one.before = append(one.before, old.document())
			key += fmt.Sprint(name, " has ", old.Digest, "\n")
		}
	}
	for _, d := range drafts {
		want := d.For(c.Nodes[node].Labels)
		if want == held[d.Group] || slices.Contains(d.Strategy.Hold, node) {
			continue
		}
		next := provision.Document{Name: d.Group}
		if d.isConfig() && !want.IsZero() {
			next = d.document()
			one.texts[d.Group] = d.Text
		} else if slices.ContainsFunc(one.before, func(old provision.Document) bool { return old.Name == d.Group }) {
			one.texts[d.Group] = nil
		}
		one.after = append(one.after, next)
		key += fmt.Sprint(d.Group, " gets ", next.Text != nil, "\n")
	}
	return one, key, c.Err()
}

// ConfigsOnTheirWay returns the stored texts that a node has yet to get, by group, as Effects.Configs has them.
func (c *Catalog) ConfigsOnTheirWay(ctx context.Context, node string) map[string][]byte {
	texts := map[string][]byte{}
	for group := range c.Groups {
		r, held := c.InEffect(group), c.Progress[node].Held[group]
		want := r.For(c.Nodes[node].Labels)
		switch {
		case want == held, len(r.Services) > 0, len(c.revisionOf(group, held.Document).Services) > 0:
		case want.IsZero():
			texts[group] = nil
		default:
			texts[group], _ = c.Document(ctx, group, r) // one that is lost counts as removed
		}
	}
	return texts
}

// revisionOf returns the revision with a digest or, if the history has none, the revision in effect.
func (c *Catalog) revisionOf(group, digest string) rollout.Revision {
	for _, r := range c.Groups[group].Revisions {
		if r.Digest == digest && digest != "" {
			return r
		}
	}
	return c.InEffect(group)
}
