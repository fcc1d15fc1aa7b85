package notify

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/rollout"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds the automatic updates that have succeeded. Nobody has watched them, so each gets a message.

const (
	updatesKey = layout.Notifications + "updates"
	// oldestUpdate keeps a new receiver from hearing of the whole history. It allows for the longest transaction.
	oldestUpdate = 2 * project.LongestTransaction
)

// announced has, by group, the last revision that needs no message any more.
type announced map[string]int

// An update is a revision that auto-update has stored, and whose rollout is done.
type update struct {
	group string
	catalog.PastRevision
}

func (u update) String() string {
	var changes []string
	for _, c := range u.Changes {
		changes = append(changes, c.Text())
	}
	if len(changes) == 0 {
		changes = []string{u.Note}
	}
	return "UPDATED " + plain(fmt.Sprintf("%s to revision %d by auto-update; %s", u.group, u.Number, strings.Join(changes, "; ")))
}

// findUpdates takes the last completed revision of each group. It reads the histories only if one of those is new, and
// advances n.announced for the groups that need no message. After an error, the next round tries again.
func (n *notifier) findUpdates(ctx context.Context, stable map[string]int, now time.Time) (due []update) {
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
				due = append(due, update{name, r})
			}
		}
	}
	n.announced = next
	return due
}
