package appstatus

import (
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/base/cron"
)

const timeLayout = "2006-01-02 15:04 UTC"

func (s Service) isJob() bool { return s.Schedule.Kind == "job" }

// nextRun returns the zero value for a service that is no job, or that does not run by its schedule.
func (f facts) nextRun(s Service) time.Time {
	schedule, err := cron.Parse(s.Schedule.Schedule)
	if err != nil || !s.isJob() || s.State == judge.Stopped || f.isRehearsal {
		return time.Time{}
	}
	return schedule.Next(f.Now).UTC()
}

// tableOfJobs has only its headings if there are none.
func (a Application) tableOfJobs() [][]string {
	rows := [][]string{{"JOB", "SCHEDULE", "NEXT RUN", "LAST RUN"}}
	for _, s := range a.Services {
		next := "none"
		if !s.Schedule.Next.IsZero() {
			next = s.Schedule.Next.Format(timeLayout)
		}
		if s.isJob() {
			rows = append(rows, []string{s.Name, s.Schedule.Schedule, next, describeLastRun(s.Schedule)})
		}
	}
	return rows
}

// describeLastRun leaves the cause of a failure to the problem that reports it.
func describeLastRun(r catalog.ServiceReport) string {
	succeeded := "succeeded at " + r.Succeeded.UTC().Format(timeLayout)
	switch {
	case r.IsRunning:
		return "running"
	case r.Failure != "" && r.Succeeded.IsZero():
		return "failed"
	case r.Failure != "":
		return "failed; an earlier one " + succeeded
	case r.Succeeded.IsZero():
		return "none yet"
	}
	return succeeded
}
