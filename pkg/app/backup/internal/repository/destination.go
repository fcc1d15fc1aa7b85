package repository

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
)

// This file has what is wrong with a destination in ways that restic does not notice, or reports unsafely.

// usedDestinationsDir has an empty file for each directory in which the node has opened a repository of the cluster's backups.
const usedDestinationsDir = "/var/lib/corebox/backup-destinations"

// destinationMark returns "" unless the repository is in a directory of the cluster's backups.
func (r *Repository) destinationMark() string {
	if !r.Settings.IsInherited || !r.Settings.IsInDirectory() {
		return ""
	}
	return filepath.Join(r.Op.Local.Root, usedDestinationsDir, fmt.Sprintf("%x", sha256.Sum256([]byte(path.Dir(r.Settings.Repository)))))
}

// NoteDestination cannot fail a backup, and the next backup tries again.
func (r *Repository) NoteDestination() {
	if mark := r.destinationMark(); mark != "" && os.MkdirAll(filepath.Dir(mark), 0o700) == nil {
		_ = os.WriteFile(mark, nil, 0o600)
	}
}

// checkDestination fails if a directory that had repositories has none, as the mount point of a missing disk.
func (r *Repository) checkDestination() error {
	if mark := r.destinationMark(); mark == "" || !observe.Exists(mark) {
		return nil
	}
	dir := path.Dir(r.Settings.Repository)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	isRepository := func(entry os.DirEntry) bool { return observe.Exists(path.Join(dir, entry.Name(), "config")) }
	if slices.ContainsFunc(entries, isRepository) {
		return nil
	}
	return fmt.Errorf("%s no longer has any repository; mount its disk, or set the destination again with 'appctl backups' to start anew", dir)
}

func (r *Repository) LacksDestination() bool {
	return r.Settings.IsInDirectory() && !observe.Exists(observe.RealPath(path.Dir(r.Settings.Repository)))
}
