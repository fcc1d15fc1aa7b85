package catalog

import (
	"context"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A ServiceReport says whether a service's data has backups, or how its job has last run.
type ServiceReport struct {
	Service   string    `json:"service"`
	Kind      string    `json:"kind,omitempty"` // backup or job
	Schedule  string    `json:"schedule,omitempty"`
	Succeeded time.Time `json:"succeeded,omitzero"`
	Failure   string    `json:"failure,omitempty"`
	Unsaved   []string  `json:"unsaved,omitempty"` // its data that no backup has
	// Dumped is its data, if that is in several places and only a dump is saved.
	Dumped []string `json:"dumped,omitempty"`

	Proved  time.Time `json:"proved,omitzero"` // when a backup last passed its trial
	Proof   string    `json:"proof,omitempty"` // completes the sentence "it was ..."
	Warning string    `json:"warning,omitempty"`
	// IsLatestProved says that this trial was of the latest snapshot. A trial vouches for no other.
	IsLatestProved bool `json:"latestProved,omitempty"`
	// Point is the same for the services whose last backups are of one point in time.
	Point string `json:"point,omitempty"`

	// Method completes the sentence "it was saved ...", if the node has chosen one. Stops says that this stops the service.
	Method string        `json:"method,omitempty"`
	Stops  bool          `json:"stops,omitempty"`
	Took   time.Duration `json:"took,omitempty"` // with the other backups of that run on the node
	// Excluded is the part of Unsaved that the project has asked to leave out.
	Excluded []string `json:"excluded,omitempty"`
	// LastGood is the time of the data in the last backup that has succeeded.
	LastGood time.Time `json:"lastGood,omitzero"`
	// WhyDaily says why Schedule is daily, although the cluster's backups are hourly.
	WhyDaily string `json:"whyDaily,omitempty"`

	// IsRunning and Next are only for a job. Next is zero if it has no further run, and only the status sets it.
	IsRunning bool      `json:"running,omitempty"`
	Next      time.Time `json:"next,omitzero"`

	last *lastBackup // nil for a job
}

// A lastBackup is the record of a service's last good backup, with what its definition says now.
type lastBackup struct {
	runs.Saved
	repository string
	declared   []string
}

// ReportOf takes the record of a service's backups. The report has nothing about an earlier repository.
func ReportOf(s project.Service, record runs.Record) ServiceReport {
	r, tasks := ServiceReport{Service: s.Name}, s.Start().Tasks()
	if tasks.Backup == nil {
		return r
	}
	r.Kind, r.Schedule, r.Failure, r.Warning = "backup", tasks.Backup.When(), record.Failure, record.Warning
	repository, declared := tasks.Backup.Repository, s.SavedData()
	r.last = &lastBackup{record.Saved, repository, declared}
	if record.IsIn(repository, declared) {
		r.Succeeded, r.Proved, r.Proof, r.Point = record.Succeeded, record.Proved, record.Proof, record.Point
		r.IsLatestProved = !record.Proved.IsZero() && !record.Proved.Before(record.Snapshot)
		r.Method, r.Stops, r.Took = record.Method, record.HasStopped, record.Took
		r.LastGood = record.LastGood()
	}
	if dumped := s.DumpedData(); len(dumped) > 1 {
		r.Dumped = dumped
	}
	r.Unsaved = slices.Clone(record.LeftOut)
	for _, name := range declared {
		if !record.Has(repository, name, declared) && !slices.Contains(r.Unsaved, name) {
			r.Unsaved = append(r.Unsaved, name)
		}
	}
	return r
}

// Covers reports whether the last backup of a service has some data, or its first backup will.
func Covers(r ServiceReport, d project.Stored) bool {
	if r.last == nil {
		return false
	}
	names := d.DataNames
	if len(names) == 0 {
		names = []string{d.Name}
	}
	return slices.ContainsFunc(names, func(name string) bool { return r.last.Has(r.last.repository, name, r.last.declared) })
}

// HasLeftOut reports whether the last backup of a service was meant to have some data, and lacks it.
func HasLeftOut(r ServiceReport, d project.Stored) bool {
	return r.last != nil && slices.ContainsFunc(r.last.LeftOut, d.IsNamed)
}

// Reports returns a report for each job of a Compose project, and for each service that has backups, or data without any.
// A job has two reports only if its data has backups, and the report on its runs comes first.
func (c *Catalog) Reports(ctx context.Context, group string) (all []ServiceReport, err error) {
	p, err := c.Current(ctx, group)
	if err != nil {
		return nil, err
	}
	p, whyDaily, err := c.Paced(ctx, p)
	if err != nil {
		return nil, err
	}
	for _, s := range p.Services {
		one, err := c.reportOnData(ctx, p, s)
		if err != nil {
			return nil, err
		}
		one.WhyDaily = whyDaily[s.Name]
		if tasks := s.Start().Tasks(); tasks.Job != nil {
			record, err := runs.Task{Group: group, Service: s.Name}.Read(ctx, c.snapshot)
			if err != nil {
				return nil, err
			}
			job := ServiceReport{Service: s.Name, Kind: tasks.Kind(), Schedule: tasks.When(), Succeeded: record.Succeeded, Failure: record.Failure, Warning: record.Warning}
			job.IsRunning = record.Running
			if one.Kind == "" {
				job.Unsaved, job.Excluded, one = one.Unsaved, one.Excluded, ServiceReport{}
			}
			all = append(all, job)
		}
		if one.Kind != "" || len(one.Unsaved) > 0 {
			all = append(all, one)
		}
	}
	return all, nil
}

func (c *Catalog) reportOnData(ctx context.Context, p Project, s project.Service) (r ServiceReport, err error) {
	var record runs.Record
	if s.Tasks().Backup != nil {
		record, err = runs.BackupOf(p.Draft.Group, s).Read(ctx, c.snapshot)
	}
	r = ReportOf(s, record)
	r.Unsaved = append(p.Uncovered(s.Name, p.WithBackups()), r.Unsaved...)
	r.Excluded = slices.DeleteFunc(slices.Clone(r.Unsaved), func(name string) bool { return !p.OptsOut(s, name) })
	return r, err
}

// OptsOut reports whether the project has asked to leave some data of a service out of the cluster's backups.
func (p Project) OptsOut(s project.Service, data string) bool {
	return s.BackupOptions().IsOff || slices.Contains(project.Excluded(p.Services), data)
}
