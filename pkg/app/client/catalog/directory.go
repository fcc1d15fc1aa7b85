package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A DirectoryRequest says how to read a directory of configs.
type DirectoryRequest struct {
	Dir string
	Log io.Writer // for the problems of the configs, and the output of builds
	// Commit and Origin are recorded with each group.
	Commit plan.Commit
	Origin string
	// Source, if set, completes what a group is read from.
	Source func(ctx context.Context, group string, found plan.Source) (plan.Source, error)
	// Overrides are by group.
	Overrides map[string]project.Consents
	// Prune deletes the groups that the directory has had and now lacks. Those are the groups of its Origin or, unless that is nil, PruneOnly.
	Prune     bool
	PruneOnly []string
	// SkipsFailed takes a config for unchanged although its last rollout has failed.
	SkipsFailed bool
}

func (r DirectoryRequest) declaration() *Declaration {
	return &Declaration{Commit: r.Commit, Origin: r.Origin}
}

func (r DirectoryRequest) hasHad(group string, a Applied) bool {
	if r.PruneOnly != nil {
		return slices.Contains(r.PruneOnly, group)
	}
	return a.Origin == r.Origin
}

// A Directory is what a directory of configs asks for.
type Directory struct {
	// Steps are the drafts that differ from the store, or whose last rollout has failed, in the order of their rollouts.
	// A step has one draft, or the configs that can only change together.
	Steps     [][]Draft
	Unchanged []Draft
	// Files has the path of each group's config, relative to the directory.
	Files map[string]string
	// Extra names the groups that Prune would delete, and Foreign those that it leaves to the commands that have made them.
	Extra, Foreign []string
	// OfOthers has the groups of other directories, by their origin.
	OfOthers map[string][]string
}

// A ConfigError is the reason why a group of a directory is refused.
type ConfigError struct {
	Group string // empty if the whole directory is refused
	File  string // relative to the directory
	Line  int    // 0 if it is not known
	Err   error
}

func (e *ConfigError) Error() string {
	if e.Group == "" {
		return e.Err.Error()
	}
	return fmt.Sprintf("group %s: %v", e.Group, e.Err)
}

func (e *ConfigError) Unwrap() error { return e.Err }

// Refusal returns an error with the place of its cause.
func (all Directory) Refusal(group string, err error) *ConfigError {
	e := &ConfigError{Group: group, File: all.Files[group], Err: err}
	if refused, isRefused := errors.AsType[refusedError](err); isRefused {
		refused.first.File = e.File
		e.Line, e.Err = refused.first.Line, fmt.Errorf("%v; %w", refused.first, err)
	}
	if options, isOfOptions := errors.AsType[optionsError](err); isOfOptions {
		e.Line = options.line
	}
	return e
}

// ReadDirectory drafts a group from each config in a directory, and checks them as the state that they leave together.
// The options that a config lacks have their defaults, so the result does not depend on earlier revisions. Only holds stay.
func (c *Catalog) ReadDirectory(ctx context.Context, r DirectoryRequest) (all Directory, err error) {
	if err := printProblems(r.Log, nearMisses(r.Dir)); err != nil {
		return all, err
	}
	configs, ignored, err := listConfigs(r.Dir)
	if err != nil {
		return all, &ConfigError{File: ".", Err: err}
	}
	all.Files = relativeTo(r.Dir, configs)
	for name := range r.Overrides {
		if configs[name] == "" {
			return all, cli.Usagef("the directory has no group %q", name)
		}
	}
	if err := c.readApplied(ctx); err != nil {
		return all, err
	}
	var wanted []Draft
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		d, err := c.readDeclared(ctx, r, name, configs[name])
		if err != nil {
			return all, cmp.Or(c.Err(), error(all.Refusal(name, err)))
		}
		wanted = append(wanted, d)
	}
	if err := c.checkAmong(all, wanted); err != nil {
		return all, err
	}
	deletions, err := c.findExtra(ctx, r, &all, ignored)
	if err != nil {
		return all, err
	}
	if err := c.warnAmong(ctx, r.Log, wanted, deletions); err != nil {
		return all, err
	}
	all.Steps, all.Unchanged, err = c.arrange(ctx, slices.Concat(wanted, deletions), r.SkipsFailed)
	if err != nil {
		return all, err
	}
	for _, d := range slices.Concat(all.Steps...) {
		if err := c.Check(ctx, d); err != nil {
			return all, cmp.Or(c.Err(), error(all.Refusal(d.Group, err)))
		}
	}
	return all, nil
}

func relativeTo(dir string, paths map[string]string) map[string]string {
	relative := map[string]string{}
	for name, path := range paths {
		relative[name], _ = filepath.Rel(dir, path) // listConfigs has joined them
	}
	return relative
}

// readApplied gets the records of all groups in one request.
func (c *Catalog) readApplied(ctx context.Context) error {
	wanted := lists.Map(slices.Collect(maps.Keys(c.Groups)), keys.Applied)
	return c.store.getEach(ctx, wanted...)
}

