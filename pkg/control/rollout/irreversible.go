package rollout

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
)

// whatStays continues the reason of a failure with the migrations that have run. A node that is up reports itself
// which images its revert has kept. One that is down cannot, so then there is no revert from a new image on data.
func (d decider) whatStays(group string) (note string, mustPause bool) {
	if len(d.Rollouts[group].Stable.Services) == 0 {
		return "", false
	}
	var unguarded, migrated []string
	plan, between := d.plan(group), d.sinceStable(group, Paused, Superseded)
	for _, n := range plan.Nodes {
		migrated = append(migrated, plan.Migrated(n)...)
		if !n.Online {
			unguarded = append(unguarded, plan.Upgraded(n, between...)...)
		}
	}
	if len(migrated) > 0 {
		note = fmt.Sprintf("; %s has run, and nothing undoes what it did", listed(migrated))
	}
	if len(unguarded) > 0 {
		note += fmt.Sprintf("; not reverted, because the old image of %s may not read what the new one has written; deploy a corrected revision or, if it can, run 'appctl rollback -p %s'", listed(unguarded), group)
	}
	return note, len(unguarded) > 0
}

// isAheadOfStable reports whether a node has a Compose project of a later revision than the stable one. Its way back is
// a revert, which guards its data, also if that revision was not the last.
func (d decider) isAheadOfStable(group string, n Node) bool {
	stable, held := d.Rollouts[group].Stable, n.Progress.Held[group].Document
	return held != stable.Digest && slices.ContainsFunc(d.Groups[group].Revisions, func(r Revision) bool {
		return r.Number > stable.Number && r.Digest == held && len(r.Services) > 0
	})
}

func listed(names []string) string {
	return english.WordSeries(slices.Compact(slices.Sorted(slices.Values(names))), "and")
}

// awaitsMigration reports whether a turn that has lost its purpose may still be migrating. No other node may then
// restart its database, or start the next migration. The turn's deadline bounds that wait.
func (d decider) awaitsMigration(group string) bool {
	return slices.ContainsFunc(d.Nodes, func(n Node) bool {
		return d.isOutdated(group, n) && d.plan(group).TakesIrreversibleStep(d.node(group, n))
	})
}

func describeKept(images map[string]string) string {
	var texts []string
	for _, service := range slices.Sorted(maps.Keys(images)) {
		texts = append(texts, fmt.Sprintf("service %s keeps the image %.12s of a failed revision", service, images[service]))
	}
	return strings.Join(texts, "; ")
}
