package plan

import (
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has the risks for data.

// risksOfLeaving finds the data that a service has now, and that nothing would use afterwards.
func risksOfLeaving(f Facts, now Service) (all []Risk) {
	wanted, stays := f.Wanted.Find(now.Name)
	node := strings.Join(now.Nodes, ", ")
	if f.Now.Name == project.ProxyGroup { // which gets its certificates anew
		return nil
	}
	if gone := without(now.Nodes, wanted.Nodes); stays && !f.IsRevision && len(gone) > 0 { // nothing but the loss of a node does that
		node = strings.Join(gone, ", ")
		for _, place := range f.placesOnRemoved(now, len(wanted.Nodes) == 0) {
			savesIt := func(s Service) bool { return s.Tasks().Backup != nil && slices.Contains(s.SavedData(), place) }
			hasBackup := slices.ContainsFunc(f.Now.Services, savesIt)
			all = append(all, Risk{Kind: DataStranded, Service: now.Name, Object: place, Detail: node, HasBackup: hasBackup})
		}
		if slices.Contains(f.SavedFiles, now.Name) {
			all = append(all, Risk{Kind: DataStranded, Service: now.Name, Object: strings.Join(now.WritableFiles(), ", "), Detail: node, HasBackup: true, IsOfAll: true})
		}
		return all
	}
	isRename := f.Now.Name != f.Wanted.Name // which takes the data over, under other names
	if !f.IsRevision || len(f.Wanted.Services) == 0 || isRename {
		return nil
	}
	left := slices.DeleteFunc(now.WrittenData(), func(place string) bool { return f.Wanted.uses(place, now.Nodes) || f.brings(place) })
	for _, step := range f.stepsOf(now.Name) { // a node also knows of written files, and of volumes that only an image declares
		for _, place := range step.Leaves {
			left = append(left, without([]string{place.Name}, left)...)
		}
	}
	if !stays && f.isPlanned(now) { // only its node knows whether a successor takes anonymous volumes over
		left = slices.DeleteFunc(left, func(place string) bool { return project.IsAnonymousVolume(place) && f.hasSuccessorFor(now, place) })
	}
	for _, place := range left {
		all = append(all, Risk{Kind: DataGivenUp, Service: now.Name, Object: place, Detail: node})
	}
	return all
}

// placesOnRemoved names the data that a service has on a node that is removed. The node's record says which of it is only
// owed, and adds the mounts that no definition shows as data. Those matter on the service's last node.
func (f Facts) placesOnRemoved(s Service, isLastNode bool) []string {
	names := s.WrittenData()
	for _, p := range f.Records[s.Name].Places {
		isInBackupOfFiles := slices.Contains(f.SavedFiles, s.Name) // which has a risk of its own
		switch {
		case p.IsOwed():
			names = without(names, []string{p.Name})
		case isLastNode && !isInBackupOfFiles && slices.Contains(s.UndeclaredMounts(), p.Name):
			names = append(names, p.Name)
		}
	}
	return names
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
	if arrival.IsConverted {
		add(DataConverted, "", "")
	}
	if arrives && arrival.Origin != "" && mayHaveData {
		places := strings.Join(replacedPlaces(f, wanted), ", ")
		isLost := existed && len(written) == 0 && len(without(last.Nodes, f.Lost)) == 0
		all = append(all, Risk{Kind: DataReplaced, Service: wanted.Name, Object: places, Detail: arrival.Origin, IsCopy: arrival.CopyOf != "", IsNodeLost: isLost})
	}
	if arrival.CopyOf != "" && f.Wanted.reachesOut() {
		all = append(all, Risk{Kind: DataCopied, Object: arrival.CopyOf})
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
		all = append(all, Risk{Kind: DataMissing, Service: wanted.Name, Detail: snapshot, IsOfAll: len(f.last().Services) == 0})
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
	written = without(written, project.Excluded(f.Wanted.definitions())) // no snapshot has that, so it stays as it is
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
// nothing shows that from outside. Data that a restore brings was written by the image that starts.
func risksOfClient(f Facts, wanted Service) []Risk {
	now, exists := f.last().Find(wanted.Name)
	if arrival, _ := f.arrival(wanted.Name); arrival.IsConverted {
		return nil
	}
	if !exists || !wanted.KeepsRunning() || now.ImageDigest() == wanted.ImageDigest() || isCutOff(f, wanted) {
		return nil
	}
	owners := f.last().NamesWhere(func(s Service) bool {
		arrival, arrives := f.arrival(s.Name)
		return s.Name != wanted.Name && len(s.WrittenData()) > 0 && (!arrives || arrival.Node != "")
	})
	if len(owners) == 0 {
		return nil
	}
	return []Risk{{Kind: MayMigrate, Service: wanted.Name, Object: english.WordSeries(owners, "and")}}
}

// risksOfBackups compares the backups of a service with the backups that its data would have.
func risksOfBackups(f Facts, now Service) (all []Risk) {
	backup := now.Tasks().Backup
	if backup == nil || now.InheritsOnlyUndeclared() { // the node guards a written file against its loss
		return nil
	}
	savesIt := func(s Service) bool {
		isSuccessor := s.Name == now.Name || overlaps(s.SavedData(), now.SavedData())
		losesItsNodes := len(s.Nodes) == 0 && len(now.Nodes) > 0 // a service whose node was removed has none to lose
		return isSuccessor && s.Tasks().Backup != nil && !losesItsNodes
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
	add(BackupsSuspended, successor.IsStopped() && !now.IsStopped() && !next.OutlastsStop)
	keepsEarlier := f.Now.Name != f.Wanted.Name && backup.IsInherited && next.IsInherited // as a renamed application does
	add(BackupsElsewhere, !staysThere && !keepsEarlier)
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
