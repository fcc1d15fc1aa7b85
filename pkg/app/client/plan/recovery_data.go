package plan

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file chooses the snapshots of a Recovery, and finds the data that none has.

// A DataSource is the snapshot that a service gets. Its Paths lack the mounts that the service does not take from it.
type DataSource struct {
	transfer.Snapshot
	Service string
	// From is the former name of the application if the snapshot is in the repository of that name, and otherwise empty.
	From string
	// IsOutdated says that another revision than the saved one has written the data.
	IsOutdated bool
	IsNamed    bool // by the operator
	// Dumps are the other snapshots that a restore of this one may need or advise.
	Dumps []transfer.Snapshot

	has []string // the places of data
}

// listingsOf returns the keys of the repositories that may have a service's snapshots, the preferred one first.
func (r *GroupRecovery) listingsOf(s project.Service) []string {
	if s.DeclaredTasks().Backup != nil {
		return []string{r.Name + "/" + s.Name}
	}
	return append([]string{r.Name}, r.Former...)
}

// snapshotsOf returns a service's complete snapshots under all its names, oldest first. The present name may have older ones
// than a former name: of this application before it was renamed twice, or of a removed one.
func (r *GroupRecovery) snapshotsOf(lost LostCluster, s project.Service) (found []transfer.Snapshot) {
	for _, name := range append([]string{r.Name}, r.Former...) {
		isTakenAgain := slices.ContainsFunc(lost.Groups, func(g SavedGroup) bool { return g.Name == name })
		if name != r.Name && isTakenAgain { // so its snapshots may be another application's
			continue
		}
		var more []transfer.Snapshot
		for _, key := range r.listingsOf(s) {
			more = append(more, transfer.Owner{Group: name, Service: s.Name}.Complete(lost.Listings[key].Snapshots)...)
		}
		if name != r.Name && len(found) > 0 && found[len(found)-1].Time.After(r.Revision.Time) { // it has been saved since the rename
			more = slices.DeleteFunc(more, func(old transfer.Snapshot) bool { return old.Time.After(r.Revision.Time) })
		}
		found = append(more, found...)
		slices.SortStableFunc(found, func(a, b transfer.Snapshot) int { return a.Time.Compare(b.Time) })
	}
	return found
}

func (r *GroupRecovery) chooseData(lost LostCluster, to Successor) {
	if r.Name == project.ProxyGroup { // which gets its certificates anew
		return
	}
	for _, s := range r.services {
		if len(s.UndeclaredMounts()) > 0 && s.DeclaredTasks().Backup == nil && len(r.snapshotsOf(lost, s)) > 0 {
			r.Writers = append(r.Writers, s.Name)
		}
	}
	r.services = project.Inherit(r.Name, r.services, &lost.Backups, r.Writers...)
	var named transfer.Snapshot
	for _, s := range r.services {
		named = firstSnapshot(named, namedAmong(r.snapshotsOf(lost, s), to))
	}
	for _, s := range r.services {
		if s.Tasks().Backup == nil {
			continue
		}
		all := r.snapshotsOf(lost, s)
		failure := lost.Listings[r.listingsOf(s)[0]].Err
		for _, key := range r.listingsOf(s) {
			if len(all) == 0 {
				failure = cmp.Or(failure, lost.Listings[key].Err)
			}
		}
		// The application's name gives up only what no backup has, and a repository may be unreadable for a moment.
		if failure != nil && !slices.Contains(to.EmptyVolumes, r.Name+"/"+s.Name) {
			const format = "cannot read the backups of service %s: %v; run this command again when they can be read, or start without them with --empty-volumes %s/%[1]s"
			r.refusef(format, s.Name, failure, r.Name)
		}
		if len(all) == 0 {
			all = r.inheritSnapshots(lost, s, to)
		}
		if len(all) > 0 {
			r.takeSnapshot(lost, s, all, firstSnapshot(namedAmong(all, to), named))
		}
	}
	if slices.ContainsFunc(r.Sources, func(from DataSource) bool { return from.Time.Before(r.Revision.Time) && from.IsOutdated }) {
		const format = "its data is older than its definitions of %s, which start on that data as they did then: the migrations that have changed run, " +
			"and a database with another image or account may be loaded from its dump, which is older than the files"
		r.notef(format, r.Revision.Time.UTC().Format(time.RFC3339))
	}
}

// orphansFor returns the snapshots of the application's former services that a service may continue under a new name.
func (r *GroupRecovery) orphansFor(lost LostCluster, s project.Service) []transfer.Snapshot {
	all := lost.Listings[r.listingsOf(s)[0]].Snapshots
	return slices.DeleteFunc(slices.Clone(all), func(old transfer.Snapshot) bool {
		owner := transfer.Owner{Group: r.Name, Service: cmp.Or(old.Tags...)}
		isOfService := old.Tag(transfer.DumpOfTag) == "" && len(owner.Complete([]transfer.Snapshot{old})) > 0
		fits := overlaps(old.Targets(), s.WritableTargets()) || old.HasDump() && len(old.Targets()) == 0
		return !isOfService || !fits || slices.Contains(project.NamesOf(r.services), owner.Service)
	})
}

