package plan

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has the additional backups. Many programs migrate their database as they start, and few projects declare that.

// upgrades reports whether a service gets a new image that can reach data.
func upgrades(f Facts, i Intent, wanted Service) bool {
	hadImage := func(now Service) bool {
		_, stays := f.Wanted.Find(now.Name)
		_, existed := f.Now.Find(wanted.Name)
		isRenamed := !stays && !existed
		return (now.Name == wanted.Name || isRenamed) && now.ImageDigest() == wanted.ImageDigest()
	}
	return !slices.ContainsFunc(f.Now.Services, hadImage) && !isCutOff(f, wanted) && !goesBack(f, i, wanted)
}

// ChangedWithData names the wanted services that have data, and that get another image, command, variables or files.
// Each of those changes can migrate the data.
func (f Facts) ChangedWithData() (names []string) {
	for _, wanted := range f.Wanted.Services {
		now, exists := f.predecessorOf(wanted)
		keepsData := len(now.WrittenData()) > 0 || now.Tasks().Backup != nil
		gainsData := slices.ContainsFunc(wanted.WrittenData(), func(place string) bool { return f.Now.uses(place, wanted.Nodes) })
		if exists && (keepsData || gainsData) && !now.RunsLike(wanted.Service) {
			names = append(names, wanted.Name)
		}
	}
	return names
}

// reconfigures reports whether a change can migrate data, even if it brings no new image. A restore keeps what it replaces.
func reconfigures(f Facts) bool {
	restores := slices.ContainsFunc(f.Arrivals, func(a Arrival) bool { return a.Origin != "" })
	return !restores && len(f.ChangedWithData()) > 0
}

// isCutOff reports whether a service has no network, and mounts no data.
func isCutOff(f Facts, wanted Service) bool {
	sharesData := slices.ContainsFunc(f.Wanted.Services, func(other Service) bool { return wanted.SharedWith(other.Service) != "" })
	return wanted.NetworkMode() == "none" && !sharesData && !wanted.BorrowsVolumes()
}

// goesBack reports whether a way back gives a service an earlier image. A rollback can also lead to a later image.
func goesBack(f Facts, i Intent, wanted Service) bool {
	firstUse := func(s Service) int {
		return slices.IndexFunc(f.Earlier, func(then project.Service) bool { return then.Name == s.Name && then.ImageDigest() == s.ImageDigest() })
	}
	now, exists := f.Now.Find(wanted.Name)
	switch {
	case firstUse(wanted) < 0:
		return false
	case i.Verb == Rollback:
		return !exists || firstUse(wanted) < firstUse(now)
	}
	return i.Verb == Restore || i.Verb == Undo
}

// withAdditional returns the step that saves the required services, and all others that it can. The risks name the rest.
func withAdditional(f Facts, i Intent, candidates []Service, required []string) (step Step, skipped []Risk) {
	step = Step{Action: SaveFirst, Spares: keptServing(f, i, required)}
	for _, s := range candidates {
		if slices.Contains(required, s.Name) {
			step.Services = append(step.Services, s.Name)
			continue
		}
		if !hasDataAtStake(f, s) {
			continue
		}
		why, isTried := obstacleToBackup(f, i, s, step.Spares)
		if why != "" {
			skipped = append(skipped, Risk{Kind: BackupSkipped, Service: s.Name, Detail: why})
		}
		if isTried {
			step.Services = append(step.Services, s.Name)
		}
		if isTried && !s.Tasks().Backup.IsInherited {
			step.Optional = append(step.Optional, s.Name)
		}
	}
	return step, skipped
}

// hasDataAtStake leaves out a service that has never written anything, and one that is removed with its data.
func hasDataAtStake(f Facts, now Service) bool {
	if _, stays := f.Wanted.Find(now.Name); stays {
		return slices.Contains(f.Working, now.Name) || !f.StartsEmpty(now.Name) // one that runs may have it all in memory
	}
	return slices.ContainsFunc(now.Data, func(place string) bool { return f.Wanted.uses(place, now.Nodes) || f.hasSuccessorFor(now, place) })
}

// keptServing names the services that somebody can use before, during and after the change, and its required backups.
func keptServing(f Facts, i Intent, required []string) (names []string) {
	isDown := func(s Service) bool { return goesDown(f, s, required) }
	isSiteDown := stopsSite(f, isDown) || willCloseForClient(f, i)
	for _, wanted := range f.Wanted.Services {
		now, _ := f.Now.Find(wanted.Name)
		isUsed := !isSiteDown || len(f.needsFor(now.Name)) > 0 // by visitors, or by other applications
		if now.KeepsRunning() && wanted.KeepsRunning() && !isDown(wanted) && isUsed {
			names = append(names, wanted.Name)
		}
	}
	return names
}

// stopsSite reports whether a change interrupts an application anyway: a service with data goes down, or all that take visitors do.
func stopsSite(f Facts, isDown func(Service) bool) bool {
	var fronts, down int
	for _, s := range f.Wanted.Services {
		if isDown(s) && len(s.WrittenData()) > 0 {
			return true
		}
		if !s.KeepsRunning() || !s.takesVisitors() {
			continue
		}
		fronts++
		if isDown(s) {
			down++
		}
	}
	return fronts > 0 && down == fronts
}

// takesVisitors reports whether the service has a domain or a public port.
func (s Service) takesVisitors() bool { return len(s.Routes) > 0 || len(s.URLs) > 0 }

// obstacleToBackup returns why a service gets no additional backup, or "". If only its last backup suggests that, the node decides.
func obstacleToBackup(f Facts, i Intent, now Service, spared []string) (why string, isTried bool) {
	backup, takeOne := now.Tasks().Backup, i.Words.Quote("backup", f.Now.Name, now.Name)+" takes one"
	stopped := english.WordSeries(slices.DeleteFunc(f.stoppedByBackup(now), func(name string) bool { return !slices.Contains(spared, name) }), "and")
	switch {
	case f.Wanted.declinesBackupFirst():
		return "of x-corebox.backup-before-deploy; " + takeOne, false
	case now.IsStopped() && len(backup.Dump) > 0:
		return "it is stopped, and has to run for its dump", false
	case stopped == "":
		return "", true
	case backup.IsAtRest():
		return fmt.Sprintf("that would stop %s; %s", stopped, takeOne), false
	}
	return fmt.Sprintf("that would stop %s, unless the node finds another way than last time; %s", stopped, takeOne), true
}

// stoppedByBackup names the services that the backup of one is expected to stop.
func (f Facts) stoppedByBackup(saved Service) []string {
	backup := saved.Tasks().Backup
	if isExpected := backup.IsAtRest() || backup.IsInherited && f.LastBackups[saved.Name].HasStopped; !isExpected {
		return nil
	}
	return f.Now.NamesWhere(func(s Service) bool { return s.Name == saved.Name || overlaps(s.WrittenData(), saved.SavedData()) })
}

func (s State) declinesBackupFirst() bool {
	return slices.ContainsFunc(s.Services, func(service Service) bool { return service.Start().Tasks().NoBackupFirst })
}
