package project

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/codec"
)

// This file gives the cluster's backups to the services that declare none. No revision has them, so they hold for
// whatever a client of any release deploys or rolls back to. See docs/adr/0170-the-clusters-backups.md.

// A ClusterBackup is the setting for all applications. The Repository of its Backup is the destination that has theirs.
type ClusterBackup struct {
	Backup
	Password string `json:"password,omitempty"` // from which theirs are derived
	// SavesCluster has the cluster save itself too.
	SavesCluster bool `json:"savesCluster,omitempty"`
	// ExcludedImages has patterns for Image.Matches.
	ExcludedImages []string `json:"excludedImages,omitempty"`
}

// CheckName has a repository in the destination that only proves the password. No application can have that name.
const CheckName = "_check"

// Public returns the setting without its credentials. That is enough for a plan, a status and a schedule.
func (c ClusterBackup) Public() ClusterBackup {
	c.Password, c.Environment, c.Files, c.Unknown = "", nil, nil, nil
	if scheme, rest, isURL := strings.Cut(c.Repository, "://"); isURL && strings.Contains(rest, "@") && !strings.HasPrefix(scheme, "sftp") {
		c.Repository = scheme + "://***" + rest[strings.LastIndex(rest, "@"):]
	} else if strings.HasPrefix(scheme, "rest:") && strings.Contains(scheme, "@") { // which lacks http://
		c.Repository = "rest:***" + scheme[strings.LastIndex(scheme, "@"):]
	}
	return c
}

// DefaultKeep returns the Keep of a setting for which the operator has given none.
func DefaultKeep() map[string]int { return map[string]int{"daily": 7, "weekly": 4, "monthly": 6} }

// Window returns the age up to which all snapshots stay: 48 hours with the default Keep, and none with any other.
func (c ClusterBackup) Window() time.Duration {
	if maps.Equal(c.Keep, DefaultKeep()) {
		return 48 * time.Hour
	}
	return 0
}

// For returns the backups of one application.
func (c ClusterBackup) For(group string) Backup {
	b := c.Backup
	b.IsInherited, b.Repository = true, repositoryIn(c.Repository, group)
	b.KeepWithin = c.Window()
	if c.Password == "" {
		return b
	}
	derived := hmac.New(sha256.New, []byte(c.Password))
	derived.Write([]byte(group))
	b.Environment = map[string]string{}
	maps.Copy(b.Environment, c.Environment)
	b.Environment[PasswordVariable] = hex.EncodeToString(derived.Sum(nil))
	return b
}

// repositoryIn knows the separators of restic's backends.
func repositoryIn(destination, name string) string {
	backend, rest, _ := strings.Cut(destination, ":")
	lacksPath := !strings.Contains(rest, ":")
	switch {
	case backend == "b2" && lacksPath:
		return destination + ":" + name
	case slices.Contains([]string{"azure", "gs", "swift"}, backend) && lacksPath:
		return destination + ":/" + name
	case strings.HasSuffix(destination, ":"), strings.HasSuffix(destination, "/"):
		return destination + name
	}
	return destination + "/" + name
}

// WithAccess returns the settings with the repository and the credentials of others.
func (b Backup) WithAccess(of Backup) Backup {
	b.Repository, b.Environment, b.Files, b.Image = of.Repository, of.Environment, of.Files, of.Image
	return b
}

// Secrets returns the values that no message may have.
func (b Backup) Secrets() []string { return slices.Sorted(maps.Values(b.Environment)) }

// BackupOptions are an x-corebox.backup without a repository. They adjust the cluster's setting for one service.
type BackupOptions struct {
	IsOff   bool     `json:"off,omitempty"`
	Exclude []string `json:"exclude,omitempty"` // the targets of mounts
	Live    bool     `json:"live,omitempty"`
	Stops   bool     `json:"stops,omitempty"`
	Dump    []string `json:"dump,omitempty"`
	Restore []string `json:"restore,omitempty"`

	Schedule string `json:"schedule,omitempty"`
	Timing
	Keep          map[string]int `json:"keep,omitempty"`
	TrialInterval time.Duration  `json:"trialInterval,omitempty"`
	OnlyVerifies  bool           `json:"onlyVerifies,omitempty"`

	Unknown codec.Unknown `json:",embed"`
}

func (o BackupOptions) adjust(b Backup) Backup {
	b.Live, b.Stops, b.Dump, b.Restore, b.OnlyVerifies = o.Live, o.Stops, o.Dump, o.Restore, o.OnlyVerifies
	b.Schedule, b.Zone, b.Timeout = cmp.Or(o.Schedule, b.Schedule), cmp.Or(o.Zone, b.Zone), cmp.Or(o.Timeout, b.Timeout)
	b.TrialInterval = cmp.Or(o.TrialInterval, b.TrialInterval)
	if len(o.Keep) > 0 {
		b.Keep, b.KeepWithin = o.Keep, 0
	}
	if o.Schedule != "" || len(o.Keep) > 0 { // {last: 7} was not meant as seven hours
		b.PrefersHourly = false
	}
	return b
}

// BackupOptions returns the zero value for most services.
func (s Service) BackupOptions() BackupOptions {
	return *cmp.Or(s.Start().DeclaredTasks.BackupOptions, &BackupOptions{})
}

