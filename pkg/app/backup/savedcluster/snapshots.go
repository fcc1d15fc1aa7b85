package savedcluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has the repository of the saved cluster, the tags of its snapshots, and the choice among them.

const (
	// Name is the repository's name in the destination, and the host of its snapshots. No application can have that name.
	Name = "_cluster"
	// Tag is the first tag of each snapshot.
	Tag = "cluster"
	// ReplacesTag + ID@UNIXTIME names an Ancestor.
	ReplacesTag = "replaces="
)

// Repository returns the repository in the destination of a setting. Its password is the setting's own.
func Repository(setting project.ClusterBackup) project.Backup {
	b := setting.For(Name)
	if setting.Password != "" {
		b.Environment[project.PasswordVariable] = setting.Password
	}
	return b
}

// Services returns the Services of a transfer.Request about that repository. Only a replica may get them.
func Services(setting project.ClusterBackup) []project.Service {
	b := Repository(setting)
	return []project.Service{{Name: Tag, Hidden: b.Secrets(), DeclaredTasks: project.Tasks{Backup: &b}}}
}

// Owner returns the owner of the snapshots of a cluster.
func Owner(cluster string) transfer.Owner {
	return transfer.Owner{Cluster: cluster, Group: Name, Service: Tag}
}

// Tags returns the tags of the cluster's snapshot. by is a value of transfer.ByTag.
func (c Cluster) Tags(by string) []string {
	tags := []string{Tag, transfer.ClusterTag + c.ID, transfer.ByTag + by}
	for _, a := range c.Replaces {
		tags = append(tags, fmt.Sprintf("%s%s@%d", ReplacesTag, a.ID, a.Time.Unix()))
	}
	return tags
}

// Ancestors returns the clusters that the cluster of a snapshot has replaced.
func Ancestors(s transfer.Snapshot) (all []Ancestor) {
	for _, tag := range s.Tags {
		value, isOne := strings.CutPrefix(tag, ReplacesTag)
		id, at, _ := strings.Cut(value, "@")
		seconds, err := strconv.ParseInt(at, 10, 64)
		if isOne && err == nil && id != s.Tag(transfer.ClusterTag) {
			all = append(all, Ancestor{ID: id, Time: time.Unix(seconds, 0).UTC()})
		}
	}
	return all
}

// IsGood reports whether a snapshot has a saved cluster, and no known fault.
func IsGood(s transfer.Snapshot) bool {
	isOurs := s.Group == Name && s.Tag(transfer.ClusterTag) != ""
	return isOurs && s.Tag(transfer.StateTag) == "" && s.Trial() != transfer.Failed
}

// ErrNone says that there is nothing to choose from.
var ErrNone = errors.New("the destination has no saved cluster; a cluster saves itself once 'appctl backups' has set its destination")

// An AmbiguousError has the newest good snapshot of each cluster that nothing has replaced, with the newest first.
type AmbiguousError []transfer.Snapshot

func (e AmbiguousError) Error() string {
	var choices []string
	for _, s := range e {
		choices = append(choices, fmt.Sprintf("%.8s (cluster %s, %s)", s.ID, s.Tag(transfer.ClusterTag), s.Time.UTC().Format("2006-01-02 15:04 UTC")))
	}
	return "the destination has several clusters; choose one of their snapshots with --snapshot: " + strings.Join(choices, ", ")
}

// Choose returns the snapshot whose ID begins with id. Without an id it returns the last good snapshot of the one cluster
// that no other has replaced, or fails with ErrNone or an AmbiguousError. It takes restic's listing in any order.
func Choose(snapshots []transfer.Snapshot, id string) (transfer.Snapshot, error) {
	all := transfer.WithoutOriginals(slices.Clone(snapshots))
	if id != "" {
		return withID(all, id)
	}
	careers := careersIn(WithoutGivenUp(all))
	var choices []transfer.Snapshot
	for _, c := range slices.Backward(careers) {
		if !slices.ContainsFunc(careers, c.isReplacedBy) {
			choices = append(choices, c.latest)
		}
	}
	switch len(choices) {
	case 0:
		return transfer.Snapshot{}, ErrNone
	case 1:
		return choices[0], nil
	}
	return transfer.Snapshot{}, AmbiguousError(choices)
}

// A career is when a cluster has saved itself. first and last are places in the order of all good snapshots.
type career struct {
	id          string
	first, last int
	latest      transfer.Snapshot
	ancestors   map[string]time.Time
}

// careersIn returns the cluster that has saved itself last at the end.
func careersIn(all []transfer.Snapshot) []career {
	careers := map[string]career{}
	for i, s := range slices.DeleteFunc(backupset.Sort(all), func(s transfer.Snapshot) bool { return !IsGood(s) }) {
		id := s.Tag(transfer.ClusterTag)
		c, isKnown := careers[id]
		if !isKnown {
			c = career{id: id, first: i, ancestors: map[string]time.Time{}}
		}
		c.last, c.latest = i, s
		maps.Copy(c.ancestors, Times(Ancestors(s)))
		careers[id] = c
	}
	return slices.SortedFunc(maps.Values(careers), func(a, b career) int { return a.last - b.last })
}

// isReplacedBy is false if the cluster has gone on after the other's recovery, which may then have been given up.
func (c career) isReplacedBy(other career) bool {
	at, isAncestor := other.ancestors[c.id]
	hasGoneOn := c.last > other.first || c.latest.Time.After(at)
	return isAncestor && !hasGoneOn
}

func (c career) isRelatedTo(other career) bool {
	line := append(slices.Collect(maps.Keys(c.ancestors)), c.id)
	return slices.ContainsFunc(line, func(id string) bool {
		_, isAncestor := other.ancestors[id]
		return isAncestor || id == other.id
	})
}

// WithoutGivenUp leaves out the clusters that a related one has long outlived. That may be the origin of a recovery, or the recovery.
func WithoutGivenUp(all []transfer.Snapshot) []transfer.Snapshot {
	careers, isGivenUp := careersIn(all), map[string]bool{}
	backupOf := func(c career) backupset.Backup {
		return backupset.Backup{Number: c.latest.Number(), Time: c.latest.Time}
	}
	for i, c := range careers {
		isGivenUp[c.id] = slices.ContainsFunc(careers[i+1:], func(later career) bool {
			return c.isRelatedTo(later) && backupOf(later).HasOutlived(backupOf(c))
		})
	}
	return slices.DeleteFunc(slices.Clone(all), func(s transfer.Snapshot) bool { return isGivenUp[s.Tag(transfer.ClusterTag)] })
}

func withID(all []transfer.Snapshot, id string) (transfer.Snapshot, error) {
	found := slices.DeleteFunc(all, func(s transfer.Snapshot) bool { return !s.HasID(id) })
	switch len(found) {
	case 0:
		return transfer.Snapshot{}, fmt.Errorf("the saved cluster has no snapshot %s", id)
	case 1:
		return found[0], nil
	}
	return transfer.Snapshot{}, fmt.Errorf("several snapshots begin with %s", id)
}
