package notify

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds the automatic updates and the upgrades that have succeeded. Nobody may have watched them, so each gets a message.

const (
	// oldestUpdate keeps a new receiver from hearing of the whole history. It allows for the longest transaction.
	oldestUpdate = 2 * project.LongestTransaction
)

// announced has, by group, the last revision that needs no message any more.
type announced map[string]int

// An update is a revision that auto-update has stored, and whose rollout is done.
type update struct {
	group string
	catalog.PastRevision
	summary string // of an upgrade of the operating system, which has no revision but a Number
}

// addUpgrades lets each upgrade that has finished count as a group, whose revision is the time of its end. No group has such a name.
func (v *view) addUpgrades(all []upgrades.Status) {
	v.upgrades = map[string]upgrades.Status{}
	for _, status := range all {
		if name := "upgrade " + status.Name; !status.Finished.IsZero() {
			v.stable[name], v.upgrades[name] = int(status.Finished.Unix()), status
		}
	}
}

func (u update) String() string {
	if u.summary != "" {
		return "UPDATED " + plain("the operating system: "+u.summary)
	}
	changes := lists.Map(u.Changes, plan.ServiceChange.Text)
	if len(changes) == 0 {
		changes = []string{u.Note}
	}
	return "UPDATED " + plain(fmt.Sprintf("%s to revision %d by auto-update; %s", u.group, u.Number, strings.Join(changes, "; ")))
}

// findUpdates takes the last completed revision of each group. It reads the histories only if one of those is new, and
// advances n.announced for the groups that need no message. After an error, the next round tries again.
func (n *notifier) findUpdates(ctx context.Context, v view, now time.Time) (due []update) {
	stable := v.stable
	if maps.Equal(stable, n.announced) {
		return nil
	}
	cache, err := records.Load(ctx, n.store, true)
	if err != nil {
		return nil
	}
	groups, next := catalog.New(cache, n.store), announced{}
	for _, name := range slices.Sorted(maps.Keys(stable)) {
		next[name] = stable[name]
		if status, isUpgrade := v.upgrades[name]; isUpgrade && n.announced[name] != stable[name] && now.Sub(status.Finished) < oldestUpdate {
			next[name] = n.announced[name]
			u := update{group: name, summary: status.Summary}
			u.Number = stable[name]
			due = append(due, u)
			continue
		}
		isNews := func(r rollout.Revision) bool {
			isNew := r.Number > n.announced[name] && r.Number <= stable[name] && now.Sub(r.Time) < oldestUpdate
			return isNew && r.Author == project.AutoUpdateAuthor && groups.WasDone(name, r)
		}
		if !slices.ContainsFunc(cache.Groups[name].Revisions, isNews) {
			continue
		}
		next[name] = n.announced[name]
		history, _ := groups.PastRevisions(ctx, name) // the group exists
		for _, r := range history {
			if isNews(r.Revision) {
				due = append(due, update{group: name, PastRevision: r})
			}
		}
	}
	n.announced = next
	return due
}