// Inherit returns the services of a group with the cluster's backups, which may be nil. Services that share data are on
// one node, so a node comes to the same result with only its own. The writers count as having data in their undeclared mounts.
func Inherit(group string, services []Service, setting *ClusterBackup, writers ...string) []Service {
	if setting == nil || group == ProxyGroup { // the proxy gets its certificates anew
		return services
	}
	all := slices.Clone(services)
	for i, s := range services {
		var undeclared []string
		if slices.Contains(writers, s.Name) {
			undeclared = s.UndeclaredMounts()
		}
		if len(s.Data)+len(undeclared) == 0 || !s.mayInherit() {
			continue
		}
		b, written := s.BackupOptions().adjust(setting.For(group)), s.WrittenData()
		b.Leaves = slices.DeleteFunc(slices.Clone(written), func(data string) bool { return s.inherits(data, services) })
		b.Leaves = append(b.Leaves, Excluded(services)...)
		saved := slices.DeleteFunc(slices.Concat(written, undeclared), func(data string) bool { return slices.Contains(b.Leaves, data) })
		b.OutlastsStop = s.IsStopped() && len(b.Dump) == 0 && isInUse(saved, services)
		b.Reads = s.unwrittenVolumes(services)
		if len(saved)+len(b.Reads) > 0 {
			all[i].Inherited = &b
		}
	}
	return all
}

// isInUse reports whether a service or a job that is not stopped writes to some of the data.
func isInUse(data []string, services []Service) bool {
	return slices.ContainsFunc(services, func(s Service) bool {
		writes := slices.ContainsFunc(s.WrittenData(), func(name string) bool { return slices.Contains(data, name) })
		return writes && !s.IsStopped() && !s.Once
	})
}

func (s Service) mayInherit() bool {
	return s.DeclaredTasks.Backup == nil && !s.PerNode && !s.BackupOptions().IsOff
}

// inherits reports whether some data is for this service to save. Of several writers, the writer with BackupOptions saves it.
// If no writer has options, each that keeps running saves it, so that a restore finds the data whichever writer the project has by then.
func (s Service) inherits(data string, all []Service) bool {
	if !s.canSave(data) {
		return false
	}
	return !slices.ContainsFunc(all, func(other Service) bool {
		if !other.savesAllOf(data) {
			return false
		}
		if other.DeclaredTasks.Backup != nil {
			return slices.Contains(other.SavedData(), data)
		}
		return other.mayInherit() && other.canSave(data) && other.claimOnData() > s.claimOnData()
	})
}

// savesAllOf is false if the service mounts only subpaths of a volume, or has a dump command that may be for its other data.
func (s Service) savesAllOf(data string) bool {
	dump := s.BackupOptions().Dump
	if own := s.DeclaredTasks.Backup; own != nil {
		dump = own.Dump
	}
	if len(dump) > 0 && len(s.WrittenData()) > 1 {
		return false
	}
	targets := slices.DeleteFunc(s.WritableTargets(), func(target string) bool { return s.DataAt(target) != data })
	return len(targets) == 0 || slices.ContainsFunc(targets, func(target string) bool { return s.PlaceAt(target) == data })
}

// canSave is false for what a service only borrows by volumes_from, and for a volume that each of its containers has anew.
func (s Service) canSave(data string) bool {
	if IsAnonymousVolume(data) {
		isOwn := strings.HasSuffix(data, " of "+s.Name) && slices.Contains(s.Data, data)
		return isOwn && s.claimOnData() > 0 && s.Start().Scale() <= 1
	}
	return slices.ContainsFunc(s.WritableTargets(), func(target string) bool {
		return s.DataAt(target) == data && !slices.Contains(s.BackupOptions().Exclude, target)
	})
}

// WritableTargets returns the targets of the service's writable volumes and bind mounts.
func (s Service) WritableTargets() (targets []string) {
	for _, m := range s.VolumeEntries() {
		if !m.ReadOnly && (m.Type == "volume" || m.Type == "bind") {
			targets = append(targets, path.Clean(m.Target))
		}
	}
	return targets
}

func (s Service) claimOnData() int {
	switch tasks := s.Start().DeclaredTasks; {
	case s.Once, tasks.Job != nil:
		return 0
	case tasks.BackupOptions == nil:
		return 1
	}
	return 2
}

// Excluded names the places that some service has asked to leave out of the cluster's backups. See PlaceAt.
func Excluded(services []Service) []string {
	return lists.FlatMap(services, func(s Service) []string { return lists.Map(s.BackupOptions().Exclude, s.PlaceAt) })
}

// PlaceAt is DataAt with the subpath, if the service mounts only a subpath of a volume.
func (s Service) PlaceAt(target string) string {
	for _, m := range s.VolumeEntries() {
		if path.Clean(m.Target) == target && m.Volume.Subpath != "" {
			return path.Join(s.DataAt(target), m.Volume.Subpath)
		}
	}
	return s.DataAt(target)
}

// DataAt returns the name that Data has for the mount at a target, or would have.
func (s Service) DataAt(target string) string {
	for _, m := range s.VolumeEntries() {
		switch {
		case path.Clean(m.Target) != target, m.Source == "":
		case m.Type == "volume":
			return volumePrefix + s.Volume(m.Source).Name
		default:
			source := asWritten(m.Source)
			if at := slices.IndexFunc(s.Data, func(data string) bool { return path.Clean(data) == source }); at >= 0 {
				return s.Data[at]
			}
			return source
		}
	}
	return AnonymousVolume(s.Name, target)
}

// SystemMounts returns the directories and sockets of the system that a service can write to.
func (s Service) SystemMounts() []string {
	return lists.Filter(lists.Map(s.WritableTargets(), s.DataAt), IsSystemPath)
}
