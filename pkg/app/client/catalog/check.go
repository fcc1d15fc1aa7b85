package catalog

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// Bundle checks a document as the config of a group, prints its problems, and returns it with
// its local files inside.
func Bundle(name string, d provision.Document, applets []string, problems io.Writer) ([]byte, error) {
	text, warnings, err := bundle(name, d, applets, problems)
	if err != nil {
		return nil, err
	}
	return text, printProblems(problems, warnings)
}

// bundle is Bundle, except that it leaves the warnings about a valid config to its caller.
func bundle(name string, d provision.Document, applets []string, problems io.Writer) (text []byte, warnings []document.Problem, err error) {
	var report document.Report
	d.Text = append([]byte{}, d.Text...) // nil would stand for no config
	provision.NewModel(applets).Put(name, d, &report)
	cite := func(p document.Problem) document.Problem { return citeQuadlet(p, d.Text) }
	found := lists.Map(report.Problems(), cite)
	if report.Failed() {
		return nil, nil, cmp.Or(printProblems(problems, found), error(refusedError{cite(report.Errors()[0]), found}))
	}
	text, err = config.Bundle(d.Name, d.Text, d.Files)
	return text, found, err
}

// A refusedError is provision.ErrRefused with the problems, which have been printed.
type refusedError struct {
	first    document.Problem // of the errors
	problems []document.Problem
}

func (refusedError) Error() string { return provision.ErrRefused.Error() }
func (refusedError) Unwrap() error { return provision.ErrRefused }

func printProblems(log io.Writer, problems []document.Problem) error {
	for _, problem := range problems {
		if _, err := fmt.Fprintln(log, problem); err != nil {
			return err
		}
	}
	return nil
}

// warningsBeside returns the warnings about a config that remain beside the configs which all its nodes have too.
// One of those may allow SSH, for example.
func (c *Catalog) warningsBeside(d Draft, others []Draft) []document.Problem {
	if len(d.warnings) == 0 {
		return nil
	}
	var beside []*provision.Candidate
	nodes := c.selected(d.Revision)
	for _, other := range others {
		lacksIt := func(node string) bool { return other.For(c.Nodes[node].Labels).IsZero() }
		isOnAll := other.Selector.Covers(d.Selector) || len(nodes) > 0 && !slices.ContainsFunc(nodes, lacksIt)
		if other.Group != d.Group && other.isConfig() && isOnAll {
			beside = append(beside, c.candidate(other))
		}
	}
	report := c.candidate(d).After(beside)
	if report.Failed() { // Check reports that conflict
		return d.warnings
	}
	remaining := report.Problems()
	return slices.DeleteFunc(slices.Clone(d.warnings), func(w document.Problem) bool {
		return !slices.ContainsFunc(remaining, func(p document.Problem) bool { return p.Message == w.Message })
	})
}

// NewLockouts returns the warnings of a config that nobody can log in, unless the config in effect has them too.
func (c *Catalog) NewLockouts(ctx context.Context, d Draft) (messages []string) {
	d.warnings = slices.DeleteFunc(slices.Clone(d.warnings), func(w document.Problem) bool { return !w.LocksOut })
	if len(d.warnings) == 0 {
		return nil
	}
	var known document.Report
	if now, _ := c.stored(ctx, d.Group, c.InEffect(d.Group)); now.isConfig() { // a new revision may repair one that cannot be read
		provision.NewModel(c.applets).Put(d.Group, now.document(), &known)
	}
	for _, w := range c.warningsBeside(d, c.configsInEffect(ctx)) {
		if !slices.ContainsFunc(known.Problems(), func(p document.Problem) bool { return p.Message == w.Message }) {
			messages = append(messages, w.Message)
		}
	}
	return messages
}

func (d Draft) document() provision.Document { return provision.Document{Name: d.Group, Text: d.Text} }

// stored returns a revision with its config.
func (c *Catalog) stored(ctx context.Context, group string, r rollout.Revision) (Draft, error) {
	text, err := c.Document(ctx, group, r)
	return Draft{Group: group, Revision: r, Text: text}, err
}

// configsInEffect returns the configs for nodes that the cluster has.
func (c *Catalog) configsInEffect(ctx context.Context) (all []Draft) {
	for _, name := range slices.Sorted(maps.Keys(c.Groups)) {
		if r := c.InEffect(name); len(r.Services) == 0 {
			d, _ := c.stored(ctx, name, r) // Check reports one that cannot be read
			all = append(all, d)
		}
	}
	return all
}

