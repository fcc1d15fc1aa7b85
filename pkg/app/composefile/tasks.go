package composefile

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/corebox-os/corebox/pkg/base/cron"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file reads what a timer does for a service.

const (
	scheduleKey = "schedule"
	timezoneKey = "timezone"
	timeoutKey  = "timeout"

	day = 24 * time.Hour
)

// parseDuration also takes days. Its error completes the sentence "KEY takes ...".
func parseDuration(text string) (time.Duration, error) {
	duration, err := time.ParseDuration(text)
	if number, inDays := strings.CutSuffix(text, "d"); inDays {
		var days uint64
		days, err = strconv.ParseUint(number, 10, 16)
		duration = time.Duration(days) * day
	}
	if err != nil || duration < time.Second || duration > 365*day {
		return 0, errors.New("a duration from 1s to 365d, such as 90m")
	}
	return duration, nil
}

func readTiming(schedule, zone, timeout string) (t project.Timing, err error) {
	t.Zone = zone
	if _, err := cron.Parse(cron.In(schedule, cmp.Or(zone, "UTC"))); err != nil || timeout == "" {
		return t, err
	}
	t.Timeout, err = parseDuration(timeout)
	if err != nil {
		return t, fmt.Errorf("%s takes %w", timeoutKey, err)
	}
	return t, nil
}

// setting returns "" for a key that the service's x-corebox does not have.
func (d *draft) setting(key string) string {
	settings, _ := d.config.Extensions[extension].(map[string]any) // takeSettings refuses another type
	if settings[key] == nil {
		return ""
	}
	return fmt.Sprint(settings[key])
}

func scheduleOf(config types.ServiceConfig) (schedule string, isJob bool) {
	settings, _ := config.Extensions[extension].(map[string]any) // takeSettings refuses another type
	value, isJob := settings[scheduleKey]
	return cron.Normalize(fmt.Sprint(value)), isJob
}

// takeTasks comes after takeSettings.
func (d *draft) takeTasks() error {
	b, err := readBackup(d.config)
	if err := cmp.Or(err, d.takeBackupFirst()); err != nil {
		return err
	}
	schedule, isJob := scheduleOf(d.config)
	hasRepository := b != nil && b.hasRepository()
	switch {
	case !hasRepository && isJob:
		err = d.takeJob(schedule)
	case d.setting(timezoneKey) != "", d.setting(timeoutKey) != "":
		return fmt.Errorf("%s has timezone or timeout, which belong beside a schedule, or below backup", extension)
	case !hasRepository:
	case isJob, d.Once:
		return errors.New("a service with a backup must keep running; give the backup to another that mounts the same data")
	case d.PerNode:
		return errors.New("a service with a backup must have its data on one node")
	default:
		return d.takeBackup(*b)
	}
	if err != nil || b == nil {
		return err
	}
	if err := d.takeOptions(*b); err != nil {
		return fmt.Errorf("%s.backup: %w", extension, err)
	}
	return nil
}

// takeJob leaves the service no container, so that no turn runs it.
func (d *draft) takeJob(schedule string) error {
	timing, err := readTiming(schedule, d.setting(timezoneKey), d.setting(timeoutKey))
	if err != nil {
		return fmt.Errorf("%s: %w", extension, err)
	}
	c, lock := &d.config, d.discoveryName(d.Name)
	restarts := c.Restart != "" && c.Restart != types.RestartPolicyNo || c.Deploy != nil && c.Deploy.RestartPolicy != nil
	switch {
	case d.Lock != nil, c.GetScale() != 1, restarts, len(c.Ports) > 0:
		return errors.New("a service with a schedule runs once each time, so it cannot have standby, replicas, restart or ports")
	case lockfile.CheckName(lock) != nil:
		return fmt.Errorf("cannot name its lock %q; give the service a shorter name of letters and digits", lock)
	}
	for _, other := range d.project.Services {
		if _, depends := other.DependsOn[d.Name]; depends {
			return fmt.Errorf("it runs on a schedule, so service %s cannot depend on it", other.Name)
		}
	}
	c.SetScale(0)
	d.DeclaredTasks.Job = &project.Job{Schedule: schedule, Lock: lock, Timing: timing}
	return nil
}

// checkTasks refuses two services with one repository, whose locks would make backups fail, and two with one lock.
func checkTasks(services []project.Service) error {
	for i, a := range services {
		for j, b := range services {
			ours, theirs := a.Tasks(), b.Tasks()
			theirLock := ""
			switch {
			case b.Lock != nil:
				theirLock = b.Lock.Name
			case theirs.Job != nil:
				theirLock = theirs.Job.Lock
			}
			switch {
			case i == j:
			case ours.Backup != nil && theirs.Backup != nil && ours.Backup.Repository == theirs.Backup.Repository:
				return fmt.Errorf("services %s and %s back up to one repository; give each a path of its own", a.Name, b.Name)
			case ours.Job != nil && ours.Job.Lock == theirLock:
				return fmt.Errorf("services %s and %s would have the same lock %s; rename one", a.Name, b.Name, theirLock)
			}
		}
	}
	return nil
}
