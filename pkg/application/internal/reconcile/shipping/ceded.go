package shipping

import (
	"path"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/application/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/internal/app/project"
)

// A comparison of files cannot tell the project's files from data of which the workstation has a copy. So the project
// cedes a writable mount to its service for good when a move or a restore fills it, and when a deploy still mounts a
// directory that the project no longer has. A ceded mount counts as written, and none of its files is ever deleted.

// findCeded returns the locations of the ceded mounts, by their sources.
func (s *Tree) findCeded(r state.Record) map[string]string {
	base, _ := filepath.EvalSymlinks(s.local.Path()) // without it there are no files
	ceded := map[string]string{}
	for _, source := range s.writable {
		location := path.Join(base, project.FilesDir, source)
		if r.IsCeded(location) || s.isTrial() && s.hasLeftProject(source) {
			ceded[source] = location
		}
	}
	return ceded
}

// hasLeftProject reports whether a service can still write to a directory that the project has filled, and no longer has.
func (s *Tree) hasLeftProject(source string) bool {
	writesToIt := func(one spec.Service) bool {
		return slices.ContainsFunc(one.VolumeEntries(), func(entry spec.VolumeEntry) bool {
			return entry.Source == spec.FilesPrefix+source && !entry.ReadOnly
		})
	}
	if s.wanted[source] != "" || !slices.ContainsFunc(s.Services, writesToIt) {
		return false
	}
	_, dropped := s.differences(source)
	return len(dropped) > 0
}

func (s *Tree) isCeded(name string) bool { return s.ceded[s.sourceOf(name)] != "" }

// isCededDatabase reports whether a file is data even if it equals the project's file, which is then a copy of it.
func (s *Tree) isCededDatabase(name string) bool {
	return s.isCeded(name) && project.IsDatabaseFile(name)
}

// remove takes away a file that the project no longer has, and reports whether it stays. In a ceded mount, where only
// --replace-files gets this far in a trial, the file is set aside.
func (s delivery) remove(root roots, name, receipt string) (stays bool, err error) {
	if !s.isTrial() || !s.isCeded(name) || isDirReceipt(receipt) || !isAsWritten(root, name, receipt) {
		return removeUnchanged(root, name, receipt), nil
	}
	info, err := root.Lstat(name)
	if err != nil {
		return true, err
	}
	return false, s.setAside(root.beside(name), name, receipt, info.ModTime().Unix())
}