// inheritSnapshots is for a service without any. Only the operator knows whether it is a former service with a new name.
func (r *GroupRecovery) inheritSnapshots(lost LostCluster, s project.Service, to Successor) []transfer.Snapshot {
	orphans := r.orphansFor(lost, s)
	if named := namedAmong(orphans, to); named.ID != "" {
		r.notef("service %s gets the data of the former service %s", s.Name, named.Tags[0])
		return []transfer.Snapshot{named}
	}
	if len(orphans) > 0 && !r.mayStartEmpty(s.Name, to) {
		last := orphans[len(orphans)-1]
		const format = "service %s has no snapshot; if it was named %s before, run this command again with --data-from %.8s, and otherwise with --empty-volumes %s/%[1]s"
		r.refusef(format, s.Name, cmp.Or(last.Tags...), last.ID, r.Name)
	}
	return nil
}

// firstSnapshot returns the first of two snapshots that is not the zero value.
func firstSnapshot(a, b transfer.Snapshot) transfer.Snapshot {
	if a.ID != "" {
		return a
	}
	return b
}

// namedAmong returns the snapshot that the operator has named, or the zero value.
func namedAmong(all []transfer.Snapshot, to Successor) transfer.Snapshot {
	for _, s := range all {
		if slices.ContainsFunc(to.DataFrom, s.HasID) {
			return s
		}
	}
	return transfer.Snapshot{}
}

// takeSnapshot takes the latest, unless the operator has named a snapshot of this service or of another one of the application.
func (r *GroupRecovery) takeSnapshot(lost LostCluster, s project.Service, all []transfer.Snapshot, named transfer.Snapshot) {
	from := DataSource{Snapshot: all[len(all)-1], Service: s.Name}
	from.IsNamed = slices.ContainsFunc(all, func(own transfer.Snapshot) bool { return own.ID == named.ID })
	if from.IsNamed {
		from.Snapshot = named
	} else if companion, err := (transfer.Owner{Service: s.Name}).Companion(all, named); err == nil { // which fails if none is named
		from.Snapshot = companion
	}
	if from.Group != r.Name && s.Tasks().Backup.IsInherited {
		from.From = from.Group
		r.notef("service %s gets the data that it had under the former name %s", s.Name, from.From)
	}
	revisionOf := func(s transfer.Snapshot) int {
		number, _ := strconv.Atoi(s.Tag(transfer.RevisionTag)) // release 0.5.0 has recorded none
		return number
	}
	isLater := func(s transfer.Snapshot) bool {
		return s.Tag(transfer.ClusterTag) == lost.ID && s.Time.After(r.Revision.Time) && revisionOf(s) > r.Revision.Number
	}
	from.IsOutdated = from.Time.Before(r.Revision.Time) || revisionOf(from.Snapshot) != r.Revision.Number
	if named.ID == "" && isLater(from.Snapshot) {
		const format = "a later revision than the saved one has written the latest snapshot of service %s, and may have migrated the data; --data-from %.8s takes it all the same%s"
		r.refusef(format, s.Name, from.ID, offerLast(slices.DeleteFunc(slices.Clone(all), isLater), "the last one before that revision"))
	}
	if doubt := doubtAbout(from.Snapshot); named.ID == "" && doubt != "" {
		sound := slices.DeleteFunc(slices.Clone(all), func(s transfer.Snapshot) bool { return doubtAbout(s) != "" })
		r.notef("the latest snapshot of service %s %s%s", s.Name, doubt, offerLast(sound, "the last one without that doubt"))
	}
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

// offerLast continues a sentence with the option for the last of some snapshots, if there is any.
func offerLast(some []transfer.Snapshot, what string) string {
	if len(some) == 0 {
		return ""
	}
	last := some[len(some)-1]
	return fmt.Sprintf("; --data-from %.8s takes %s, of %s", last.ID, what, last.Time.UTC().Format(time.RFC3339))
}

// doubtAbout completes the sentence "the snapshot ...", or returns "".
func doubtAbout(s transfer.Snapshot) string {
	switch {
	case s.Trial() == transfer.Failed:
		return "has failed its trial"
	case s.Trial() == transfer.Empty:
		return "looks empty"
	case slices.Contains(s.Tags, transfer.StateTag+transfer.Shrunk):
		return "is of data that had suddenly shrunk"
	case slices.Contains(s.Tags, transfer.StateTag+transfer.Partial):
		return "lacks a volume or a directory"
	}
	return ""
}

// dropFormerMounts leaves in the snapshot what the service has stopped mounting since. A node would refuse that.
func (r *GroupRecovery) dropFormerMounts(s project.Service, from *DataSource) {
	var mounted []string
	for _, m := range s.VolumeEntries() {
		mounted = append(mounted, path.Clean(m.Target))
	}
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
	if b := s.Tasks().Backup; b != nil && slices.Contains(b.Reads, data) {
		return s.TargetsOf(data)
	}
	return slices.DeleteFunc(s.WritableTargets(), func(target string) bool { return s.DataAt(target) != data })
}

// hasPlace takes data that the service's backups are meant to have. It may have been added after the snapshot.
func hasPlace(snapshot transfer.Snapshot, s project.Service, data string) bool {
	targets := targetsOf(s, data)
	isOnlyDump := slices.Contains(snapshot.Paths, transfer.DumpPath) || snapshot.HasDump() && len(s.SavedData()) == 1
	return isOnlyDump || len(targets) == 0 || overlaps(targets, snapshot.Targets())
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

// oldest returns the time of the oldest data that a group gets, or the zero value.
func (r *GroupRecovery) oldest() time.Time {
	if len(r.Sources) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(r.Sources, func(a, b DataSource) int { return a.Time.Compare(b.Time) }).Time
}
