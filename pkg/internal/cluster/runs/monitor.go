package runs

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/internal/cluster/finding"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// A Monitor finds the failed, missed and overdue runs that a node is responsible for.
type Monitor struct {
	Root  string
	Store clientv3.KV

	parts   map[string]project.Tasks // by ID
	watched map[Task]watched
}

type watched struct {
	schedule string
	since    time.Time
	record   Record // as it was last read, so that a run gets overdue without a quorum too
	wasRead  bool
}

// Findings returns those about the node's schedules. On a node without any, it does not use the store.
func (m *Monitor) Findings(ctx context.Context, now time.Time) (findings []finding.Finding) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	all := map[Task]watched{}
	for task, tasks := range m.assigned() {
		w := m.watched[task]
		if w.schedule != tasks.When() {
			w.schedule, w.since = tasks.When(), now
		}
		record, err := task.Read(ctx, m.Store)
		if err == nil {
			w.record, w.wasRead = record, true
		}
		all[task] = w
		f := finding.Finding{Kind: finding.Kind(tasks.Kind())}
		f.Subject = finding.Subject{Application: task.Group, Service: task.Service, Name: task.Group + "/" + task.Service}
		f = w.judge(f, now)
		if f.Cause != "" {
			findings = append(findings, f)
		}
	}
	m.watched = all
	return findings
}

// judge gives a finding its cause, if there is something wrong with the schedule.
func (w watched) judge(f finding.Finding, now time.Time) finding.Finding {
	if w.wasRead {
		f = f.WithStoredText(w.record.Problem(w.schedule, w.since, now), f.Application)
		return f.OfRun(w.record.Failure != "", !w.record.Missed.IsZero())
	}
	f.Cause, f.Hides = "cannot read its last run from the store", []finding.Scope{f.Scope()}
	if now.Sub(w.since) <= grace {
		f.Severity = finding.Pending
	}
	return f
}

// assigned leaves out the jobs whose locks other nodes have.
func (m *Monitor) assigned() map[Task]project.Tasks {
	all, parts := map[Task]project.Tasks{}, map[string]project.Tasks{}
	for _, l := range project.Locals(m.Root) {
		a, _ := l.Assignment() // package census reports what is damaged
		for _, assigned := range a.Services {
			tasks, isKnown := m.parts[assigned.Part]
			if !isKnown {
				s, err := l.Service(assigned.Part)
				if err != nil {
					continue
				}
				tasks = s.Tasks()
			}
			parts[assigned.Part] = tasks
			hasJob := tasks.Job != nil && project.Lock{Name: tasks.Job.Lock}.Holds(m.Root)
			hasBackups := tasks.Backup != nil && tasks.When() != "" // a stopped service keeps only its repository
			if hasBackups || hasJob {
				all[Task{Group: l.Group, Service: assigned.Name}] = tasks
			}
		}
	}
	m.parts = parts
	return all
}
