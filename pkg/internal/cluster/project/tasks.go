package project

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/internal/cluster/cron"
)

// TasksKey is the key of a Definition that has the service's Tasks. Release 0.4.0 refuses a field of
// Service that it does not know, and Compose ignores a key like this one.
const TasksKey = "x-corebox"

// ScheduledVerb is the helper's verb that a timer runs. It takes a group and a service.
const ScheduledVerb = "scheduled"

// Tasks is what a timer does for a service. At most one field is set.
type Tasks struct {
	Job    *Job    `json:"job,omitempty"`
	Backup *Backup `json:"backup,omitempty"`
}

// A Job is a service that has no containers, except for one at each time of its schedule.
type Job struct {
	Schedule string `json:"schedule"`
	Lock     string `json:"lock"` // whose holder has the timer
	Timing
}

// A Timing has the settings of a schedule that release 0.5.0 ignores.
type Timing struct {
	Zone    string        `json:"zone,omitempty"`
	Timeout time.Duration `json:"timeout,omitempty"` // of a run
}

// A Backup says how restic saves a service's data. restic's image is the last of the service's Images.
type Backup struct {
	Schedule    string            `json:"schedule"`
	Repository  string            `json:"repository"`
	Environment map[string]string `json:"environment"`    // restic's, with the password
	Keep        map[string]int    `json:"keep,omitempty"` // by the X of restic's --keep-X
	// Dump writes the data to its standard output, and Restore reads that. Without them, the files are saved.
	Dump    []string `json:"dump,omitempty"`
	Restore []string `json:"restore,omitempty"`
	Live    bool     `json:"live,omitempty"` // the files are read while the service runs

	// Release 0.5.0 ignores the rest.

	Timing
	Files map[string][]byte `json:"files,omitempty"` // by their paths in restic's container
	// MisreadPassword is what release 0.5.0 made of a password without quotes, and created the repository with.
	MisreadPassword string        `json:"misreadPassword,omitempty"`
	TrialInterval   time.Duration `json:"trialInterval,omitempty"` // 0 for the default, or NoTrials
	OnlyVerifies    bool          `json:"onlyVerifies,omitempty"`  // a trial does not start the service
}

// Values in a Backup.
const (
	NoTrials         time.Duration = -1
	PasswordVariable               = "RESTIC_PASSWORD"
	CredentialsDir                 = "/corebox/" // + the key of a file in the Compose file
)

// IsInDirectory reports whether the repository is a path of the service's node.
func (b Backup) IsInDirectory() bool { return strings.HasPrefix(b.Repository, "/") }

// IsAtRest reports whether the service is stopped for its backup.
func (b Backup) IsAtRest() bool { return len(b.Dump) == 0 && !b.Live }

// WithBackup returns a copy of the service that has other settings.
func (s Service) WithBackup(b Backup) Service {
	s.Definition = maps.Clone(s.Definition)
	s.Definition[TasksKey], _ = json.Marshal(Tasks{Backup: &b}) // no field can fail
	return s
}

// WrittenData returns the service's Data without the volumes that it only reads.
func (s Service) WrittenData() []string {
	var mounts []struct {
		Source   string
		ReadOnly bool `json:"read_only"`
	}
	_ = json.Unmarshal(s.Definition["volumes"], &mounts) // it may have none
	reads, writes := map[string]bool{}, map[string]bool{}
	for _, m := range mounts {
		var volume struct{ Name string }
		_ = json.Unmarshal(s.Resources["volumes"][m.Source], &volume) // a bind mount has none
		data := volumePrefix + volume.Name
		reads[data], writes[data] = true, writes[data] || !m.ReadOnly
	}
	return slices.DeleteFunc(slices.Clone(s.Data), func(data string) bool { return reads[data] && !writes[data] })
}

// SavedData returns the Data that the service's backup has. What it only reads is another's, unless it has nothing else.
func (s Service) SavedData() []string {
	if written := s.WrittenData(); len(written) > 0 {
		return written
	}
	return s.Data
}

// Tasks returns the zero value for most services.
func (s Service) Tasks() (t Tasks) {
	_ = json.Unmarshal(s.Definition[TasksKey], &t) // the reader has written it, if it is there
	return t
}

// When returns the schedule with its time zone, or "".
func (t Tasks) When() string {
	switch {
	case t.Job != nil:
		return cron.In(t.Job.Schedule, t.Job.Zone)
	case t.Backup != nil:
		return cron.In(t.Backup.Schedule, t.Backup.Zone)
	}
	return ""
}

// Kind begins the names of the units, and of the node's problem.
func (t Tasks) Kind() string {
	if t.Job != nil {
		return "job"
	}
	return "backup"
}

// Unit returns the name of a service's timer, and of the unit that this starts, without the extension.
func (t Tasks) Unit(group, service string) string { return t.Kind() + "-" + group + "." + service }

// WithBackupOf returns a copy of the service that has the backups of another, which may have none.
func (s Service) WithBackupOf(other Service) Service {
	if s.Tasks().Backup != nil {
		s.Definition, s.Images = maps.Clone(s.Definition), s.Images[:len(s.Images)-1]
		delete(s.Definition, TasksKey)
	}
	b := other.Tasks().Backup
	if b == nil {
		return s
	}
	s.Images = append(slices.Clip(s.Images), other.Images[len(other.Images)-1])
	s.Hidden = slices.Compact(slices.Sorted(slices.Values(slices.Concat(s.Hidden, other.Hidden))))
	return s.WithBackup(*b)
}

// OnlyRepository returns a copy of the service with only what restic needs to reach its repository.
func (s Service) OnlyRepository() Service {
	s.Files, s.Archive, s.Secrets, s.Images = nil, nil, nil, s.Images[len(s.Images)-1:]
	return s
}
