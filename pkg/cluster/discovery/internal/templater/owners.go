package templater

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// Package provision writes these files. It imports this one, to check configs.
const (
	ownRecord    = "/var/lib/corebox/config/applied.json"
	groupRecords = "/var/lib/corebox/config/groups.json"
)

type applied struct {
	Record struct {
		Original map[string]struct{} `json:"original"`
		Appended map[string][]byte   `json:"appended"`
	} `json:"record"`
}

// Owners knows the files that a node's configs write, which no template may replace.
type Owners struct {
	Root local.Root

	read  [2]fs.FileInfo    // of the records
	paths map[string]string // to the name of the config
}

// Check fails if a config writes the destination, which includes Root.
func (o *Owners) Check(destination string) error {
	if err := o.refresh(); err != nil {
		return err
	}
	dir, _ := os.Stat(filepath.Dir(destination)) // a missing directory has no owned file
	for _, path := range slices.Sorted(maps.Keys(o.paths)) {
		if filepath.Base(path) != filepath.Base(destination) {
			continue
		}
		if other, err := os.Stat(o.Root.Path(filepath.Dir(path))); err == nil && os.SameFile(dir, other) {
			return fmt.Errorf("conflict: %s sets the DESTINATION, %s", o.paths[path], path)
		}
	}
	return nil
}

// refresh reads the records if they have changed. They hold whole configs, so they can be large.
func (o *Owners) refresh() error {
	var now [2]fs.FileInfo
	for i, path := range []string{ownRecord, groupRecords} {
		now[i], _ = os.Stat(o.Root.Path(path)) // reading it reports the error
	}
	if o.paths != nil && slices.EqualFunc(now[:], o.read[:], func(a, b fs.FileInfo) bool {
		bothAbsent := a == nil && b == nil
		unchanged := os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size()
		return bothAbsent || unchanged
	}) {
		return nil
	}
	own, err := jsonfile.ReadOptional[applied](o.Root.Path(ownRecord))
	if err != nil {
		return err
	}
	groups, err := jsonfile.ReadOptional[map[string]applied](o.Root.Path(groupRecords))
	if err != nil {
		return err
	}
	o.read, o.paths = now, map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		o.add(groups[name], "group "+name)
	}
	o.add(own, "the node's own config")
	return nil
}

func (o *Owners) add(a applied, owner string) {
	for path := range a.Record.Original {
		o.paths[path] = owner
	}
	for path := range a.Record.Appended {
		o.paths[path] = owner
	}
}
