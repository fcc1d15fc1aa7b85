package catalog

import (
	"context"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/store/gateway"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// This file finds a way from the stored groups to those of a directory, on which no node ever has a conflict.

// maxTogether keeps the revisions of one step within a transaction of the store.
const maxTogether = 16

// arrange finds the steps of a Directory. The wanted drafts are sorted by name, and the deletions come last.
func (c *Catalog) arrange(ctx context.Context, all *Directory, wanted []Draft) error {
	ties, err := c.findTies(ctx, wanted)
	if err != nil {
		return err
	}
	isArranged := map[string]bool{}
	for _, d := range wanted {
		names := ties.reachableFrom(d.Group)
		switch {
		case isArranged[d.Group]:
		case len(names) > 1:
			all.addTogether(wanted, names)
		case c.needsRevision(d):
			all.Steps = append(all.Steps, []Draft{d})
		default:
			all.keep(d)
		}
		for _, name := range names {
			isArranged[name] = true
		}
	}
	all.Steps = c.giversFirst(all.Steps)
	return nil
}

// needsRevision also counts other options.
func (c *Catalog) needsRevision(d Draft) bool {
	isLatest := c.hasConfigOfLatest(d) && d.HasOptionsOf(c.Groups[d.Group].Latest())
	switch {
	case d.treatment == Leave, d.treatment == Compare:
		return false
	case d.treatment == Await, d.treatment == Restore && isLatest:
		return c.LacksConsent(d.Group)
	}
	return !c.repeats(d)
}

// addTogether adds the step for the groups with some names.
func (all *Directory) addTogether(wanted []Draft, names []string) {
	var step []Draft
	size := 0
	for _, d := range wanted {
		if slices.Contains(names, d.Group) {
			d.Together = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == d.Group })
			step = append(step, d)
			size += len(d.Text)
		}
	}
	if len(step) <= maxTogether && size <= rollout.MaxDocument {
		all.Steps = append(all.Steps, step)
		return
	}
	const format = "%d groups with %d bytes share what changes, and only %d with %d bytes can change together; divide the change"
	for _, name := range names {
		all.refuse(name, fmt.Errorf(format, len(step), size, maxTogether, rollout.MaxDocument))
	}
}

// ties has, by group, the groups that it can only change together with.
type ties map[string][]string

// reachableFrom returns a group and all that are tied to it, also through others, sorted.
func (t ties) reachableFrom(group string) []string {
	names := []string{group}
	for at := 0; at < len(names); at++ {
		names = lists.AppendNew(names, t[names[at]]...)
	}
	slices.Sort(names)
	return names
}

func (c *Catalog) findTies(ctx context.Context, wanted []Draft) (ties, error) {
	found, known := ties{}, tieFacts{Catalog: c, settings: map[[2]string][]string{}, firewalls: map[string]bool{}}
	for _, d := range wanted {
		if !d.isConfig() || !c.needsRevision(d) || c.ChangesOnlyOptions(d) {
			continue
		}
		for _, other := range wanted {
			keepsChangeByHand := other.treatment == Compare || other.treatment == Leave && !c.hasConfigOfLatest(other)
			if other.Group == d.Group || len(other.Services) > 0 || keepsChangeByHand {
				continue
			}
			isTied, err := known.dependsOn(ctx, d, other)
			if err != nil {
				return nil, err
			}
			if isTied {
				found[d.Group] = append(found[d.Group], other.Group)
				found[other.Group] = append(found[other.Group], d.Group)
			}
		}
	}
	return found, nil
}

// tieFacts remembers what each config has, because it is compared with all others.
type tieFacts struct {
	*Catalog
	settings  map[[2]string][]string // by group and digest
	firewalls map[string]bool        // by group, whether its draft changes the firewall
}

// dependsOn reports whether a node must not get a config without the next config of another group, or the other way round.
// That is so if it conflicts with what the other replaces, takes a setting over from that, or if both change the firewall.
func (c tieFacts) dependsOn(ctx context.Context, d, other Draft) (bool, error) {
	for _, r := range c.inUse(other.Group) {
		isReplaced := r.Digest != other.Digest || !slices.Equal(r.Selector, other.Selector)
		if !isReplaced || len(r.Services) > 0 || !d.Selector.Overlaps(r.Selector) {
			continue
		}
		old, err := c.stored(ctx, other.Group, r)
		if err != nil {
			return false, err
		}
		if len(c.conflicts(d, old)) > 0 || c.takesOver(d, old, other) {
			return true, nil
		}
	}
	if c.isInEffect(d) || c.isInEffect(other) || other.treatment.isDormant() || !d.Selector.Overlaps(other.Selector) {
		return false, nil
	}
	return c.changesFirewall(ctx, d) && c.changesFirewall(ctx, other), c.Err()
}

// takesOver reports whether a config has a setting that another group drops on its way from old to next.
func (c tieFacts) takesOver(d, old, next Draft) bool {
	kept, own := c.settingsOf(next), c.settingsOf(d)
	return slices.ContainsFunc(c.settingsOf(old), func(setting string) bool {
		return !slices.Contains(kept, setting) && slices.Contains(own, setting)
	})
}

func (c tieFacts) settingsOf(d Draft) []string {
	key := [2]string{d.Group, d.Digest}
	if _, isKnown := c.settings[key]; !isKnown {
		var report document.Report // it was checked before
		model := provision.NewModel(c.applets)
		model.Put(d.Group, d.document(), &report)
		c.settings[key] = model.Settings(d.Group)
	}
	return c.settings[key]
}

func (c tieFacts) changesFirewall(ctx context.Context, d Draft) bool {
	if _, isKnown := c.firewalls[d.Group]; !isKnown {
		old, _ := c.Document(ctx, d.Group, c.InEffect(d.Group)) // Err has a failure of the store
		c.firewalls[d.Group] = slices.ContainsFunc(c.changes(d.Group, old, d.Text), func(one change.Change) bool { return rules.IsFile(one.Path) })
	}
	return c.firewalls[d.Group]
}

// giversFirst moves each application behind those that hand it a name for HTTPS. Check refuses those that would wait for each other.
func (c *Catalog) giversFirst(steps [][]Draft) (ordered [][]Draft) {
	gives := func(giver, taker []Draft) bool {
		name := giver[0].Group
		return name != taker[0].Group && commonHost(taker[0].Routes, gateway.Routes(c.Groups[name], c.Rollouts[name])) != ""
	}
	isVisited := map[string]bool{}
	var visit func(step []Draft)
	visit = func(step []Draft) {
		if isVisited[step[0].Group] {
			return
		}
		isVisited[step[0].Group] = true
		for _, giver := range steps {
			if gives(giver, step) {
				visit(giver)
			}
		}
		for _, earlier := range ordered {
			if gives(earlier, step) {
				step[0].After = append(step[0].After, earlier[0].Group)
			}
		}
		ordered = append(ordered, step)
	}
	for _, step := range steps {
		visit(step)
	}
	return ordered
}
