package plan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/internal/cluster/advice"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// This file has the risks for data, and decides on the backup before a change.

// risksOfLeaving finds the data that a service has now, and that nothing would use afterwards.
func risksOfLeaving(f Facts, now Service) (all []Risk) {
	wanted, stays := f.Wanted.Find(now.Name)
	node := strings.Join(now.Nodes, ", ")
	if f.Now.Name == project.ProxyGroup { // which gets its certificates anew
		return nil
	}
	if gone := without(now.Nodes, wanted.Nodes); stays && !f.IsRevision && len(gone) > 0 { // nothing but the loss of a node does that
		node = strings.Join(gone, ", ")
		for _, place := range now.WrittenData() {
			savesIt := func(s Service) bool { return s.Tasks().Backup != nil && slices.Contains(s.SavedData(), place) }
			hasBackup := slices.ContainsFunc(f.Now.Services, savesIt)
			all = append(all, Risk{Kind: DataStranded, Service: now.Name, Object: place, Detail: node, HasBackup: hasBackup})
		}
		return all
	}
	if len(f.Wanted.Services) == 0 || f.Now.Name != f.Wanted.Name { // a rename takes the data over, under other names
		return nil
	}
	left := slices.DeleteFunc(now.WrittenData(), func(place string) bool { return f.Wanted.uses(place, now.Nodes) || f.brings(place) })
	for _, step := range f.stepsOf(now.Name) { // a node also knows of written files, and of volumes that only an image declares
		for _, place := range step.Leaves {
			left = append(left, without([]string{place.Name}, left)...)
		}
	}
	if !stays && f.isPlanned(now) { // only its node knows whether a successor takes those over
		left = slices.DeleteFunc(left, func(place string) bool { return project.IsAnonymousVolume(place) && f.hasSuccessorFor(now, place) })
	}
	for _, place := range left {
		all = append(all, Risk{Kind: DataGivenUp, Service: now.Name, Object: place, Detail: node})
	}
	return all
}

// hasSuccessorFor reports whether a node has found an anonymous volume with data at the same target of another service.
func (f Facts) hasSuccessorFor(gone Service, place string) bool {
	return slices.ContainsFunc(f.Wanted.Services, func(s Service) bool {
		written, _ := f.placesOf(s.Name)
		_, existed := f.Now.Find(s.Name)
		return !existed && slices.Contains(written, project.RenameData(place, gone.Name, s.Name))
	})
}

// brings reports whether a place arrives as the data of some service.
func (f Facts) brings(place string) bool {
	return slices.ContainsFunc(f.Arrivals, func(a Arrival) bool {
		s, _ := f.Wanted.Find(a.Service)
		return slices.Contains(s.Data, place)
	})
}

// risksOfData is about the data that a service would start on.
func risksOfData(f Facts, wanted Service, override project.Consent) (all []Risk) {
	add := func(kind Kind, object, detail string) {
		all = append(all, Risk{Kind: kind, Service: wanted.Name, Object: object, Detail: detail})
	}
	arrival, arrives := f.arrival(wanted.Name)
	written, empty := f.placesOf(wanted.Name)
	last, existed := f.last().Find(wanted.Name)
	// After a removal, only the nodes know whether the data is still there.
	staysElsewhere := existed && len(without(last.Nodes, slices.Concat(wanted.Nodes, f.Lost))) > 0
	mayHaveData := len(f.Now.Services) > 0 || len(written) > 0 || staysElsewhere || existed && !f.isPlanned(wanted)
	if arrives && arrival.Origin != "" && mayHaveData {
		add(DataReplaced, strings.Join(replacedPlaces(f, wanted), ", "), arrival.Origin)
	}
	unreachable := without(last.Nodes, without(last.Nodes, f.Lost))
	if arrives && arrival.Origin != "" && !mayHaveData && len(unreachable) > 0 { // it may be newer than the snapshot
		add(DataGivenUp, strings.Join(last.WrittenData(), ", "), strings.Join(unreachable, ", "))
	}
	for _, place := range written {
		wasUsed := slices.ContainsFunc(f.Earlier, func(s project.Service) bool { return slices.Contains(s.Data, place) })
		isKnown := wasUsed || slices.Contains(last.Data, place)
		if existed && isKnown && !arrives && !f.last().uses(place, wanted.Nodes) && !f.brings(place) {
			add(DataOlder, place, strings.Join(wanted.Nodes, ", "))
		}
	}
	for _, place := range empty {
		hadIt := slices.Contains(last.Data, place) && !wanted.Once && !wanted.ShipsInto(place) && !f.brings(place)
		mayHaveLostIt := len(f.Now.Services) == 0 || override.EmptyVolumes
		if hadIt && mayHaveLostIt {
			add(DataMissing, place, "")
		}
	}
	if snapshot := f.Unrestored[wanted.Name]; snapshot != "" && !override.EmptyVolumes {
		add(DataMissing, "", snapshot)
	}
	for kind, isGiven := range map[Kind]bool{
		DataSplit: override.SplitData, DataShared: override.ShareData, DataDowngrade: override.Downgrade, FilesReplaced: override.ReplaceFiles,
	} {
		if isGiven {
			add(kind, "", "")
		}
	}
	return all
}

