package plan

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/backupset"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds the repository and the names of each service's backups in a Recovery, and has package backupset choose.

// unchosen stands in the table for the data of an application whose backup is in doubt.
const unchosen = "you have to choose a backup"

// listingsOf returns the keys of the repositories that may have a service's snapshots, the preferred one first.
func (r *GroupRecovery) listingsOf(s project.Service) []string {
	if s.DeclaredTasks.Backup != nil {
		return []string{r.Name + "/" + s.Name}
	}
	return append([]string{r.Name}, r.Former...)
}

// sourcesOf returns a source for each name of the application under which a service has complete snapshots, the present one first.
func (r *GroupRecovery) sourcesOf(lost LostCluster, s project.Service) (found []backupset.Source) {
	for _, name := range append([]string{r.Name}, r.Former...) {
		isTakenAgain := slices.ContainsFunc(lost.Groups, func(g SavedGroup) bool { return g.Name == name })
		if name != r.Name && isTakenAgain { // so its snapshots may be another application's
			continue
		}
		for _, key := range r.listingsOf(s) {
			if from := lost.source(key, name, s.Name); len(from.Owner.Complete(from.Listing)) > 0 {
				found = append(found, from)
			}
		}
	}
	return found
}

func (l LostCluster) source(key, group, service string) backupset.Source {
	owner := transfer.Owner{Cluster: l.ID, Group: group, Service: service}
	return backupset.Source{Owner: owner, Listing: l.Listings[key].Snapshots, Past: backupset.Past{Line: append(slices.Clone(l.Ancestors), l.ID), Replaced: l.Replaced}}
}

// sourceOf chooses among the application's names. Their repositories share no counter, and the present name may have older
// backups than a former one: of this application before it was renamed twice, or of a removed one.
func (r *GroupRecovery) sourceOf(lost LostCluster, s project.Service) (from backupset.Source, exists bool) {
	all := r.sourcesOf(lost, s)
	if len(all) == 0 {
		return from, false
	}
	if at := slices.IndexFunc(all, r.isNamedIn); at >= 0 {
		return all[at], true
	}
	from = all[0]
	if isSavedSince := from.Owner.Group == r.Name && from.Latest().Time.After(r.Revision.Time); !isSavedSince {
		from = slices.MaxFunc(all, func(a, b backupset.Source) int { return a.Latest().Time.Compare(b.Latest().Time) })
	}
	if from.Owner.Group != r.Name {
		r.checkFormer(lost, from.Latest(), all[0].Latest())
		return from, true
	}
	from.Past.LastRevision = r.Revision.Number
	if latest := from.Latest(); latest.Revision() < r.Revision.Number || latest.Tag(transfer.ClusterTag) != lost.ID {
		from.Past.Restored = r.Restored[s.Name]
	}
	return from, true
}

// checkFormer makes the owner choose if only a clock says that a former name has the later snapshot. A rename comes before
// the saved revision, and no snapshot of that revision comes before it.
func (r *GroupRecovery) checkFormer(lost LostCluster, former, present transfer.Snapshot) {
	isOfThisCluster := present.Group == r.Name && present.Tag(transfer.ClusterTag) == lost.ID
	hasWrongClock := former.Time.After(r.Revision.Time) || present.Revision() == r.Revision.Number
	if !isOfThisCluster || !hasWrongClock || len(r.named) > 0 {
		return
	}
	doubt := backupset.Doubt{Service: former.Service(), Candidates: []backupset.Candidate{
		{Snapshot: present, Reasons: []string{"the latest under the present name"}},
		{Snapshot: former, Reasons: []string{"the latest under the former name " + former.Group + ", which is dated later"}},
	}}
	r.refuseInDoubt(&doubt)
}

func (r *GroupRecovery) refuseInDoubt(doubt *backupset.Doubt) {
	r.unknown = unchosen
	r.refusef("%v; run this command again with your choice: %s", doubt, doubt.Advice("--data-from"))
}

// isNamedIn reports whether one of the operator's choices is in the repository of a source, and under its application's name.
func (r *GroupRecovery) isNamedIn(from backupset.Source) bool {
	return slices.ContainsFunc(r.named, func(name string) bool { return backupset.Has(from.Listing, from.Owner.Group, name) })
}

