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
	"github.com/corebox-os/corebox/pkg/model/clusterfile"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// A DirectoryRequest says how to read a directory of configs.
type DirectoryRequest struct {
	Dir string
	// Checkout is that of plan.Source.
	Checkout string
	// Log returns where the problems of a group's config and the output of its builds go. It gets "" for the whole directory.
	Log func(group string) io.Writer
	// Commit and Origin are recorded with each group.
	Commit plan.Commit
	Origin string
	// Overrides are by group.
	Overrides map[string]project.Consents
	// Prune deletes the groups that the directory has had and now lacks. Those are the groups of its Origin or, unless that is nil, PruneOnly.
	Prune     bool
	PruneOnly []string
	// Treat, if set, chooses what may be done to each group that can be read.
	Treat func(Wanted) Treatment
	// IsPreview says that nothing will be stored.
	IsPreview bool
}

// hasHad is false for a group of another directory, if no commit has got as far as to take that over.
func (r DirectoryRequest) hasHad(group string, a Applied) bool {
	if r.PruneOnly != nil {
		return slices.Contains(r.PruneOnly, group) && (a.Origin == r.Origin || a.Origin == "" || a.FollowedDigest != "")
	}
	return a.Origin == r.Origin
}

// fileOf returns a path from the directory.
func (r DirectoryRequest) fileOf(path string) string {
	dir, _ := filepath.Abs(r.Dir) // without a working directory, nothing was read
	path, _ = filepath.Abs(path)
	relative, _ := filepath.Rel(dir, path)
	return filepath.ToSlash(cmp.Or(relative, path))
}

// A Directory is what a directory of configs asks for. Each of its groups is in one of the first six fields.
type Directory struct {
	// Steps are the drafts that differ from the store, or whose last rollout has failed, in the order of their rollouts.
	// A step has one draft, or the configs that can only change together.
	Steps     [][]Draft
	Unchanged []Draft
	Faults    ConfigErrors
	// Left and Overruled name the groups that stay as they are because of their Treatment.
	Left, Overruled []string
	// Unseen has the projects that a deployer cannot compare, with the secrets that it cannot read.
	Unseen map[string][]string

	// Files has the path of each group's config, relative to the directory.
	Files map[string]string
	// Formers has the applications of which a new one may be the renamed successor.
	Formers map[string][]string
	// Extra names the groups that Prune would delete, and Foreign those that it leaves to the commands that have made them.
	Extra, Foreign []string
	// OfOthers has the groups of other directories, by their origin.
	OfOthers map[string][]string

	// Cluster is the directory's corebox.yaml. Faults has those of its sections too.
	Cluster clusterfile.File

	request DirectoryRequest
	listed  listing
}

func (all *Directory) refuse(group string, err error) {
	all.Faults = append(all.Faults, all.Refusal(group, err))
}

func (all *Directory) declaration(group string) *Declaration {
	return &Declaration{Commit: all.request.Commit, Origin: all.request.Origin, File: all.Files[group]}
}

// OpenDirectory finds the configs of a directory, and reads its corebox.yaml. It fails only for a fault of the whole directory.
func OpenDirectory(r DirectoryRequest) (all Directory, err error) {
	all = Directory{request: r, Files: map[string]string{}, Formers: map[string][]string{}, OfOthers: map[string][]string{}, Unseen: map[string][]string{}}
	all.listed, err = listConfigs(r.Dir, r.Checkout)
	if err := printProblems(r.Log(""), all.listed.nearMisses()); err != nil {
		return all, err
	}
	if errors.Is(err, provision.ErrRefused) {
		whole := all.Refusal(clusterfile.GroupsSection, err)
		whole.Group = ""
		return all, whole
	}
	if err != nil {
		return all, &ConfigError{File: ".", Err: err}
	}
	all.Cluster = all.listed.cluster
	for _, section := range slices.Sorted(maps.Keys(all.listed.ofSections)) {
		if fault := all.listed.ofSections[section]; fault != nil {
			all.refuse(section, fault)
		}
	}
	return all, nil
}

