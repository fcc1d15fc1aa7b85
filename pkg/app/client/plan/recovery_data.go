package plan

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file says what each service takes from its snapshot, and finds the data that none has.

// A DataSource is the snapshot that a service gets. Its Paths lack the mounts that the service does not take from it.
type DataSource struct {
	transfer.Snapshot
	Service string
	// From is the former name of the application if the snapshot is in the repository of that name, and otherwise empty.
	From string
	// IsOutdated says that another revision than the saved one has written the data.
	IsOutdated bool
	IsNamed    bool // by the operator
	Origin     backupset.Origin
	// Dumps are the other snapshots that a restore of this one may need or advise.
	Dumps []transfer.Snapshot

	has []string // the places of data
}

func (r *GroupRecovery) inheritBackups(lost LostCluster) {
	for _, s := range r.services {
		if len(s.UndeclaredMounts()) > 0 && s.DeclaredTasks.Backup == nil && len(r.sourcesOf(lost, s)) > 0 {
			r.Writers = append(r.Writers, s.Name)
		}
	}
	r.services = project.Inherit(r.Name, r.services, &lost.Backups, r.Writers...)
}

func (r *GroupRecovery) chooseData(lost LostCluster, to Successor) {
	if r.Name == project.ProxyGroup { // which gets its certificates anew
		return
	}
	r.chooseBackup(lost, to)
	if slices.ContainsFunc(r.Sources, func(from DataSource) bool { return from.Time.Before(r.Revision.Time) && from.IsOutdated }) {
		r.notef("its data is older than its definitions of %s, so the migrations that have changed run%s", r.Revision.Time.UTC().Format(time.RFC3339), r.riskOfDump())
	}
}

func (r *GroupRecovery) takeSnapshot(lost LostCluster, s project.Service, pick backupset.Pick) {
	from := DataSource{Snapshot: pick.Snapshot, Service: s.Name, IsNamed: pick.IsNamed, Origin: pick.Origin}
	if from.Group != r.Name && s.Tasks().Backup.IsInherited {
		from.From = from.Group
		r.notef("service %s gets the data that it had under the former name %s", s.Name, from.From)
	}
	from.IsOutdated = from.Time.Before(r.Revision.Time) || from.Revision() != r.Revision.Number
	for _, key := range r.listingsOf(s) {
		for _, other := range lost.Listings[key].Snapshots {
			if other.ID != from.ID && other.HasDump() && other.Group == from.Group && slices.Contains(other.Tags, s.Name) {
				from.Dumps = append(from.Dumps, other)
			}
		}
	}
	r.dropFormerMounts(s, &from)
	from.has = slices.DeleteFunc(slices.Clone(s.SavedData()), func(data string) bool { return !hasPlace(from.Snapshot, s, data) })
	if from.HasDump() || len(from.Targets()) > 0 {
		r.Sources = append(r.Sources, from)
	}
}

// dropFormerMounts leaves in the snapshot what the service has stopped mounting since. A node would refuse that.
func (r *GroupRecovery) dropFormerMounts(s project.Service, from *DataSource) {
	mounted := lists.Map(s.VolumeEntries(), func(m project.VolumeEntry) string { return path.Clean(m.Target) })
	for _, image := range s.Images {
		for _, target := range image.Volumes {
			mounted = append(mounted, path.Clean(target))
		}
	}
	for _, target := range without(from.Targets(), mounted) {
		if !s.BorrowsVolumes() {
			from.Snapshot = from.WithoutTarget(target)
			r.notef("service %s no longer mounts %s, so what the snapshot %.8s has there is not restored as files", s.Name, target, from.ID)
		}
	}
}

func targetsOf(s project.Service, data string) []string {
	if s.SavesAsRead(data) {
		return s.TargetsOf(data)
	}
	return slices.DeleteFunc(s.WritableTargets(), func(target string) bool { return s.DataAt(target) != data })
}

// hasPlace takes data that the service's backups are meant to have. It may have been added after the snapshot.
func hasPlace(snapshot transfer.Snapshot, s project.Service, data string) bool {
	targets := targetsOf(s, data)
	isOnlyDump := slices.Contains(snapshot.Paths, transfer.DumpPath) || snapshot.HasDump() && len(s.SavedData()) == 1
	return isOnlyDump && !s.SavesAsRead(data) || len(targets) == 0 || overlaps(targets, snapshot.Targets())
}

func (r *GroupRecovery) mayStartEmpty(service string, to Successor) bool {
	return slices.Contains(to.EmptyVolumes, r.Name) || slices.Contains(to.EmptyVolumes, r.Name+"/"+service)
}

