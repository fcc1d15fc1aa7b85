package succession

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/cron"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file says what has become of each group of a recovery, and which steps that leaves.

// A Report has the results in the order of the plan.
type Report []*Result

// A Result is for one application, or for one config for nodes.
type Result struct {
	Name string
	// IsBack says that it has its definitions and its data. It may have a Failure all the same, if a service does not work.
	IsBack bool
	// LostNodes names the nodes that have the group or a part of it, and are still to be replaced.
	LostNodes []string
	// WasStored says that the cluster has had a revision of it, even if that has failed.
	WasStored     bool
	Failure       error // names a way on
	BackupFailure error
	DueJobs       []DueJob
}

// Await takes the LostNodes. Their services cannot work yet, so it is enough if the restored ones do.
func (r *Result) Await(nodes []string) {
	r.LostNodes = nodes
	if len(nodes) > 0 && errors.Is(r.Failure, plan.ErrRestored) {
		r.Failure = nil
	}
}

// A DueJob has been due between a backup and its recovery. It may have run, and the restored data does not say so.
type DueJob struct {
	Service string
	First   time.Time
}

// DueJobs returns the jobs among some services that have fallen due after one time, and up to another.
func DueJobs(services []project.Service, after, until time.Time) (all []DueJob) {
	for _, s := range services {
		if s.Tasks().Job == nil { // a stopped job has none
			continue
		}
		schedule, err := cron.Parse(s.Tasks().When())
		if err != nil { // it has no timer either
			continue
		}
		if due := schedule.Next(after); !due.After(until) {
			all = append(all, DueJob{Service: s.Name, First: due})
		}
	}
	return all
}

// ToBackUp returns the services that the backup after a recovery names, or none for all. A stopped service has not changed.
func ToBackUp(services []project.Service) (names []string, isNeeded bool) {
	isWhole := true
	for _, s := range services {
		switch {
		case s.Tasks().Backup == nil:
		case s.IsStopped():
			isWhole = false
		default:
			names = append(names, s.Name)
		}
	}
	if isWhole {
		return nil, len(names) > 0
	}
	return names, len(names) > 0
}

// Find returns nil for a group that has not had its turn.
func (r Report) Find(name string) *Result {
	return lists.First(r, func(g *Result) bool { return g.Name == name })
}

// Awaited returns a group that a step needs and that has failed to come back, or "".
func (r Report) Awaited(s Step) string {
	for _, name := range s.Needs {
		if server := r.Find(name); server != nil && !server.IsBack {
			return name
		}
	}
	proxy := r.Find(project.ProxyGroup)
	if s.NeedsProxy && proxy != nil && !proxy.IsBack && !proxy.WasStored {
		return proxy.Name
	}
	return ""
}

// Obstacle says why the group of a step must stay away.
func (r Report) Obstacle(s Step) error {
	if s.Obstacle != "" {
		return errors.New(s.Obstacle)
	}
	if server := r.Awaited(s); server != "" {
		return errors.New(plan.WaitsFor(server))
	}
	return nil
}

// Skips reports whether earlier failures leave a step nothing to do. An application that does not work gets no backup,
// because the next restore would prefer that to the data which has worked.
func (r Report) Skips(s Step) bool {
	g := r.Find(s.Group)
	switch s.Action {
	case StartHeld, FindDueJobs:
		return !g.IsBack
	case CheckSites:
		proxy := r.Find(project.ProxyGroup)
		return len(g.LostNodes) > 0 || proxy != nil && len(proxy.LostNodes) > 0
	case BackUp:
		return !g.IsBack || g.Failure != nil || len(g.LostNodes) > 0
	}
	return false
}

// Lines returns what has worked, and then what the owner has to see to.
func (r Report) Lines(words advice.Words) []string {
	var good, jobs, bad []string
	for _, g := range r {
		for _, job := range g.DueJobs {
			const format = "%s: the job %s was due at %s, after the backup, and may have run on the lost server; if it should run now, use %s"
			jobs = append(jobs, fmt.Sprintf(format, g.Name, job.Service, job.First.UTC().Format("2006-01-02 15:04 UTC"), words.Quote("run-job", g.Name, job.Service)))
		}
		switch {
		case !g.IsBack:
			bad = append(bad, fmt.Sprintf("%s is not back: %v", g.Name, g.Failure))
		case g.Failure != nil:
			bad = append(bad, fmt.Sprintf("%s is back, but does not work: %v", g.Name, g.Failure))
		case g.BackupFailure != nil:
			bad = append(bad, fmt.Sprintf("%s is back, but has no new backup: %v; try again with %s", g.Name, g.BackupFailure, words.Quote("backup", g.Name)))
		case len(g.LostNodes) > 0:
			good = append(good, g.Name+" waits for "+rollout.Some(g.LostNodes))
		default:
			good = append(good, g.Name+" is back")
		}
	}
	lines := slices.Concat(good, jobs)
	for _, failure := range bad { // which may have a table of backups, and commands to copy
		lines = append(lines, strings.Split(strings.ReplaceAll(failure, "\n", "\n  "), "\n")...)
	}
	return lines
}

// ErrIncomplete says that a recovery has taken all its steps, and that its Report has failures.
var ErrIncomplete = errors.New("the recovery is incomplete")

// Err is nil if all groups are back, work, and have a backup.
func (r Report) Err() error {
	var away, broken, unsaved, phrases []string
	for _, g := range r {
		switch {
		case !g.IsBack:
			away = append(away, g.Name)
		case g.Failure != nil:
			broken = append(broken, g.Name)
		case g.BackupFailure != nil:
			unsaved = append(unsaved, g.Name)
		}
	}
	if len(unsaved) > 0 {
		phrases = append(phrases, "back, but without a new backup: "+strings.Join(unsaved, ", "))
	}
	if len(broken) > 0 {
		phrases = append(phrases, "back, but not working: "+strings.Join(broken, ", "))
	}
	if len(away) > 0 {
		phrases = append(phrases, "not back: "+strings.Join(away, ", ")+"; the same command brings back what is left")
	}
	if len(phrases) == 0 {
		return nil
	}
	return fmt.Errorf("%w; %s", ErrIncomplete, strings.Join(phrases, "; "))
}