// assignChoice gives a value of --data-from to the one application that has such a backup.
func (c Recovery) assignChoice(lost LostCluster, choice string) error {
	application, name, hasApplication := strings.Cut(choice, "/")
	if !hasApplication {
		name = choice
	}
	var found []*GroupRecovery
	for _, r := range c.Groups {
		hasIt := func(s project.Service) bool {
			all := append(r.sourcesOf(lost, s), lost.source(r.listingsOf(s)[0], r.Name, s.Name))
			return slices.ContainsFunc(all, func(from backupset.Source) bool { return backupset.Has(from.Listing, from.Owner.Group, name) })
		}
		if (!hasApplication || application == r.Name) && slices.ContainsFunc(r.services, hasIt) {
			found = append(found, r)
		}
	}
	if len(found) != 1 {
		const format = "--data-from takes the ID of one complete snapshot of a service, or APPLICATION/NUMBER for a backup, and %q is that in %d of the saved applications"
		return fmt.Errorf(format, choice, len(found))
	}
	found[0].named = append(found[0].named, name)
	return nil
}

// chooseBackup takes one backup for all services. If the owner has to choose it, only this application waits.
func (r *GroupRecovery) chooseBackup(lost LostCluster, to Successor) {
	q := backupset.Query{Named: r.named}
	var services []project.Service
	for _, s := range r.services {
		if s.Tasks().Backup == nil {
			continue
		}
		from, exists := r.sourceOf(lost, s)
		r.checkListings(lost, s, exists, to)
		if !exists {
			from, exists = r.inheritSnapshots(lost, s, to)
		}
		isGivenUp := r.mayStartEmpty(s.Name, to) && len(r.named) == 0 && !slices.Contains(from.Past.Line, from.Latest().Tag(transfer.ClusterTag))
		if exists && !isGivenUp {
			q.Sources, services = append(q.Sources, from), append(services, s)
		}
	}
	choice, err := backupset.Choose(q)
	if doubt, isInDoubt := errors.AsType[*backupset.Doubt](err); isInDoubt {
		r.refuseInDoubt(doubt)
		return
	}
	if err != nil {
		r.unknown = unchosen
		r.refusef("%v", err)
		return
	}
	r.Notes = append(r.Notes, choice.Notes...)
	for i, s := range services {
		if choice.Picks[i].ID != "" {
			r.takeSnapshot(lost, s, choice.Picks[i])
		}
	}
}

// checkListings refuses to do without a repository that could not be read. A former name's matters only if there are no snapshots.
func (r *GroupRecovery) checkListings(lost LostCluster, s project.Service, hasSnapshots bool, to Successor) {
	failure := lost.Listings[r.listingsOf(s)[0]].Err
	for _, key := range r.listingsOf(s) {
		if !hasSnapshots {
			failure = cmp.Or(failure, lost.Listings[key].Err)
		}
	}
	// The application's name gives up only what no backup has, and a repository may be unreadable for a moment.
	if failure != nil && !slices.Contains(to.EmptyVolumes, r.Name+"/"+s.Name) {
		const format = "cannot read the backups of service %s: %v; run this command again when they can be read, or start without them with --empty-volumes %s/%[1]s"
		r.unknown = "its backups cannot be read"
		r.refusef(format, s.Name, failure, r.Name)
	}
}

func (r *GroupRecovery) orphansFor(lost LostCluster, s project.Service) []transfer.Snapshot {
	return Definitions{Application: r.Name, Services: r.services}.Orphans(s, lost.Listings[r.listingsOf(s)[0]].Snapshots)
}

// Orphans returns the snapshots of the application's former services that a service may continue under a new name.
func (d Definitions) Orphans(s project.Service, all []transfer.Snapshot) []transfer.Snapshot {
	return slices.DeleteFunc(slices.Clone(all), func(old transfer.Snapshot) bool {
		isOfService := old.Tag(transfer.DumpOfTag) == "" && old.Group == d.Application && !old.IsIncomplete()
		fits := overlaps(old.Targets(), s.WritableTargets()) || old.HasDump() && len(old.Targets()) == 0
		return !isOfService || !fits || slices.Contains(project.NamesOf(d.Services), old.Service())
	})
}

// inheritSnapshots is for a service without any. Only the operator knows whether it is a former service with a new name.
func (r *GroupRecovery) inheritSnapshots(lost LostCluster, s project.Service, to Successor) (from backupset.Source, exists bool) {
	orphans, key := r.orphansFor(lost, s), r.listingsOf(s)[0]
	for _, id := range r.named {
		if named, err := backupset.Find(orphans, id); err == nil && backupset.NumberIn(orphans, id) == 0 {
			r.notef("service %s gets the data of the former service %s", s.Name, named.Service())
			return lost.source(key, r.Name, named.Service()), true
		}
	}
	if len(orphans) > 0 && !r.mayStartEmpty(s.Name, to) {
		last := orphans[len(orphans)-1]
		const format = "service %s has no snapshot; if it was named %s before, run this command again with --data-from %.8s, and otherwise with --empty-volumes %s/%[1]s"
		r.refusef(format, s.Name, last.Service(), last.ID, r.Name)
	}
	return from, false
}
