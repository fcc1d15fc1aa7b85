package catalog

import (
	"context"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/runs"
)

// uncovered returns the data of a service that the backups of some services lack.
func (p plan) uncovered(name string, by []string) []string {
	others := p.services(by)
	return slices.DeleteFunc(slices.Clone(p.parts[p.index(name)].Data), func(data string) bool {
		return slices.ContainsFunc(others, func(s project.Service) bool { return slices.Contains(s.SavedData(), data) })
	})
}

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
}

// Reports returns one for each service of a Compose project that has a schedule, or data without backups.
func (c *Catalog) Reports(ctx context.Context, group string) (all []ServiceReport, err error) {
	p, err := c.inEffect(ctx, group)
	if err != nil {
		return nil, err
	}
	for _, s := range p.parts {
		one, tasks := ServiceReport{Service: s.Name}, s.Start().Tasks()
		one.Unsaved = append(one.Unsaved, p.uncovered(s.Name, p.withBackups())...)
		if tasks.Backup != nil && len(tasks.Backup.Dump) > 0 && len(s.Data) > 1 {
			one.Dumped = append(one.Dumped, s.Data...)
		}
		if tasks.When() != "" {
			record, err := runs.Task{Group: group, Service: s.Name}.Read(ctx, c.store)
			if err != nil {
				return nil, err
			}
			one.Kind, one.Schedule, one.Succeeded, one.Failure = tasks.Kind(), tasks.When(), record.Succeeded, record.Failure
			one.Unsaved = append(one.Unsaved, record.LeftOut...)
			for _, name := range s.SavedData() {
				if tasks.Backup != nil && len(record.Data) > 0 && !slices.Contains(record.Data, runs.DataID(name, tasks.Backup.Repository)) { // either is new
					one.Unsaved = append(one.Unsaved, name)
				}
			}
			one.Proved, one.Proof, one.Warning, one.Point = record.Proved, record.Proof, record.Warning, record.Point
		}
		if one.Kind != "" || len(one.Unsaved) > 0 {
			all = append(all, one)
		}
	}
	return all, nil
}
