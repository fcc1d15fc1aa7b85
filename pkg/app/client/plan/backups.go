package plan

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file decides on the backups before a change. There are two kinds:
//
//   - The declared backups, before a step that cannot be undone. They may stop their services.
//   - The additional backups, before any upgrade, and any other change of what a service with data runs (upgrades.go).
//     They stop no service that the change keeps serving.

// backUpFirst returns the step SaveFirst, which may have no services, and the data that no backup protects then.
func backUpFirst(f Facts, i Intent, risks []Risk) (step Step, unprotected []Risk, refusal error) {
	var irreversible []Service
	for _, r := range risks {
		if s, _ := f.Wanted.Find(r.Service); r.Kind == Irreversible {
			irreversible = append(irreversible, s)
		}
	}
	if len(f.Now.Services) == 0 {
		unprotected, refusal = afterRemoval(f, i, irreversible)
		return step, unprotected, refusal
	}
	if f.IsInTransaction && i.Verb == Rollback { // a backup would wait for the end of what it is to end
		return step, nil, nil
	}
	var candidates, declared []Service
	for _, s := range f.Now.Services {
		backup := s.Tasks().Backup
		if backup == nil || !keepsDataInUse(f, s, i.Overrides.Of(s.Name)) {
			continue
		}
		candidates = append(candidates, s)
		if !backup.IsInherited {
			declared = append(declared, s)
		}
	}
	var required []string
	if slices.ContainsFunc(irreversible, func(s Service) bool { return mayReach(f.Wanted, s, declared) }) {
		required = State{Services: declared}.names()
	}
	isUpgrade := len(irreversible) > 0 || slices.ContainsFunc(f.Wanted.Services, func(s Service) bool { return upgrades(f, i, s) })
	canMigrate := isUpgrade || reconfigures(f) || willCloseForClient(f, i)
	step = Step{Action: SaveFirst, Services: required}
	skip := func(why string) { unprotected = []Risk{{Kind: BackupSkipped, Detail: why}} }
	switch {
	case len(candidates) == 0, !canMigrate && !has(risks, MayMigrate):
	case i.NoBackup:
		step.Services = nil
		skip("of --no-backup")
	case !canMigrate:
		skip("it only goes back to earlier images; " + i.Words.Quote("backup", f.Now.Name) + " takes one")
	default:
		step, unprotected = withAdditional(f, i, candidates, required)
		step.SkipsDumps = !isUpgrade
	}
	if !step.SkipsDumps { // the last backup may have had one
		step.Took = f.timeOfBackups(step.Services)
	}
	// A restore leaves the data without a backup as it is now.
	if len(f.Saves) > 0 || canMigrate || has(risks, MayMigrate, DataReplaced) {
		unprotected = append(unprotected, risksOfUnsaved(f, slices.Concat(step.Services, f.Saves))...)
	}
	return step, unprotected, nil
}

// timeOfBackups returns how long the backups of some services have last taken. One node follows the other.
func (f Facts) timeOfBackups(names []string) (total time.Duration) {
	byNode := map[string]time.Duration{}
	for _, s := range f.Now.Services {
		if slices.Contains(names, s.Name) && len(s.Nodes) > 0 {
			byNode[s.Nodes[0]] = max(byNode[s.Nodes[0]], f.LastBackups[s.Name].Took)
		}
	}
	for _, took := range byNode {
		total += took
	}
	return total
}

// risksOfUnsaved names the data that no backup has, even after some services have been saved.
func risksOfUnsaved(f Facts, saved []string) (all []Risk) {
	for _, s := range f.Now.Services {
		for _, place := range f.Unsaved[s.Name] {
			if !slices.Contains(saved, s.Name) || !slices.Contains(s.SavedData(), place) {
				all = append(all, Risk{Kind: DataUnsaved, Service: s.Name, Object: place, Detail: whyUnsaved(f, s, place)})
			}
		}
	}
	return all
}

func whyUnsaved(f Facts, now Service, place string) string {
	wanted, _ := f.Wanted.Find(now.Name)
	saves := func(s Service) bool { return s.Tasks().Backup != nil && slices.Contains(s.SavedData(), place) }
	if !saves(now) && saves(wanted) {
		return "its backups begin only with this revision"
	}
	return ""
}

// keepsDataInUse reports whether some data that a service has now stays in use, so that a step could change it.
// Giving up one volume says nothing about the others.
func keepsDataInUse(f Facts, now Service, override project.Consent) bool {
	if arrival, arrives := f.arrival(now.Name); arrives {
		return arrival.Node != "" || arrival.IsConverted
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

// mayReach reports whether the project declares a way from a service to the data of some others: to their files, or to their servers.
func mayReach(wanted State, s Service, others []Service) bool {
	sharesData := slices.ContainsFunc(others, func(other Service) bool { return other.Name == s.Name || s.SharedWith(other.Service) != "" })
	hasDependencies := slices.ContainsFunc(wanted.Revision.Services, func(p project.Placement) bool { return p.Name == s.Name && len(p.After) > 0 })
	return len(others) > 0 && (s.Once || sharesData || hasDependencies || len(s.Beside) > 0)
}

// afterRemoval is backUpFirst for an application that was removed. Its data may have stayed, and no backup can run without its services.
func afterRemoval(f Facts, i Intent, irreversible []Service) (unprotected []Risk, refusal error) {
	hadBackups := slices.ContainsFunc(f.Removed.Services, func(s Service) bool {
		backup := s.Tasks().Backup
		isTurnedOff := backup != nil && backup.IsInherited && f.Wanted.declinesBackupFirst()
		return backup != nil && !isTurnedOff && !i.Overrides.Of(s.Name).EmptyVolumes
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
