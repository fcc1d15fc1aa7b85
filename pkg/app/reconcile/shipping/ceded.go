package shipping

import (
	"path"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A comparison of files cannot tell the project's files from data of which the workstation has a copy. So the project
// cedes a writable mount to its service for good when a move or a restore fills it, when a deploy still mounts a
// directory that the project no longer has, and when a deploy brings a copy of what the service has written.
// A ceded mount counts as written, and none of its files is ever deleted.

// findCeded returns the locations of the ceded mounts, by their sources.
func (s *Tree) findCeded(r state.Record) map[string]string {
	base, _ := filepath.EvalSymlinks(s.local.Path()) // without it there are no files
	ceded := map[string]string{}
	for _, source := range s.writable {
		location := path.Join(base, project.FilesDir, source)
		switch {
		case r.IsCeded(location):
			ceded[source] = location
		case !s.isTrial(), r.HasJustArrived(location): // what arrives has no receipts, and its old node has said whose it is
		case s.hasLeftProject(source), s.bringsCopyOfData(source):
			ceded[source] = location
		}
	}
	return ceded
}

// bringsCopyOfData reports whether the project has taken a file from a service's directory, or its database.
func (s *Tree) bringsCopyOfData(source string) bool {
	changed, _ := s.differences(source)
	isConfig := func(name string) bool { return name == source && !project.IsDatabaseFile(name) }
	return len(s.alreadyThere(state.Without(changed, isConfig))) > 0
}

// alreadyThere returns the files that the node has as the project wants them, although no delivery has written them so.
func (s *Tree) alreadyThere(names []string) []string {
	root, err := s.openRoots()
	if err != nil {
		return nil
	}
	defer root.close()
	return state.Without(names, func(name string) bool {
		isOfDelivery := s.intents[name] != "" || contentOf(s.delivered[name]) == contentOf(s.wanted[name])
		return isOfDelivery || !isAsWritten(root, name, s.wanted[name])
	})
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