func (c *Catalog) readDeclared(ctx context.Context, r DirectoryRequest, name, path string) (d Draft, err error) {
	s := plan.Source{Files: []string{path}, Log: r.Log}
	if r.Source != nil {
		s, err = r.Source(ctx, name, s)
		if err != nil {
			return d, err
		}
	}
	d, options, err := c.read(ctx, name, source{Source: s})
	if err != nil {
		return d, err
	}
	if options.Selector == nil && len(d.Selector) > 0 {
		return d, fmt.Errorf("%s has no selector, so the group would spread from %q to all nodes; give it one in x-corebox, or \"\" for all", path, d.Selector)
	}
	d.Consents, d.Declaration = r.Overrides[name], r.declaration()
	held := d.Strategy.Hold
	d.resetOptions()
	d.Strategy.Hold = held
	options.Hold = cmp.Or(options.Hold, new([]string))
	if err := c.takeFileOptions(ctx, &d, options); err != nil {
		return d, err
	}
	return c.Place(ctx, d)
}

// findExtra notes the groups that the directory lacks, and returns the deletions that are asked for.
func (c *Catalog) findExtra(ctx context.Context, r DirectoryRequest, all *Directory, ignored map[string]string) (deletions []Draft, err error) {
	state := c.State()
	all.OfOthers = map[string][]string{}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(state.Names(), maps.Keys(c.Groups))))) {
		isOrphaned := state.Status(name).Phase == rollout.Orphaned
		exists := c.InEffect(name).Digest != "" || isOrphaned
		allowed := c.allowed == nil || slices.Contains(c.allowed, name)
		if !exists || !allowed || all.Files[name] != "" || name == project.ProxyGroup {
			continue
		}
		applied, isOwned, err := c.Applied(ctx, name)
		if err != nil {
			return nil, err
		}
		switch {
		case !isOwned, isOrphaned:
			all.Foreign = append(all.Foreign, name)
		case !r.hasHad(name, applied):
			all.OfOthers[applied.Origin] = append(all.OfOthers[applied.Origin], name)
		case ignored[name] != "": // pruning would take a slip for a deletion
			err := fmt.Errorf("%s has the name of a group, but is no config; rename or remove it", ignored[name])
			return nil, &ConfigError{Group: name, File: filepath.Base(ignored[name]), Err: err}
		case r.Prune:
			d := c.Draft(name, nil)
			d.Declaration = r.declaration()
			deletions = append(deletions, d)
		default:
			all.Extra = append(all.Extra, name)
		}
	}
	return deletions, nil
}

// warnAmong prints the warnings that hold once the cluster has the wanted configs.
func (c *Catalog) warnAmong(ctx context.Context, log io.Writer, wanted, deletions []Draft) error {
	if !slices.ContainsFunc(wanted, func(d Draft) bool { return len(d.warnings) > 0 }) {
		return nil
	}
	declared := slices.Concat(wanted, deletions)
	staying := slices.DeleteFunc(c.configsInEffect(ctx), func(old Draft) bool {
		return slices.ContainsFunc(declared, func(d Draft) bool { return d.Group == old.Group })
	})
	for _, d := range wanted {
		if err := printProblems(log, c.warningsBeside(d, slices.Concat(wanted, staying))); err != nil {
			return err
		}
	}
	return nil
}

// checkAmong compares the wanted groups with each other. Two that the cluster has already have passed that.
func (c *Catalog) checkAmong(all Directory, wanted []Draft) error {
	changed := slices.DeleteFunc(slices.Clone(wanted), c.isInEffect)
	earlier := slices.DeleteFunc(slices.Clone(wanted), func(d Draft) bool { return !c.isInEffect(d) })
	for _, d := range changed {
		if err := c.checkBeside(d, earlier); err != nil {
			return all.Refusal(d.Group, err)
		}
		earlier = append(earlier, d)
	}
	return nil
}

// isInEffect reports whether a placed draft has the config and the nodes of the revision in effect.
func (c *Catalog) isInEffect(d Draft) bool {
	now := c.InEffect(d.Group)
	return d.Digest == now.Digest && slices.Equal(d.Selector, now.Selector)
}

func (c *Catalog) checkBeside(d Draft, others []Draft) error {
	for _, other := range others {
		if host := commonHost(d.Routes, other.Routes); host != "" {
			return fmt.Errorf("group %s has the name %s too", other.Group, host)
		}
		if !d.isConfig() || !other.isConfig() || !d.Selector.Overlaps(other.Selector) {
			continue
		}
		if problems := c.conflicts(d, other); len(problems) > 0 {
			return fmt.Errorf("it conflicts with group %s, and a node could be in both:\n  %s", other.Group, strings.Join(problems, "\n  "))
		}
	}
	return nil
}

// commonHost returns a name for HTTPS that two lists have, or "".
func commonHost(a, b []project.Route) string {
	isInBoth := func(route project.Route) bool {
		return slices.ContainsFunc(b, func(other project.Route) bool { return other.Host == route.Host })
	}
	return lists.First(a, isInBoth).Host
}
