package project

import (
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cron"
	"github.com/corebox-os/corebox/pkg/model/codec"
)

// ScheduledVerb is the helper's verb that a timer runs. It takes a group and a service.
const ScheduledVerb = "scheduled"

// InheritedVerb is the helper's verb that noded runs when the cluster's backups of a group are due. It takes the group.
const InheritedVerb = "scheduled-backups"

// Tasks is what happens to a service on a schedule. A job can have only the cluster's backups.
type Tasks struct {
	Job           *Job           `json:"job,omitempty"`
	Backup        *Backup        `json:"backup,omitempty"`
	BackupOptions *BackupOptions `json:"backupOptions,omitempty"`
	// NoBackupFirst says that the project has turned off the backups before a deploy.
	NoBackupFirst bool `json:"noBackupFirst,omitempty"`

	Unknown codec.Unknown `json:",embed"`
}

// A Job is a service that has no containers, except for a container at each time of its schedule.
type Job struct {
	Schedule string `json:"schedule"`
	Lock     string `json:"lock"` // whose holder has the timer
	Timing

	Unknown codec.Unknown `json:",embed"`
}

// A Timing has the settings that go with a schedule.
type Timing struct {
	Zone    string        `json:"zone,omitempty"`
	Timeout time.Duration `json:"timeout,omitempty"` // of a run
}

// A Backup says how restic saves a service's data. See Service.Restic for its image.
type Backup struct {
	Schedule    string            `json:"schedule"`
	Repository  string            `json:"repository"`
	Environment map[string]string `json:"environment"`    // restic's, with the password
	Keep        map[string]int    `json:"keep,omitempty"` // by the X of restic's --keep-X
	// Dump writes the data to its standard output, and Restore reads that. Without them, the files are saved.
	Dump    []string `json:"dump,omitempty"`
	Restore []string `json:"restore,omitempty"`
	Live    bool     `json:"live,omitempty"` // the files are read while the service runs
	Timing
	Files map[string][]byte `json:"files,omitempty"` // by their paths in restic's container
	// MisreadPassword is what YAML makes of a password without quotes. An old repository may have been created with it.
	MisreadPassword string        `json:"misreadPassword,omitempty"`
	TrialInterval   time.Duration `json:"trialInterval,omitempty"` // 0 for the default, or NoTrials
	OnlyVerifies    bool          `json:"onlyVerifies,omitempty"`  // a trial does not start the service

	// No stored service has the rest.

	IsInherited bool     `json:"inherited,omitempty"` // from the cluster's setting. Without Dump and Stops, the node chooses the method
	Image       *Image   `json:"image,omitempty"`
	Stops       bool     `json:"stops,omitempty"`
	Leaves      []string `json:"leaves,omitempty"` // the Data that is excluded, or is another service's to save, and excluded subpaths
	// Reads has the volumes that are saved although the service only reads them.
	Reads []string `json:"reads,omitempty"`
	// OutlastsStop keeps the schedule of a stopped service, because another still writes to its data.
	OutlastsStop bool `json:"outlastsStop,omitempty"`
	// KeepWithin is the age up to which all snapshots stay, whatever Keep says. See ClusterBackup.Window.
	KeepWithin time.Duration `json:"keepWithin,omitempty"`
	// PrefersHourly has the backups run every hour where that is cheap. Schedule is then daily, and holds for the rest.
	// See runs.WhyDaily.
	PrefersHourly bool `json:"prefersHourly,omitempty"`

	Unknown codec.Unknown `json:",embed"`
}

// Values in a Backup.
const (
	NoTrials         time.Duration = -1
	DefaultRestic                  = "docker.io/restic/restic:0.20.0"
	PasswordVariable               = "RESTIC_PASSWORD"
	CredentialsDir                 = "/corebox/" // + the key of a file in the Compose file
)

// FormerRestic is the default that stored settings and revisions may still name. A node runs DefaultRestic in its place
// once it has that image, and changes nothing that is stored. See docs/adr/0262-the-default-restic-moves-on-the-node.md.
const FormerRestic = "docker.io/restic/restic:0.18.1"

