package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/group/internal/placement"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/cron"
	"github.com/corebox-os/corebox/pkg/internal/cluster/nodedconf"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/runs"
)

// timerUnit also fires when it starts, for a run that no node was there for, and now and then for one that has failed. The store says whether one is due.
const timerUnit = `[Unit]
Description=Schedule of the %s of %s/%s

[Timer]
OnActiveSec=1
OnUnitInactiveSec=%.0f
OnCalendar=%s
AccuracySec=1
`

// taskUnit does not fail with its run, which would hand a job's lock on.
const taskUnit = `[Unit]
Description=Scheduled %[1]s of %[2]s/%[3]s
Wants=boxd.socket
After=boxd.socket boxd.service noded.service kvd.service

[Service]
Type=exec
ExecStart=/usr/bin/box group compose %[4]s -- %[2]s %[3]s
TimeoutStopSec=%.0[5]f
`

// addTimers adds the units of the services' jobs and backups. A job's timer runs on the holder of its lock.
func addTimers(config *butane, group string, services []project.Service) {
	const dir = "/etc/systemd/system/"
	for _, s := range services {
		tasks := s.Tasks()
		schedule, err := cron.Parse(tasks.When())
		if err != nil { // it has none
			continue
		}
		unit := tasks.Unit(group, s.Name)
		timer := unit + ".timer"
		config.add(dir+timer, 0o644, "inline", fmt.Sprintf(timerUnit, tasks.Kind(), group, s.Name, runs.RetryDelay.Seconds(), strings.Join(schedule.Calendar(), "\nOnCalendar=")))
		config.add(dir+unit+".service", 0o644, "inline", fmt.Sprintf(taskUnit, tasks.Kind(), group, s.Name, project.ScheduledVerb, (s.StopGrace()+longGrace).Seconds()))
		if tasks.Job != nil {
			config.add(nodedconf.ServicesDir+"/"+tasks.Job.Lock+".lock", 0o644, "inline", "UNITS="+timer+"\n")
		} else {
			config.Storage.Links = append(config.Storage.Links, butaneLink{dir + "timers.target.wants/" + timer, dir + timer})
		}
	}
}

// checkTimers refuses a schedule that a node of release 0.4.0 would ignore, or whose runs such a replica would not record.
func (c *Catalog) checkTimers(pl placement.Request) error {
	for i, s := range pl.Services {
		if s.Tasks().When() == "" {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(c.live)) {
			runsIt := pl.Selector.Matches(c.nodes[name].Labels) && pl.Entries[i].Matches(c.nodes[name].Labels)
			isConcerned := c.nodes[name].Replica || runsIt
			if isConcerned && c.live[name].Compose < project.Stopping {
				return fmt.Errorf("the %s of service %s needs release 0.5.0 on its nodes and on all replicas; update %s first", s.Tasks().Kind(), s.Name, name)
			}
			if runsIt && c.isOf050(name) && hasLaterSettings(s.Tasks()) {
				return fmt.Errorf("the %s of service %s has settings that release 0.5.0 would ignore; update %s first", s.Tasks().Kind(), s.Name, name)
			}
		}
	}
	return nil
}

func hasLaterSettings(t project.Tasks) bool {
	if b := t.Backup; b != nil {
		return b.Timing != project.Timing{} || len(b.Files) > 0 || b.TrialInterval > 0 || b.MisreadPassword != ""
	}
	return t.Job.Timing != project.Timing{}
}

// staleRuns returns the keys of the runs of services that are gone. One that comes back begins anew.
func (m *cache) staleRuns() (stale []string) {
	for key, v := range m.versions {
		task, isRecord := runs.TaskOf(key)
		if !isRecord || v.deleted {
			continue
		}
		hasService := func(r rollout.Revision) bool {
			return slices.ContainsFunc(r.Services, func(p project.Placement) bool { return p.Name == task.Service })
		}
		if r := m.rollouts[task.Group]; !hasService(r.Target) && !hasService(r.Stable) {
			stale = append(stale, key)
		}
	}
	return stale
}