// ReadDirectory drafts a group from each config that OpenDirectory has found, and checks them as the state that they leave together.
// The options that a config lacks have their defaults, so the result does not depend on earlier revisions. Only holds stay.
// It fails only if the store does, or for a fault of the request.
func (c *Catalog) ReadDirectory(ctx context.Context, all Directory) (Directory, error) {
	r, listed := all.request, all.listed
	if err := c.readApplied(ctx); err != nil {
		return all, err
	}
	c.secrets = c.secretNames(ctx)
	c.nameProjects(ctx, r, listed)
	for name, path := range listed.configs {
		all.Files[name] = r.fileOf(path)
	}
	for name := range r.Overrides {
		if all.Files[name] == "" {
			return all, cli.Usagef("the directory has no group %q", name)
		}
	}
	c.checkCount(listed)
	if err := c.readAllAhead(ctx, slices.Collect(maps.Keys(listed.configs))); err != nil {
		return all, err
	}
	wanted := c.checkAmong(&all, c.readEach(ctx, &all, listed))
	deletions := c.findExtra(ctx, &all, listed.ignored)
	c.findFormers(ctx, &all, wanted, deletions)
	if err := c.warnAmong(ctx, r, wanted, deletions); err != nil {
		return all, err
	}
	if err := c.arrange(ctx, &all, slices.Concat(wanted, deletions)); err != nil {
		return all, err
	}
	for _, d := range slices.Concat(all.Steps...) {
		if err := c.Check(ctx, d); err != nil {
			all.refuse(d.Group, err)
		}
	}
	return all, cmp.Or(c.Err(), ctx.Err())
}

// checkCount refuses all new groups if the cluster cannot have them all.
func (c *Catalog) checkCount(l listing) {
	exists := func(name string) bool { return c.Groups[name].Latest().Digest != "" }
	added := slices.DeleteFunc(slices.Collect(maps.Keys(l.configs)), exists)
	total := len(added) + lists.Count(slices.Collect(maps.Keys(c.Groups)), exists)
	if total <= rollout.MaxGroups {
		return
	}
	for _, name := range added {
		l.faults[name] = fmt.Errorf("the cluster would have %d groups, and may have %d", total, rollout.MaxGroups)
	}
}

// readEach returns the drafts, sorted by name. The other groups go to the fields of the Directory.
func (c *Catalog) readEach(ctx context.Context, all *Directory, l listing) (wanted []Draft) {
	for _, name := range slices.Sorted(maps.Keys(l.configs)) {
		if err := cmp.Or(l.faults[name], c.Err(), ctx.Err()); err != nil {
			all.refuse(name, err)
			continue
		}
		s := source{Source: plan.Source{Files: []string{l.configs[name]}, Log: all.request.Log(name), Checkout: all.request.Checkout}, isInDirectory: true}
		s.selector = l.entries[name].Selector
		if c.isUnseen(ctx, all, name, s) {
			continue
		}
		d, err := c.treat(ctx, all.request, name, s)
		isDormantProject := d.treatment.isDormant() && len(d.Services) > 0
		if err == nil && !isDormantProject {
			d, err = c.readDeclared(ctx, all, name, s, d.treatment)
		}
		switch {
		case err != nil:
			all.refuse(name, err)
		case isDormantProject:
			all.keep(d)
		case d.treatment == Compare && !c.hasConfigOfLatest(d):
			all.Overruled = append(all.Overruled, name)
		default:
			wanted = append(wanted, d)
		}
	}
	return wanted
}

// keep notes a group that gets no revision.
func (all *Directory) keep(d Draft) {
	if d.treatment == Leave {
		all.Left = append(all.Left, d.Group)
		return
	}
	d.Declaration = all.declaration(d.Group)
	all.Unchanged = append(all.Unchanged, d)
}

// isUnseen reports whether a deployer previews a project whose variables it cannot read. It then only checks the files.
func (c *Catalog) isUnseen(ctx context.Context, all *Directory, name string, s source) bool {
	if !all.request.IsPreview || !c.IsDeployer() || len(composeFilesAt(s.Files[0])) == 0 {
		return false
	}
	secrets, err := c.FollowedSecrets(ctx, name)
	if err == nil && len(secrets) == 0 {
		return false
	}
	if err == nil {
		s.isOffline, s.isBlind = true, true
		_, _, err = c.read(ctx, name, s)
	}
	if err != nil {
		all.refuse(name, err)
	} else {
		all.Unseen[name] = secrets
	}
	return true
}

// readApplied gets the records of all groups in one request.
func (c *Catalog) readApplied(ctx context.Context) error {
	wanted := lists.Map(slices.Collect(maps.Keys(c.Groups)), keys.Applied)
	return c.store.getEach(ctx, wanted...)
}

// GroupsFrom names the groups that were last applied from a directory.
func (c *Catalog) GroupsFrom(ctx context.Context, origin string) ([]string, error) {
	if err := c.readApplied(ctx); err != nil {
		return nil, err
	}
	return lists.Filter(slices.Sorted(maps.Keys(c.Groups)), func(name string) bool {
		applied, isOwned, _ := c.Applied(ctx, name) // it has been read
		return isOwned && applied.Origin == origin
	}), nil
}

