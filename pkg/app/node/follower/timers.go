//go:build !client

package follower

import (
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/store/groupconfig"
	"github.com/corebox-os/corebox/pkg/base/cron"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
)

// timerUnit also fires when it starts, for a run that no node was there for, and now and then for a run that has failed.
// The store says whether a run is due.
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
func addTimers(config *groupconfig.Config, group string, services []project.Service) {
	const dir = "/etc/systemd/system/"
	for _, s := range services {
		tasks := s.Tasks()
		schedule, err := cron.Parse(tasks.When())
		if err != nil { // it has none
			continue
		}
		unit := tasks.Unit(group, s.Name)
		timer := unit + ".timer"
		config.Add(dir+timer, 0o644, "inline", fmt.Sprintf(timerUnit, tasks.Kind(), group, s.Name, runs.RetryDelay.Seconds(), strings.Join(schedule.Calendar(), "\nOnCalendar=")))
		config.Add(dir+unit+".service", 0o644, "inline", fmt.Sprintf(taskUnit, tasks.Kind(), group, s.Name, project.ScheduledVerb, (s.StopGrace()+longGrace).Seconds()))
		if tasks.Job != nil {
			config.Add(nodedconf.ServicesDir+"/"+tasks.Job.Lock+".lock", 0o644, "inline", "UNITS="+timer+"\n")
		} else {
			config.Storage.Links = append(config.Storage.Links, groupconfig.Link{Path: dir + "timers.target.wants/" + timer, Target: dir + timer})
		}
	}
}