// replacedPlaces names what a restore replaces. Only the node knows that a directory below /etc is data, and a dump leaves that as it is.
func replacedPlaces(f Facts, wanted Service) (names []string) {
	written, _ := f.placesOf(wanted.Name)
	if backup := wanted.Tasks().Backup; backup != nil && len(backup.Dump) > 0 {
		written = slices.DeleteFunc(written, project.IsSystemPath)
	}
	for _, place := range slices.Concat(wanted.SavedData(), written) {
		names = append(names, without([]string{f.realName(place)}, names)...)
	}
	return names
}

// realName returns what the nodes call a place of data. A renamed application has the volumes of its former name.
func (f Facts) realName(place string) string {
	for _, line := range f.Lines {
		if line.Step == nil {
			continue
		}
		for _, d := range slices.Concat(line.Step.Data, line.Step.Leaves) {
			if d.Name == place && d.RealName != "" {
				return d.RealName
			}
		}
	}
	return place
}

// risksOfClient is for a service that gets another image, newer or older. Many migrate their database as they start, and
// nothing shows that from outside. Data that a restore brings is that of the image that starts.
func risksOfClient(f Facts, wanted Service) []Risk {
	now, exists := f.last().Find(wanted.Name)
	if !exists || !wanted.KeepsRunning() || now.ImageDigest() == wanted.ImageDigest() {
		return nil
	}
	var owners []string
	for _, s := range f.last().Services {
		arrival, arrives := f.arrival(s.Name)
		if s.Name != wanted.Name && len(s.WrittenData()) > 0 && (!arrives || arrival.Node != "") {
			owners = append(owners, s.Name)
		}
	}
	if len(owners) == 0 {
		return nil
	}
	return []Risk{{Kind: MayMigrate, Service: wanted.Name, Object: strings.Join(owners, " and ")}}
}

// risksOfBackups compares the backups of a service with those that its data would have.
func risksOfBackups(f Facts, now Service) (all []Risk) {
	backup := now.Tasks().Backup
	if backup == nil {
		return nil
	}
	savesIt := func(s Service) bool {
		isSuccessor := s.Name == now.Name || overlaps(s.SavedData(), now.SavedData())
		return isSuccessor && s.Tasks().Backup != nil && len(s.Nodes) > 0
	}
	at := slices.IndexFunc(f.Wanted.Services, savesIt)
	if at < 0 {
		return []Risk{{Kind: BackupsEnd, Service: now.Name}}
	}
	add := func(kind Kind, applies bool) {
		if applies {
			all = append(all, Risk{Kind: kind, Service: now.Name})
		}
	}
	successor := f.Wanted.Services[at]
	next := successor.Tasks().Backup
	staysThere := next.Repository == backup.Repository
	add(BackupsSuspended, successor.IsStopped() && !now.IsStopped())
	add(BackupsElsewhere, !staysThere)
	add(BackupsRekeyed, staysThere && next.Environment[project.PasswordVariable] != backup.Environment[project.PasswordVariable])
	add(BackupsExpire, staysThere && keepsFewer(backup.Keep, next.Keep))
	return all
}

// keepsFewer compares two policies. An empty one keeps every snapshot.
func keepsFewer(now, wanted map[string]int) bool {
	isShorter := len(now) == 0
	for period, count := range now {
		isShorter = isShorter || wanted[period] < count
	}
	return isShorter && len(wanted) > 0
}

