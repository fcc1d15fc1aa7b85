package composefile

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file reads an x-corebox.backup that names no repository, and so adjusts the cluster's backups.

// backupFirstKey is a key of the project, and can turn off the backups before a deploy.
const backupFirstKey = "backup-before-deploy"

func (b backupSettings) has(keys ...string) bool {
	return slices.ContainsFunc(keys, func(key string) bool {
		_, isGiven := b.given[key]
		return isGiven
	})
}

// hasRepository also counts an empty repository, which a missing variable makes, and any key that only goes with a repository.
func (b backupSettings) hasRepository() bool {
	return b.has("repository", "password", "environment", "ssh-key", "known-hosts", "ca-cert", "files", "image")
}

// takeOptions comes after the service is known to be a job or not.
func (d *draft) takeOptions(b backupSettings) error {
	if b.isOff {
		d.DeclaredTasks.BackupOptions = &project.BackupOptions{IsOff: true}
		return nil
	}
	d.DeclaredTasks.Backup = &project.Backup{} // for the steps that a service's own backups have too
	defer func() { d.DeclaredTasks.Backup = nil }()
	for _, step := range []func(backupSettings) error{d.takeMethod, d.takeTimes, d.takeTrials} {
		if err := step(b); err != nil {
			return err
		}
	}
	own := d.DeclaredTasks.Backup
	stops, err := parseSwitch("stop", b.Stop)
	switch {
	case err != nil:
		return err
	case d.PerNode:
		return errors.New("data that each node has for itself gets no backups")
	case stops && (own.Live || len(b.Dump) > 0):
		return errors.New("give only one of stop, live and dump")
	case len(b.Dump) > 0 && (d.Once || d.DeclaredTasks.Job != nil):
		return errors.New("a service with a dump must keep running")
	}
	o := project.BackupOptions{
		Live: own.Live, Stops: stops, Dump: b.Dump, Restore: b.Restore, Timing: own.Timing, Keep: own.Keep,
		TrialInterval: own.TrialInterval, OnlyVerifies: own.OnlyVerifies,
	}
	if b.has("schedule") {
		o.Schedule = b.Schedule
	}
	o.Exclude = lists.Map(b.Exclude, path.Clean)
	d.DeclaredTasks.BackupOptions = &o
	return nil
}

// checkOptions takes a service whose image is known, because that may give it volumes.
func checkOptions(b backupSettings, s project.Service) error {
	if b.isOff {
		return nil
	}
	targets := s.WritableTargets()
	for _, declared := range s.Images[0].Volumes {
		if slices.Contains(s.Data, project.AnonymousVolume(s.Name, declared)) && !slices.Contains(targets, path.Clean(declared)) {
			targets = append(targets, path.Clean(declared))
		}
	}
	targets = append(targets, lists.FlatMap(s.OnlyReads(), s.TargetsOf)...)
	savesReads := len(s.OnlyReads()) > 0 && len(s.BackupOptions().Dump) == 0 // a dump needs a place to be loaded into
	if len(s.WrittenData()) == 0 && !savesReads {
		return errors.New("it has settings for backups, but no volume or directory that it writes to")
	}
	for _, target := range s.BackupOptions().Exclude {
		if !slices.Contains(targets, target) {
			return fmt.Errorf("%s.backup.exclude has %q, and takes only whole mounts that the service writes to: %s", extension, target, strings.Join(targets, ", "))
		}
		for _, outer := range targets {
			isInside := strings.HasPrefix(s.PlaceAt(target), s.PlaceAt(outer)+"/") && !project.IsAnonymousVolume(s.DataAt(target))
			if isInside && !slices.Contains(s.BackupOptions().Exclude, outer) && slices.Contains(s.Data, s.DataAt(outer)) {
				return fmt.Errorf("%s.backup.exclude has %q, whose files are saved with those of %s; give it a volume of its own", extension, target, outer)
			}
		}
	}
	return nil
}

// takeBackupFirst gives the project's setting to one service.
func (d *draft) takeBackupFirst() error {
	text, isGiven := d.settings.values[backupFirstKey]
	isOn, err := parseSwitch(extension+"."+backupFirstKey, text)
	d.DeclaredTasks.NoBackupFirst = isGiven && text != "" && !isOn
	return err
}