// IsInDirectory reports whether the repository is a path of the service's node.
func (b Backup) IsInDirectory() bool { return strings.HasPrefix(b.Repository, "/") }

// IsAtRest reports whether the service has asked to be stopped for its backup.
func (b Backup) IsAtRest() bool { return len(b.Dump) == 0 && !b.Live && (b.Stops || !b.IsInherited) }

// When returns the schedule with its time zone, or "".
func (b Backup) When() string { return cron.In(b.Schedule, b.Zone) }

func (b Backup) unscheduled() *Backup {
	b.Schedule, b.Zone = "", ""
	return &b
}

// Restic returns the image for the backups of a service that has some.
func (s Service) Restic() Image {
	if b := s.Tasks().Backup; b != nil && b.Image != nil {
		return *b.Image
	}
	return s.Images[len(s.Images)-1]
}

// WrittenData returns the service's Data without the volumes that it only reads.
func (s Service) WrittenData() []string {
	reads, writes := map[string]bool{}, map[string]bool{}
	for _, m := range s.VolumeEntries() {
		data := volumePrefix + s.Volume(m.Source).Name // a bind mount has no volume
		reads[data], writes[data] = true, writes[data] || !m.ReadOnly
	}
	return slices.DeleteFunc(slices.Clone(s.Data), func(data string) bool { return reads[data] && !writes[data] })
}

// SavedData returns the Data that the service's backup has. What it only reads is another's, unless it has nothing else,
// or nothing writes to it.
func (s Service) SavedData() []string {
	written := s.WrittenData()
	if b := s.Tasks().Backup; b != nil && b.IsInherited {
		return append(slices.DeleteFunc(written, func(data string) bool { return slices.Contains(b.Leaves, data) }), b.Reads...)
	}
	if len(written) > 0 {
		return written
	}
	return s.Data
}

// Tasks is DeclaredTasks with the backups that the service inherits. The caller may set the fields of its Backup.
func (s Service) Tasks() Tasks {
	t := s.DeclaredTasks
	switch {
	case t.Backup != nil:
		t.Backup = new(*t.Backup)
	case s.Inherited == nil:
	case s.IsStopped() && !s.Inherited.OutlastsStop:
		t.Backup = s.Inherited.unscheduled()
	default:
		t.Backup = new(*s.Inherited)
	}
	return t
}

// When returns the schedule with its time zone, or "".
func (t Tasks) When() string {
	switch {
	case t.Job != nil:
		return cron.In(t.Job.Schedule, t.Job.Zone)
	case t.Backup != nil:
		return t.Backup.When()
	}
	return ""
}

// MayBeHourly reports whether the service has scheduled backups with PrefersHourly.
func (t Tasks) MayBeHourly() bool {
	return t.Backup != nil && t.Backup.PrefersHourly && t.Backup.Schedule != ""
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
	if s.IsStopped() { // its next start must get those backups too
		return s.Start().WithBackupOf(other).Stop()
	}
	other = other.Start()
	theirs := other.DeclaredTasks
	if s.DeclaredTasks.Backup != nil {
		s.Images = s.Images[:len(s.Images)-1]
	}
	theirs.Job = s.DeclaredTasks.Job
	s.DeclaredTasks, s.Inherited = theirs, other.Inherited
	if theirs.Backup == nil {
		return s
	}
	s.Images = append(slices.Clip(s.Images), other.Images[len(other.Images)-1])
	s.Hidden = slices.Compact(slices.Sorted(slices.Values(slices.Concat(s.Hidden, other.Hidden))))
	return s
}

// OnlyRepository returns a copy of a service that has backups, with only what restic needs to reach its repository.
func (s Service) OnlyRepository() Service {
	s.DeclaredTasks.Backup = s.Tasks().Backup
	s.Files, s.Archive, s.Secrets, s.Images = nil, nil, nil, []Image{s.Restic()}
	if s.Tasks().Backup.IsInherited {
		s.Images, s.RegistryAuth = nil, ""
	}
	return s
}
