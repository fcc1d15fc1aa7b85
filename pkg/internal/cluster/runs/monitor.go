package runs

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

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
}

// Problems returns them by topic. On a node without schedules it does not use the store.
func (m *Monitor) Problems(ctx context.Context, now time.Time) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	problems, all := map[string]string{}, map[Task]watched{}
	for task, tasks := range m.assigned() {
		w := m.watched[task]
		if w.schedule != tasks.When() {
			w.schedule, w.since = tasks.When(), now
		}
		if record, err := task.Read(ctx, m.Store); err == nil {
			w.record = record
		}
		all[task] = w
		if problem := w.record.Problem(w.schedule, w.since, now); problem != "" {
			problems[tasks.Kind()+" "+task.Group+"/"+task.Service] = problem
		}
	}
	m.watched = all
	return problems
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
			if tasks.Backup != nil || hasJob {
				all[Task{l.Group, assigned.Name}] = tasks
			}
		}
	}
	m.parts = parts
	return all
}
