package datarecord

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

const (
	// FilePrefix + SERVICE, in a group's directory, is a File among other keys. The node's planner writes it.
	FilePrefix = "places."
	// DebtsFile has the cluster's debts as Groups, for as long as there are any. noded writes it.
	DebtsFile = "/var/lib/corebox/owed.json"
)

// A File is a service's record as its node stores it.
type File struct {
	Record Service `json:"record,omitzero"`
	// Disks has the mount point of each path on a disk of its own. A stored file may have only this key.
	Disks map[string]string `json:"disks,omitempty"`
}

// ReadDebts returns nil for a node whose cluster has none.
func ReadDebts(root string) (debts Groups, err error) {
	return readJSON[Groups](filepath.Join(root, DebtsFile))
}

// Read returns what a node's planner has stored of a service, which is the zero value before its first plan.
func Read(l projectdir.Local, service string) (Service, error) {
	file, err := readJSON[File](l.Path(FilePrefix + service))
	return file.Service(), err
}

// ReadWithDebt is Read with the debt that the planner has yet to take up. With an error it returns what it could read.
func ReadWithDebt(l projectdir.Local, service string) (Service, error) {
	record, unread := Read(l, service)
	debts, err := ReadDebts(l.Root)
	return record.With(debts[l.Group][service]), errors.Join(unread, err)
}

func readJSON[T File | Groups](name string) (value T, err error) {
	err = jsonfile.Read(name, &value)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return value, fmt.Errorf("cannot read %s: %w", name, err)
	}
	return value, nil
}
