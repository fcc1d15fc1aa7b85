package datarecord

import (
	"maps"
	"slices"
)

// Service returns the record, also of a file that release 0.8.0 has written.
func (f File) Service() Service {
	if len(f.Record.Places) > 0 {
		return f.Record
	}
	for _, path := range slices.Sorted(maps.Keys(f.Disks)) {
		f.Record.Places = append(f.Record.Places, Entry{Name: path, Path: path, MountPoint: f.Disks[path], State: Present})
	}
	return f.Record
}
