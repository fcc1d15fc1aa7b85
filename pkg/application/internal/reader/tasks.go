package reader

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"

	"github.com/corebox-os/corebox/pkg/internal/cluster/cron"
	"github.com/corebox-os/corebox/pkg/internal/cluster/lockfile"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// This file reads a service's schedule and backup.

const (
	scheduleKey = "schedule"
	backupKey   = "backup"
	resticImage = "docker.io/restic/restic:0.18.1"
)

// backupSettings are x-corebox.backup as it is written.
type backupSettings struct {
	Repository, Password, Schedule, Image string
	Environment                           map[string]string
	Keep                                  map[string]int
	Dump, Restore                         commandLine
	Live                                  bool
}

// pipefail makes `dump | gzip` fail with the dump. A shell without that option exits, which is better than an empty backup.
const pipefail = "set -o pipefail || exit; "

// A commandLine is a list of words, or a text for the container's shell.
type commandLine []string

// UnmarshalYAML implements yaml.Unmarshaler.
func (c *commandLine) UnmarshalYAML(node *yaml.Node) error {
	if node.Kind == yaml.ScalarNode {
		text := node.Value
		if strings.Contains(strings.ReplaceAll(text, "||", ""), "|") {
			text = pipefail + text
		}
		*c = commandLine{"/bin/sh", "-c", text}
		return nil
	}
	return node.Decode((*[]string)(c))
}

// readBackup returns nil for a service that has none.
func readBackup(config types.ServiceConfig) (*backupSettings, error) {
	settings, _ := config.Extensions[extension].(map[string]any) // takeSettings refuses another type
	value, isGiven := settings[backupKey]
	if !isGiven {
		return nil, nil
	}
	given, isMap := value.(map[string]any)
	keys := strings.Fields("repository password environment schedule keep dump restore live image")
	if !isMap {
		return nil, fmt.Errorf("%s.backup must be a mapping with the keys %s", extension, strings.Join(keys, ", "))
	}
	var b backupSettings
	for _, key := range slices.Sorted(maps.Keys(given)) {
		if !slices.Contains(keys, key) {
			return nil, fmt.Errorf("%s.backup has no key %q; valid are %s", extension, key, strings.Join(keys, ", "))
		}
		text, err := yaml.Marshal(map[string]any{key: given[key]})
		if err != nil || yaml.NewDecoder(bytes.NewReader(text)).Decode(&b) != nil { // the error may quote a password
			return nil, fmt.Errorf("%s.backup.%s has the wrong type", extension, key)
		}
	}
	b.Schedule, b.Image = cmp.Or(b.Schedule, "daily"), cmp.Or(b.Image, resticImage)
	if err := b.check(); err != nil {
		return nil, fmt.Errorf("%s.backup: %w", extension, err)
	}
	return &b, nil
}

func (b backupSettings) check() error {
	backend, _, _ := strings.Cut(b.Repository, ":")
	isRemote := slices.Contains(strings.Fields("s3 b2 azure gs swift rest sftp rclone"), backend)
	switch {
	case !isRemote && !strings.HasPrefix(b.Repository, "/"):
		return errors.New("repository must be one of restic, such as s3:https://HOST/BUCKET, or an absolute path of the node")
	case !isRemote && project.IsScratchPath(path.Clean(b.Repository)):
		return errors.New("repository is in a directory for temporary files or logs; choose one that lasts")
	case b.Password == "":
		return errors.New("password is missing or empty; it encrypts the backups")
	case (len(b.Dump) == 0) != (len(b.Restore) == 0):
		return errors.New("dump and restore need each other: the first writes the data to standard output, and the second reads it")
	case b.Live && len(b.Dump) > 0:
		return errors.New("give either dump or live")
	}
	for name := range b.Environment {
		if strings.HasPrefix(name, "RESTIC_PASSWORD") || strings.HasPrefix(name, "RESTIC_REPOSITORY") {
			return fmt.Errorf("use the keys repository and password instead of the variable %s", name)
		}
	}
	periods := strings.Fields("last hourly daily weekly monthly yearly")
	for period, count := range b.Keep {
		if !slices.Contains(periods, period) || count < 1 {
			return fmt.Errorf("keep takes numbers from 1 for %s", strings.Join(periods, ", "))
		}
	}
	_, err := cron.Parse(b.Schedule)
	return err
}

func scheduleOf(config types.ServiceConfig) (schedule string, isJob bool) {
	settings, _ := config.Extensions[extension].(map[string]any) // takeSettings refuses another type
	value, isJob := settings[scheduleKey]
	return fmt.Sprint(value), isJob
}

// takeTasks comes after takeSettings.
func (d *draft) takeTasks() error {
	b, err := readBackup(d.config)
	schedule, isJob := scheduleOf(d.config)
	switch {
	case err != nil:
		return err
	case b == nil && isJob:
		return d.takeJob(schedule)
	case b == nil:
		return nil
	case isJob, d.Once:
		return errors.New("a service with a backup must keep running; give the backup to another that mounts the same data")
	case d.PerNode:
		return errors.New("a service with a backup must have its data on one node")
	}
	if len(b.Dump) > 0 && d.config.HealthCheck == nil {
		d.warnf("service %s has a dump and no healthcheck; unless its image has one, a restore would begin before the service is ready", d.Name)
	}
	environment := map[string]string{"RESTIC_PASSWORD": b.Password}
	maps.Copy(environment, b.Environment)
	d.Hidden = append(d.Hidden, b.Password)
	d.tasks.Backup = &project.Backup{Schedule: b.Schedule, Repository: b.Repository, Environment: environment, Keep: b.Keep, Dump: b.Dump, Restore: b.Restore, Live: b.Live}
	return nil
}

// takeJob leaves the service no container, so that neither a turn nor a node of release 0.4.0 runs it.
func (d *draft) takeJob(schedule string) error {
	if _, err := cron.Parse(schedule); err != nil {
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
	d.tasks.Job = &project.Job{Schedule: schedule, Lock: lock}
	return nil
}

// encodeTasks comes BEFORE findHidden.
func (d *draft) encodeTasks() {
	if d.tasks != (project.Tasks{}) {
		d.Definition[project.TasksKey], _ = json.Marshal(d.tasks) // no field can fail
	}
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

// pinRestic comes after the service's other images, which may give it its data.
func pinRestic(config types.ServiceConfig, s *project.Service, pin func(name string) (json.RawMessage, error)) error {
	b, err := readBackup(config)
	if err != nil || b == nil {
		return err
	}
	if len(s.Data) == 0 {
		return errors.New("it has a backup, but no volume or directory of its own")
	}
	if slices.ContainsFunc(s.Data, func(data string) bool { return strings.HasPrefix(path.Clean(b.Repository)+"/", data+"/") }) {
		return errors.New("the repository of its backup is inside its data, which a restore would replace")
	}
	if _, err := pin(b.Image); err != nil {
		return fmt.Errorf("%w; %s.backup.image names another image that has restic", err, extension)
	}
	s.Images[len(s.Images)-1].Platform = "" // that of the node
	return nil
}
