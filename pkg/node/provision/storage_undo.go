//go:build !client

package provision

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/change"
)

// diskUndoFile lists the files that an unfinished first boot may have written to data disks. The
// undo log cannot restore those: the next boot rolls it back before it mounts the disks.
const diskUndoFile = stateDir + "/undo-disks.json"

type diskWrite struct {
	Path    string       `json:"path"`
	Old     change.Entry `json:"old"`
	Written string       `json:"written"` // a fingerprint
}

// logDiskWrites writes diskUndoFile, and returns the changes with its removal. So a commit deletes
// the file, and a rollback leaves it.
func (n *Node) logDiskWrites(changes []change.Change, mountPoints []string) ([]change.Change, error) {
	var writes []diskWrite
	for _, c := range changes {
		isOnDisk := slices.ContainsFunc(mountPoints, func(dir string) bool { return strings.HasPrefix(c.Path, dir+"/") })
		if isOnDisk && c.New.Kind == change.File {
			writes = append(writes, diskWrite{c.Path, c.Old, c.New.Fingerprint()})
		}
	}
	text, err := json.Marshal(writes)
	if err != nil {
		return nil, err
	}
	log := change.NewFile(0o600, string(text))
	err = n.tree().Write([]change.Change{{Path: diskUndoFile, New: log}})
	return append(changes, change.Change{Path: diskUndoFile, Old: log}), err
}

// undoDiskWrites comes AFTER the disks are mounted. It leaves a file that somebody has changed since.
func (n *Node) undoDiskWrites() error {
	writes, log, err := lookupRecord[[]diskWrite](n.tree(), diskUndoFile)
	if err != nil || log.Kind == change.Absent {
		return err
	}
	var undo []change.Change
	for _, w := range writes {
		now, err := n.tree().Lookup(w.Path)
		if err == nil && now.Fingerprint() == w.Written {
			undo = append(undo, change.Change{Path: w.Path, New: w.Old})
		}
	}
	return n.tree().Write(undo)
}