// backUpFirst returns the services to back up before the risks that cannot be undone, and the data that no backup protects then.
func backUpFirst(f Facts, i Intent, risks []Risk) (saved []string, unprotected []Risk, refusal error) {
	var irreversible []Service
	for _, r := range risks {
		if s, _ := f.Wanted.Find(r.Service); r.Kind == Irreversible {
			irreversible = append(irreversible, s)
		}
	}
	if len(f.Now.Services) == 0 {
		unprotected, refusal = afterRemoval(f, i, irreversible)
		return nil, unprotected, refusal
	}
	var candidates []Service
	for _, s := range f.Now.Services {
		if s.Tasks().Backup != nil && keepsDataInUse(f, s, i.Overrides.Of(s.Name)) {
			candidates = append(candidates, s)
		}
	}
	mayChangeThem := slices.ContainsFunc(irreversible, func(s Service) bool { return mayReach(f.Wanted, s, candidates) })
	switch {
	case mayChangeThem && i.NoBackup:
		unprotected = append(unprotected, Risk{Kind: BackupSkipped, Detail: "of --no-backup"})
	case !mayChangeThem && len(candidates) > 0 && has(risks, MayMigrate):
		detail := "it declares no migration; " + i.Words.Quote("backup", f.Now.Name) + " takes one"
		unprotected = append(unprotected, Risk{Kind: BackupSkipped, Detail: detail})
	case mayChangeThem:
		for _, s := range candidates {
			saved = append(saved, s.Name)
		}
	}
	// A restore leaves the data without a backup as it is now.
	if len(f.Saves) == 0 && !has(risks, Irreversible, MayMigrate, DataReplaced) {
		return saved, nil, nil
	}
	for _, s := range f.Now.Services {
		for _, place := range f.Unsaved[s.Name] {
			isSavedNow := slices.Contains(saved, s.Name) || slices.Contains(f.Saves, s.Name)
			if !isSavedNow || !slices.Contains(s.SavedData(), place) {
				unprotected = append(unprotected, Risk{Kind: DataUnsaved, Service: s.Name, Object: place, Detail: whyUnsaved(f, s)})
			}
		}
	}
	return saved, unprotected, nil
}

func whyUnsaved(f Facts, now Service) string {
	wanted, _ := f.Wanted.Find(now.Name)
	if now.Tasks().Backup == nil && wanted.Tasks().Backup != nil {
		return "its backups begin only with this revision"
	}
	return ""
}

// keepsDataInUse reports whether some data that a service has now stays in use, so that a step could change it.
// Giving up one volume says nothing about the others.
func keepsDataInUse(f Facts, now Service, override project.Consent) bool {
	if arrival, arrives := f.arrival(now.Name); arrives {
		return arrival.Node != ""
	}
	if !override.EmptyVolumes {
		return true
	}
	wanted, _ := f.Wanted.Find(now.Name)
	written, _ := f.placesOf(now.Name)
	return slices.ContainsFunc(now.Data, func(place string) bool {
		isThere := slices.Contains(written, place) || !f.isPlanned(wanted)
		return isThere && f.Wanted.uses(place, without(now.Nodes, f.Lost))
	})
}

// mayReach reports whether a service can change the data of some others: in their files, or as a client of their servers.
func mayReach(wanted State, s Service, others []Service) bool {
	sharesData := slices.ContainsFunc(others, func(other Service) bool { return other.Name == s.Name || s.SharedWith(other.Service) != "" })
	hasDependencies := slices.ContainsFunc(wanted.Revision.Services, func(p project.Placement) bool { return p.Name == s.Name && len(p.After) > 0 })
	return len(others) > 0 && (s.Once || sharesData || hasDependencies || len(s.Beside) > 0)
}

// afterRemoval is backUpFirst for an application that was removed. Its data may have stayed, and no backup can run without its services.
func afterRemoval(f Facts, i Intent, irreversible []Service) (unprotected []Risk, refusal error) {
	hadBackups := slices.ContainsFunc(f.Removed.Services, func(s Service) bool {
		return s.Tasks().Backup != nil && !i.Overrides.Of(s.Name).EmptyVolumes
	})
	if !hadBackups || len(f.Wanted.Services) == 0 || len(f.Arrivals) > 0 {
		return nil, nil
	}
	name := f.Wanted.Name
	for _, s := range irreversible {
		if last, existed := f.Removed.Find(s.Name); i.NoBackup || existed && last.HasSameCode(s.Service) {
			continue
		}
		const format = "%s was removed, so no backup can be taken before service %s changes the data that it has left; " +
			"first start it as it was with %s; if its data is gone, bring it back with %s; --no-backup goes on without one"
		rollback := i.Words.Quote("rollback", name, "--to", strconv.Itoa(f.Removed.Revision.Number))
		return nil, fmt.Errorf(format, i.Words.Subject(name), s.Name, rollback, restoreFromFile(i.Words, name))
	}
	return []Risk{{Kind: BackupSkipped, Detail: "it was removed; if its data is gone, bring it back with " + restoreFromFile(i.Words, name)}}, nil
}

// restoreFromFile advises the restore of an application that the cluster does not have. appctl finds the file by itself.
func restoreFromFile(words advice.Words, name string) string {
	if words.OfNodectl {
		return words.Quote("restore", name, "-f", "FILE")
	}
	return words.Quote("restore", name)
}
