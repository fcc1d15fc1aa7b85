package shipping

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds the changes that a project can make to a mount without touching what a service has written there,
// as when code is edited beside uploads, a cache or a database.

// mergeable returns the files of a mount that a merge writes or deletes. It returns none if the service has a part in
// any file whose content the project has changed.
func (s *Tree) mergeable(source string) (names []string) {
	changed, dropped := s.differences(source)
	if s.adopted[source] != "" {
		return nil
	}
	root, err := s.openRoots()
	if err != nil {
		return nil
	}
	defer root.close()
	if slices.ContainsFunc(changed, func(name string) bool { return !s.isFree(root, name) }) {
		return nil
	}
	for _, name := range dropped { // a revert takes back what its trial has added
		if !s.isTrial() && s.overwrites[source][name] != "" && s.isFree(root, name) {
			changed = append(changed, name)
		}
	}
	hasEdits := len(changed) > 0
	for name, wanted := range s.wanted { // the directories of the new files, and the files with another mode
		if wanted == s.receipts[name] || s.sourceOf(name) != source || slices.Contains(changed, name) {
			continue
		}
		_, err := root.Lstat(name)
		isNewDir := isDirReceipt(wanted) && s.receipts[name] == "" && errors.Is(err, fs.ErrNotExist)
		hasNewMode := !isDirReceipt(wanted) && !project.IsDatabaseFile(name) // a database may be open
		if isNewDir && hasEdits || hasNewMode && s.isFree(root, name) {
			changed = append(changed, name)
		}
	}
	return changed
}

// isFree reports whether a file is only the project's: it is as it was delivered, or it is new among other such files.
func (s *Tree) isFree(root roots, name string) bool {
	_, err := root.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return s.receipts[name] == "" && s.mayAdd(root, name)
	}
	wasDir := s.receipts[name] != "" && isDirReceipt(s.receipts[name])
	isWithheld := slices.Contains(s.reopened, name)
	isData := s.isCededDatabase(name) && !isAsWritten(root, name, s.wanted[name])
	return !wasDir && !isWithheld && !isData && s.isDelivered(root, name) && !s.hasJournal(root, name)
}

// mayAdd refuses a new file in a directory that has only the service's files, and a journal for such a file. A file
// such as .gitkeep does not make a directory the project's.
func (s *Tree) mayAdd(root roots, name string) bool {
	dir := path.Dir(name)
	entries, err := root.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) && spec.IsBelow(s.sourceOf(name), dir) {
		return s.receipts[dir] == "" && s.mayAdd(root, dir)
	}
	for other := range s.receipts { // which the service may have deleted
		if path.Dir(other) == dir && strings.HasPrefix(name, other) && !s.isDelivered(root, other) {
			return false
		}
	}
	hasOurs, hasTheirs := false, false
	for _, entry := range entries {
		other := path.Join(dir, entry.Name())
		switch {
		case entry.IsDir():
			hasTheirs = hasTheirs || s.wanted[other] == ""
		case s.isDelivered(root, other):
			hasOurs = hasOurs || !strings.HasPrefix(entry.Name(), ".")
		case strings.HasPrefix(name, other), strings.HasPrefix(other, name):
			return false
		default:
			hasTheirs = true
		}
	}
	return err == nil && (hasOurs || !hasTheirs)
}