// restores reports whether a snapshot of the group has a place of data, or a directory around it.
func (r *GroupRecovery) restores(data string) bool {
	contains := func(place string) bool {
		return place == data || strings.HasPrefix(path.Clean(data), path.Clean(place)+"/")
	}
	return slices.ContainsFunc(r.Sources, func(from DataSource) bool { return slices.ContainsFunc(from.has, contains) })
}

// findData looks for each place of data in the group's snapshots, and in the snapshots of the groups that have shared it.
func (c Recovery) findData(r *GroupRecovery, to Successor) {
	if r.Name == project.ProxyGroup {
		return
	}
	var lacking, options []string
	for _, s := range r.services {
		var places []string
		for _, data := range s.Data {
			owner := c.ownerOf(r, s, data)
			if owner != nil && owner != r {
				r.takeFrom(owner, s, data)
			}
			if owner == nil && !needsNoBackup(s, data) {
				places = append(places, data)
			}
		}
		if len(places) == 0 {
			continue
		}
		r.unsaved = append(r.unsaved, s.Name)
		if r.mayStartEmpty(s.Name, to) {
			r.Overrides.EmptyVolumes = append(r.Overrides.EmptyVolumes, s.Name)
			r.notef("service %s starts without %s, which no backup has", s.Name, strings.Join(places, ", "))
			continue
		}
		lacking = append(lacking, fmt.Sprintf("%s (service %s)", strings.Join(places, ", "), s.Name))
		options = append(options, "--empty-volumes "+r.Name+"/"+s.Name)
	}
	if len(lacking) > 0 {
		r.refusef("no backup has %s; to start without that data, run this command again with %s", strings.Join(lacking, ", "), strings.Join(options, " "))
	}
}

// needsNoBackup is true for a network file system, which has outlasted the node, and for a volume that each container gets anew.
func needsNoBackup(s project.Service, data string) bool {
	only := s
	only.Data = []string{data}
	isBrief := s.Once || s.Start().Tasks().Job != nil
	return s.SharedAcrossGroups(only, false) != "" || isBrief && project.IsAnonymousVolume(data)
}

// ownerOf returns the group that restores a place of a service, or nil. Of several groups that have shared it, the first does.
func (c Recovery) ownerOf(r *GroupRecovery, s project.Service, data string) *GroupRecovery {
	only := s
	only.Data = []string{data}
	for _, other := range c.Groups {
		sharesIt := slices.ContainsFunc(other.services, func(theirs project.Service) bool {
			return overlaps(r.nodes[s.Name], other.nodes[theirs.Name]) && theirs.SharedAcrossGroups(only, true) != ""
		})
		if (other == r || sharesIt) && other.restores(data) {
			return other
		}
	}
	return nil
}

// takeFrom leaves a place to another group, which may have written to it by the time of this group's restore.
func (r *GroupRecovery) takeFrom(owner *GroupRecovery, s project.Service, data string) {
	r.needs = append(r.needs, need{client: s.Name, group: owner.Name, isVital: true})
	if slices.Contains(s.WrittenData(), data) {
		r.Overrides.ShareData = append(r.Overrides.ShareData, without([]string{s.Name}, r.Overrides.ShareData)...)
	}
	for at, from := range r.Sources {
		for _, target := range targetsOf(s, data) {
			if from.Service == s.Name {
				r.Sources[at].Snapshot = r.Sources[at].WithoutTarget(target)
			}
		}
	}
	r.Sources = slices.DeleteFunc(r.Sources, func(from DataSource) bool { return !from.HasDump() && len(from.Targets()) == 0 })
}

// mustMigrate is false if the migrations have run on all data, as far as that is not outdated. Package facts then compares
// them with the migrations that an outdated snapshot has recorded.
func (c Recovery) mustMigrate(r *GroupRecovery) bool {
	isOlder := func(from DataSource) bool { return from.Time.Before(r.Revision.Time) }
	return len(r.unsaved) > 0 || slices.ContainsFunc(r.Awaits, func(name string) bool {
		server := c.Find(name)
		return len(server.unsaved) > 0 || slices.ContainsFunc(server.Sources, isOlder)
	})
}

// Oldest returns the time of the oldest data that a group gets, or the zero value.
func (r *GroupRecovery) Oldest() time.Time {
	if len(r.Sources) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(r.Sources, func(a, b DataSource) int { return a.Time.Compare(b.Time) }).Time
}

// riskOfDump continues the note about later definitions, for an application with a database.
func (r *GroupRecovery) riskOfDump() string {
	if !slices.ContainsFunc(r.Sources, func(from DataSource) bool { return from.HasDump() || len(from.Dumps) > 0 }) {
		return ""
	}
	return "; a database with another image or account may be loaded from its dump, which is older than the files"
}
