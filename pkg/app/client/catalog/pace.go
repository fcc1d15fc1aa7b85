package catalog

import (
	"context"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/runs"
)

// This file reads the records of an application's backups, for how often they run and for what they take at the destination.

// Paced returns the project with the schedules that its nodes follow, for display. By service, it also says why
// backups that prefer to be hourly are daily.
func (c *Catalog) Paced(ctx context.Context, p Project) (_ Project, whyDaily map[string]string, err error) {
	byNode := map[string][]runs.Candidate{}
	for _, s := range p.Services {
		if !s.Tasks().MayBeHourly() {
			continue
		}
		record, err := runs.BackupOf(p.Draft.Group, s).Read(ctx, c.snapshot)
		if err != nil {
			return p, nil, err
		}
		node := p.Entry(s.Name).DataNode.Node
		byNode[node] = append(byNode[node], runs.Candidate{Service: s.Name, Backup: *s.Tasks().Backup, Record: record})
	}
	p.Services, whyDaily = slices.Clone(p.Services), map[string]string{}
	for _, candidates := range byNode {
		why := runs.WhyDaily(candidates)
		for _, candidate := range candidates {
			if why != "" {
				whyDaily[candidate.Service] = why
				continue
			}
			hourly := candidate.Backup
			hourly.Schedule, hourly.Zone = runs.Hourly, ""
			p.Services[p.Index(candidate.Service)].Inherited = &hourly
		}
	}
	return p, whyDaily, nil
}

// A Repository has the snapshots of some services of an application.
type Repository struct {
	Services    []string
	IsInherited bool
	Upkeep      runs.Upkeep // the zero value if no backup has recorded one
}

// Repositories returns those that the project's backups go to. A directory counts once for each node.
func (c *Catalog) Repositories(ctx context.Context, p Project) (all []Repository, err error) {
	type location struct{ repository, node string }
	var locations []location
	for _, s := range p.Only(p.WithBackups()) {
		b := s.Tasks().Backup
		record, err := runs.BackupOf(p.Draft.Group, s).Read(ctx, c.snapshot)
		if err != nil {
			return nil, err
		}
		l := location{repository: b.Repository}
		if b.IsInDirectory() {
			l.node = p.Entry(s.Name).DataNode.Node
		}
		if !slices.Contains(locations, l) {
			locations, all = append(locations, l), append(all, Repository{IsInherited: b.IsInherited})
		}
		r := &all[slices.Index(locations, l)]
		r.Services = append(r.Services, s.Name)
		isCurrent := record.IsIn(b.Repository, s.SavedData()) && (l.node == "" || l.node == record.Node)
		if isCurrent && record.Upkeep.Serial >= r.Upkeep.Serial {
			r.Upkeep = record.Upkeep
		}
	}
	return all, nil
}
