package apps

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/clock"
)

// This file shows how the cluster has saved itself, and waits for that. The replicas do the work.

// A ClusterSave is the last time that a replica has saved the cluster itself.
type ClusterSave struct {
	Node       string    `json:"node"`
	Repository string    `json:"repository"`
	Snapshot   string    `json:"snapshot,omitempty"` // empty before the first
	Time       time.Time `json:"time,omitzero"`
	Failure    string    `json:"failure,omitempty"` // of the last attempt
	Gaps       []string  `json:"gaps,omitempty"`    // what the snapshot lacks
	// KeepsExpired says that the destination refuses to delete the expired snapshots.
	KeepsExpired bool `json:"keepsExpired,omitempty"`
	// Images is of the images from registries.
	Images SavedImages `json:"images"`

	isInDirectory bool
}

func (s ClusterSave) lines() (lines []string) {
	place := "in " + s.Repository + " by " + s.Node
	if s.isInDirectory {
		place = "in " + s.Repository + " on " + s.Node
	}
	if s.Snapshot != "" {
		lines = append(lines, fmt.Sprintf("the cluster itself: saved %s at %s, as snapshot %.8s", place, runs.Format(s.Time), s.Snapshot))
	}
	for _, gap := range s.Gaps {
		lines = append(lines, "the cluster itself: "+gap)
	}
	if s.Failure != "" {
		lines = append(lines, fmt.Sprintf("the cluster itself: the last attempt to save it %s has failed: %s", place, s.Failure))
	}
	return lines
}

// savesOf returns the saves with the present setting, and a notice if the cluster is not being saved.
func savesOf(s records.Saving, m *records.Cache) (all []ClusterSave, notice string) {
	savers := s.Savers(m)
	// A replica that has just taken over from another has not saved yet, and the other's save counts until then.
	isTakingOver := len(savers) == 0 || s.Records[savers[0]].Setting != s.Revision
	for _, node := range slices.Sorted(maps.Keys(s.Records)) {
		r := s.Records[node]
		if s.Setting == nil || r.Setting != s.Revision || r.LacksDirectory {
			continue
		}
		one := ClusterSave{Node: node, Repository: savedcluster.Repository(*s.Setting).Repository, Snapshot: r.Snapshot, Time: r.Time, Gaps: r.Gaps}
		one.Images = savedImagesOf(r)
		one.Failure, one.KeepsExpired, one.isInDirectory = r.Failure, r.KeepsExpired, s.Setting.IsInDirectory()
		if one.isInDirectory || isTakingOver || node == savers[0] {
			all = append(all, one)
		}
	}
	switch {
	case s.Setting == nil:
	case s.Recovery.IsRehearsal:
		notice = "this is a rehearsal, which saves nothing"
	case !s.IsOn():
		notice = "the cluster itself is not saved, so a recovery needs each project and all secrets; to begin, set the destination again with 'appctl backups DESTINATION'"
	case len(savers) == 0:
		notice = "the cluster itself is not saved until a replica is up"
	case s.HasNoPlace(savers):
		notice = s.NoPlace()
	case len(all) == 0:
		notice = "the cluster itself has not been saved yet"
	}
	return all, notice
}

// AwaitSave returns when the replicas have saved the cluster with the present setting, or have failed to.
// isSaved is false without an error if none of them can.
func (c *Client) AwaitSave(ctx context.Context) (isSaved bool, err error) {
	isBusy := func(s records.Saving, node string) bool { return s.Records[node].Setting != s.Revision }
	s, err := c.awaitSavers(ctx, "saving the cluster itself, with its built images", isBusy)
	if err != nil {
		return false, err
	}
	return c.reportSaves(s)
}

// awaitSavers waits until none of the replicas that save the cluster is busy. If that takes long, it names their activity.
func (c *Client) awaitSavers(ctx context.Context, activity string, isBusy func(s records.Saving, node string) bool) (records.Saving, error) {
	const poll, patience = 200 * time.Millisecond, 25 // polls
	for polls := 0; ; polls++ {
		s, err := records.ReadSaving(ctx, c.Store)
		if err != nil {
			return s, err
		}
		if !slices.ContainsFunc(s.Savers(c.groups().Cache), func(node string) bool { return isBusy(s, node) }) {
			return s, nil
		}
		if polls == patience {
			c.Say(activity + "; the replicas go on if you interrupt this")
		}
		if polls%patience == patience-1 { // a replica may have gone down
			if err := c.groups().Refresh(ctx); err != nil {
				return s, err
			}
		}
		if !clock.Sleep(ctx, poll) {
			return s, ctx.Err()
		}
	}
}

func (c *Client) reportSaves(s records.Saving) (isSaved bool, err error) {
	saves, notice := savesOf(s, c.groups().Cache)
	if notice != "" {
		c.Warn(notice)
	}
	for _, one := range saves {
		if one.Snapshot == "" {
			err = errors.Join(err, fmt.Errorf("the setting is stored, but %s cannot save the cluster itself: %s", one.Node, one.Failure))
			continue
		}
		isSaved = true
		c.sayEach("", one.lines())
	}
	return isSaved, err
}
