package runs

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Monitor finds the failed, missed and overdue runs that a node is responsible for. It is also the timer of the
// backups that services inherit, because no revision has such backups.
type Monitor struct {
	Root  string
	Store clientv3.KV
	// Start runs the backups of a group that are due.
	Start func(group string)
	// HasProcess reports whether a group's ScheduleLock is locked.
	HasProcess func(group string) bool

	setting  *project.ClusterBackup
	revision int64               // of the setting
	groups   map[string]assigned // by name
	watched  map[Task]watched
	queue    queue
	hasQueue bool
}

// assigned has the schedules of a group's services, which change only with its key.
type assigned struct {
	key     string
	hasData bool
	tasks   map[Task]project.Tasks // each has either a job or backups
}

type watched struct {
	schedule string
	since    time.Time
	record   Record // as it was last read, so that a run gets overdue without a quorum too
	wasRead  bool
	revision int64 // of the store at that time
}

// HasQueue reports whether the last call of Findings has left backups waiting. The next call should then come soon.
func (m *Monitor) HasQueue() bool { return m.hasQueue }

// Findings returns the findings about the node's schedules. On a node without schedules, and without data, it does not use the store.
func (m *Monitor) Findings(ctx context.Context, now time.Time) (findings []finding.Finding) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	all := map[Task]watched{}
	assigned, isFresh, candidates := m.assigned(ctx), map[Task]bool{}, map[string][]Candidate{}
	var revision int64 // of the store, once a quorum has told it
	for task, tasks := range assigned {
		w := m.watched[task]
		if w.schedule != tasks.When() {
			w.schedule, w.since = tasks.When(), now
		}
		isFresh[task] = revision != 0 && w.revision == revision // nothing was written since the last look
		if !isFresh[task] {
			record, readAt, err := task.read(ctx, m.Store)
			if err == nil {
				w.record, w.wasRead, w.revision = record, true, readAt
				revision, isFresh[task] = readAt, true
			}
		}
		all[task] = w
		if tasks.MayBeHourly() {
			candidates[task.Group] = append(candidates[task.Group], Candidate{Service: task.Service, Backup: *tasks.Backup, Record: w.record})
		}
	}
	demands := map[string]demand{}
	for task, tasks := range assigned {
		w := all[task]
		w.record = w.record.Paced(tasks.MayBeHourly() && WhyDaily(candidates[task.Group]) == "")
		all[task] = w
		if isFresh[task] && isInherited(tasks) {
			demands[task.Group] = demands[task.Group].with(w.record, w.schedule, now)
		}
	}
	m.startNext(demands, now)
	for task, tasks := range assigned {
		w := all[task]
		w.record.isQueued = isInherited(tasks) && m.queue.excuses(task.Group, now)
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
		f = f.WithStoredText(w.record.Problem(w.schedule, w.since, now))
		if w.record.awaitsRetry(now) {
			f.Severity = finding.Pending
		}
		return f.OfRun(w.record.Failure != "", !w.record.Missed.IsZero())
	}
	f.Cause, f.Hides = "cannot read its last run from the store", []finding.Scope{f.Scope()}
	if now.Sub(w.since) <= grace {
		f.Severity = finding.Pending
	}
	return f
}

func isInherited(t project.Tasks) bool { return t.Backup != nil && t.Backup.IsInherited }

// startNext also starts a run that only records a new schedule, or finds that the last run was interrupted.
func (m *Monitor) startNext(demands map[string]demand, now time.Time) {
	for group, d := range demands {
		d.hasProcess = d != demand{} && m.HasProcess(group)
		demands[group] = d
	}
	if m.queue == nil {
		m.queue = queue{}
	}
	var group string
	group, m.hasQueue = m.queue.next(demands, now)
	if group != "" {
		m.Start(group)
	}
}

// assigned leaves out the jobs whose locks other nodes have.
func (m *Monitor) assigned(ctx context.Context) map[Task]project.Tasks {
	m.readGroups()
	if slices.ContainsFunc(slices.Collect(maps.Values(m.groups)), func(a assigned) bool { return a.hasData }) {
		setting, revision, err := ReadSetting(ctx, m.Store, keyspace.Stale())
		if err == nil && revision != m.revision { // otherwise the last setting holds
			m.setting, m.revision = setting, revision
			m.readGroups()
		}
	}
	all := map[Task]project.Tasks{}
	for _, a := range m.groups {
		maps.Copy(all, a.tasks)
	}
	maps.DeleteFunc(all, func(_ Task, t project.Tasks) bool {
		return t.Job != nil && !projectdir.HoldsLock(m.Root, t.Job.Lock)
	})
	return all
}

func (m *Monitor) readGroups() {
	groups := map[string]assigned{}
	for _, l := range projectdir.Locals(m.Root) {
		a, _ := l.Assignment() // package census reports what is damaged
		key := fmt.Sprint(m.revision)
		for _, s := range a.Services {
			key += " " + s.DefinitionID
		}
		groups[l.Group] = m.groups[l.Group]
		if groups[l.Group].key == key {
			continue
		}
		services := l.Definitions(a)
		if len(services) < len(a.Services) { // the next look tries again
			key = ""
		}
		groups[l.Group] = schedulesOf(l.Group, key, project.Inherit(l.Group, services, m.setting, project.NamesOf(services)...))
	}
	m.groups = groups
}

func schedulesOf(group, key string, services []project.Service) assigned {
	a := assigned{key: key, tasks: map[Task]project.Tasks{}}
	for _, s := range services {
		a.hasData = a.hasData || s.MayHaveData() && group != project.ProxyGroup
		tasks := s.Tasks()
		if tasks.Job != nil {
			a.tasks[Task{Group: group, Service: s.Name}] = project.Tasks{Job: tasks.Job}
		}
		if tasks.Backup != nil && tasks.Backup.Schedule != "" { // a stopped service may keep only its repository
			a.tasks[BackupOf(group, s)] = project.Tasks{Backup: tasks.Backup}
		}
	}
	return a
}