// inUse returns the revisions of a group that a node may still be brought to or left at.
func (c *Catalog) inUse(name string) []rollout.Revision {
	r := c.Rollouts[name]
	return slices.DeleteFunc(slices.Clone(c.Groups[name].Revisions), func(v rollout.Revision) bool {
		reverted := v.Is(r.Target) && !v.Is(r.Goal())
		passed := v.Number < r.Target.Number || reverted
		abandoned := passed && !v.Is(r.Stable)
		return v.Digest == "" || abandoned
	})
}

// selected returns the names of the nodes that a revision gives a config.
func (c *Catalog) selected(r rollout.Revision) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.Nodes)), func(name string) bool { return r.For(c.Nodes[name].Labels).IsZero() })
}

// Check refuses a draft that exceeds a limit, that would leave its group without nodes, or that
// conflicts with a group whose selector could match the same node. No later change of labels can
// then create a conflict.
func (c *Catalog) Check(ctx context.Context, d Draft) error {
	if err := c.checkAllowed(d); err != nil {
		return err
	}
	if err := c.checkLimits(d); err != nil || d.Text == nil {
		return err
	}
	if err := c.checkRoutes(ctx, d); err != nil {
		return err
	}
	if now := c.selected(c.InEffect(d.Group)); len(now) > 0 && len(c.selected(d.Revision)) == 0 {
		return fmt.Errorf("the selector %q matches no node, so all nodes of %s would lose its config; 'nodectl nodes' shows the labels, and %s removes the config",
			d.Selector, c.Words.Subject(d.Group), c.Words.Quote("rm", d.Group))
	}
	for _, name := range slices.Sorted(maps.Keys(c.Groups)) {
		for _, other := range c.inUse(name) {
			isCompose := len(other.Services) > 0 || project.IsManifest(d.Text) // whose files are its own
			isReplaced := name == d.Group || slices.Contains(d.Together, name)
			if isReplaced || isCompose || !d.Selector.Overlaps(other.Selector) {
				continue
			}
			text, err := c.Document(ctx, name, other)
			if err != nil {
				return err
			}
			if problems := c.conflicts(d, Draft{Group: name, Revision: other, Text: text}); len(problems) > 0 {
				return fmt.Errorf("group %s conflicts with revision %d of group %s, and a node could be in both; change the config, or make the selectors (%q and %q) exclude each other:\n  %s",
					d.Group, other.Number, name, d.Selector, other.Selector, strings.Join(problems, "\n  "))
			}
		}
	}
	return nil
}

// A Plan is what a draft would do.
type Plan struct {
	Join, Change, Leave []string           // nodes
	Changes             []change.Change    // on a node that has only the revision in effect
	Gained, Lost        []change.Change    // on a node that joins, and on one that leaves
	Services            []plan.ServicePlan // of a Compose project
}

// Plan compares a draft with the revision in effect.
func (c *Catalog) Plan(ctx context.Context, d Draft) (p Plan, err error) {
	d, err = c.Place(ctx, d)
	if err != nil {
		return p, err
	}
	if err := c.Check(ctx, d); err != nil {
		return p, err
	}
	old, err := c.Document(ctx, d.Group, c.Rollouts[d.Group].Goal())
	if err != nil {
		return p, err
	}
	now, err := c.StateAt(ctx, d.Group, c.Rollouts[d.Group].Goal())
	if err != nil {
		return p, err
	}
	wanted, err := c.StateOf(ctx, d)
	if err != nil {
		return p, err
	}
	p.Services = plan.Compare(now, wanted)
	p.Changes = c.changes(d.Group, old, d.Text)
	p.Join, p.Change, p.Leave = []string{}, []string{}, []string{}
	for _, name := range slices.Sorted(maps.Keys(c.Nodes)) {
		switch held, want := c.Progress[name].Held[d.Group], d.For(c.Nodes[name].Labels); {
		case held == want, slices.Contains(d.Strategy.Hold, name):
		case held.IsZero():
			p.Join = append(p.Join, name)
		case want.IsZero():
			p.Leave = append(p.Leave, name)
		default:
			p.Change = append(p.Change, name)
		}
	}
	if len(p.Join) > 0 {
		p.Gained = c.changes(d.Group, nil, d.Text)
	}
	if len(p.Leave) > 0 {
		p.Lost = c.changes(d.Group, old, nil)
	}
	return p, nil
}

// changes returns what replacing a group's config does to a node that has no other.
func (c *Catalog) changes(name string, from, to []byte) []change.Change {
	var report document.Report // both were checked before
	model := provision.NewModel(c.applets)
	if project.IsManifest(from) {
		from = nil
	}
	if project.IsManifest(to) {
		to = nil
	}
	model.Put(name, provision.Document{Name: name, Text: from}, &report)
	return model.Put(name, provision.Document{Name: name, Text: to}, &report)
}
