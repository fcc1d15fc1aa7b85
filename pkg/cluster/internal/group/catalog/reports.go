package catalog

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/runs"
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
	// Point is the same for the services whose last backups are of one point in time.
	Point string `json:"point,omitempty"`

	last *lastBackup // nil for a job
}

// A lastBackup is the record of a service's last good backup, with what its definition says now.
type lastBackup struct {
	runs.Saved
	repository string
	declared   []string
}

// ReportOf takes the record of a service's runs. The report has nothing about another repository than the present one.
func ReportOf(s project.Service, record runs.Record) ServiceReport {
	r, tasks := ServiceReport{Service: s.Name}, s.Start().Tasks()
	if tasks.When() == "" {
		return r
	}
	r.Kind, r.Schedule, r.Failure, r.Warning = tasks.Kind(), tasks.When(), record.Failure, record.Warning
	if tasks.Backup == nil {
		r.Succeeded = record.Succeeded
		return r
	}
	repository, declared := tasks.Backup.Repository, s.SavedData()
	r.last = &lastBackup{record.Saved, repository, declared}
	if record.IsIn(repository, declared) {
		r.Succeeded, r.Proved, r.Proof, r.Point = record.Succeeded, record.Proved, record.Proof, record.Point
	}
	if len(tasks.Backup.Dump) > 0 && len(s.Data) > 1 {
		r.Dumped = slices.Clone(s.Data)
	}
	r.Unsaved = slices.Clone(record.LeftOut)
	for _, name := range declared {
		if !record.Has(repository, name, declared) && !slices.Contains(r.Unsaved, name) {
			r.Unsaved = append(r.Unsaved, name)
		}
	}
	return r
}

// Covers reports whether the last backup of a service has some data, or its first one will.
func Covers(r ServiceReport, d project.Stored) bool {
	if r.last == nil {
		return false
	}
	names := d.DataNames
	if len(names) == 0 { // a node of release 0.6.0 names an anonymous volume by its ID
		names = []string{d.Name}
		if strings.HasPrefix(d.Name, "the anonymous volume ") {
			names = slices.DeleteFunc(slices.Clone(r.last.declared), func(name string) bool { return !project.IsAnonymousVolume(name) })
		}
	}
	return slices.ContainsFunc(names, func(name string) bool { return r.last.Has(r.last.repository, name, r.last.declared) })
}

// Reports returns one for each service of a Compose project that has a schedule, or data without backups.
func (c *Catalog) Reports(ctx context.Context, group string) (all []ServiceReport, err error) {
	p, err := c.Current(ctx, group)
	if err != nil {
		return nil, err
	}
	for _, s := range p.Services {
		var record runs.Record
		if s.Start().Tasks().When() != "" {
			record, err = runs.Task{Group: group, Service: s.Name}.Read(ctx, c.store)
			if err != nil {
				return nil, err
			}
		}
		one := ReportOf(s, record)
		one.Unsaved = append(p.Uncovered(s.Name, p.WithBackups()), one.Unsaved...)
		if one.Kind != "" || len(one.Unsaved) > 0 {
			all = append(all, one)
		}
	}
	return all, nil
}