func (c *Catalog) readDeclared(ctx context.Context, all *Directory, name string, s source, t Treatment) (Draft, error) {
	if t != Roll {
		s.imagesOf = name
	}
	d, options, err := c.read(ctx, name, s)
	if err != nil {
		return d, err
	}
	if options.Selector == nil && len(d.declared().Selector) > 0 {
		return d, fmt.Errorf("%s has no selector, so the group would spread from %q to all nodes; give it one in x-corebox, or \"\" for all", s.Files[0], d.Selector)
	}
	if d.isConfig() && !project.IsManifest(d.Text) { // a key is the digest of its text, so an unchanged config needs no request
		c.store.values[keys.Document(name, d.Digest)] = d.Text
	}
	d.Consents, d.Declaration, d.treatment = all.request.Overrides[name], all.declaration(name), t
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
func (c *Catalog) findExtra(ctx context.Context, all *Directory, ignored map[string]string) (deletions []Draft) {
	state, r := c.State(), all.request
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(state.Names(), maps.Keys(c.Groups))))) {
		status, latest := state.Status(name), c.Groups[name].Latest()
		isOrphaned := status.Phase == rollout.Orphaned
		hasEnded := status.Target.Is(latest) && status.Settled()
		isBeingPruned := r.Prune && latest.Number > 0 && !hasEnded
		exists := c.InEffect(name).Digest != "" || isOrphaned || isBeingPruned
		allowed := c.allowed == nil || slices.Contains(c.allowed, name)
		if !exists || !allowed || all.Files[name] != "" || name == project.ProxyGroup {
			continue
		}
		applied, isOwned, _ := c.Applied(ctx, name) // Err has a failure of the store
		switch {
		case !isOwned, isOrphaned:
			all.Foreign = append(all.Foreign, name)
		case !r.hasHad(name, applied):
			all.OfOthers[applied.Origin] = append(all.OfOthers[applied.Origin], name)
		case ignored[name] != "": // pruning would take a slip for a deletion
			all.Files[name] = r.fileOf(ignored[name])
			all.refuse(name, fmt.Errorf("%s has the name of a group, but is no config; rename or remove it", ignored[name]))
		case r.Prune && all.mayLackEntry(applied.File):
			all.Files[name] = clusterfile.Name
			all.refuse(name, fmt.Errorf("it is not deleted while 'groups' in %s is missing, or has an entry without a config; correct that, or run 'nodectl group delete %s'", clusterfile.Name, name))
		case r.Prune:
			deletions = append(deletions, c.deletionIn(all, name)...)
		default:
			all.Extra = append(all.Extra, name)
		}
	}
	return deletions
}

// mayLackEntry reports whether an entry matches nothing or, without any entry, a group's file is still there or no config is.
func (all *Directory) mayLackEntry(file string) bool {
	_, config, _ := configAt(filepath.Join(all.request.Dir, file)) // a file that is gone is an error
	isStillThere := file != "" && config != ""
	lacksAll := len(all.Cluster.Groups) == 0 && (isStillThere || len(all.listed.configs) == 0)
	return lacksAll || all.Faults.Has(clusterfile.GroupsSection)
}

// deletionIn returns no draft if a person has changed the group since its deletion was wanted.
func (c *Catalog) deletionIn(all *Directory, name string) []Draft {
	d := c.Draft(name, nil)
	d.Declaration = all.declaration(name)
	if all.request.Treat != nil {
		d.treatment = all.request.Treat(Wanted{Group: name, Content: deletedContent, History: c.Groups[name]})
	}
	if d.treatment == Compare {
		all.Overruled = append(all.Overruled, name)
		return nil
	}
	return []Draft{d}
}

// warnAmong prints the warnings that hold once the cluster has the wanted configs.
func (c *Catalog) warnAmong(ctx context.Context, r DirectoryRequest, wanted, deletions []Draft) error {
	if !slices.ContainsFunc(wanted, func(d Draft) bool { return len(d.warnings) > 0 }) {
		return nil
	}
	declared := slices.Concat(wanted, deletions)
	staying := slices.DeleteFunc(c.configsInEffect(ctx), func(old Draft) bool {
		return slices.ContainsFunc(declared, func(d Draft) bool { return d.Group == old.Group })
	})
	for _, d := range wanted {
		if err := printProblems(r.Log(d.Group), c.warningsBeside(d, slices.Concat(wanted, staying))); err != nil {
			return err
		}
	}
	return nil
}

// checkAmong compares the wanted groups with each other, and returns those that pass. Two that the cluster has already have passed before.
func (c *Catalog) checkAmong(all *Directory, wanted []Draft) []Draft {
	hasPassed := func(d Draft) bool { return c.isInEffect(d) || d.treatment.isDormant() }
	earlier := lists.Filter(wanted, hasPassed)
	for _, d := range slices.DeleteFunc(slices.Clone(wanted), hasPassed) {
		if err := c.checkBeside(d, earlier); err != nil {
			all.refuse(d.Group, err)
		} else {
			earlier = append(earlier, d)
		}
	}
	return slices.DeleteFunc(wanted, func(d Draft) bool { return all.Faults.Has(d.Group) })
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
