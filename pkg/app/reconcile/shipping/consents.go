package shipping

import (
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file carries out --keep-files and --replace-files, so that a revert can take them back.

// noteOverwrites must come BEFORE a trial delivers a service's files.
func (s delivery) noteOverwrites(one spec.Service) error {
	if !s.isTrial() {
		return nil
	}
	for _, source := range s.sourcesOf(one) {
		changed, dropped := s.differences(source)
		var names []string
		switch treatment := s.treat(source); {
		case treatment == state.Merge:
			copies := s.alreadyThere(changed) // which no revert may delete
			names = state.Without(changed, func(name string) bool { return slices.Contains(copies, name) })
		case treatment == state.Update && s.IsWritten(source):
			names = slices.Concat(changed, dropped)
		}
		// Once a trial has dropped a file and left it on the node, no revert may take it for the addition of a failed revision.
		isOutdated := slices.ContainsFunc(dropped, func(name string) bool { return s.overwrites[source][name] != "" })
		if len(names) == 0 && !isOutdated {
			continue
		}
		s.overwrites[source] = map[string]string{}
		for _, name := range names {
			s.overwrites[source][name] = s.wanted[name]
		}
		if err := state.Write(s.local, overwritesFile, spec.Encode(s.overwrites)); err != nil {
			return err
		}
	}
	return nil
}

// canTakeBack reports whether a mount differs from the project only by an overwrite that the service has not built on.
func (s *Tree) canTakeBack(source string) bool {
	changed, dropped := s.differences(source)
	overwritten, names := s.overwrites[source], slices.Concat(changed, dropped)
	root, err := s.openRoots()
	if err != nil {
		return false
	}
	defer root.close()
	for _, name := range names {
		receipt, wasOverwritten := overwritten[name]
		_, absent := root.Lstat(name)
		isUntouched := absent != nil
		if receipt != "" {
			isUntouched = isAsWritten(root, name, receipt)
		}
		if !wasOverwritten || !isUntouched || s.hasJournal(root, name) {
			return false
		}
	}
	return len(names) > 0
}

// hasJournal looks for a file such as app.db-wal, in which a database keeps its changes to app.db.
func (s *Tree) hasJournal(root roots, name string) bool {
	entries, _ := root.ReadDir(path.Dir(name)) // a deletion may have taken the directory
	return slices.ContainsFunc(entries, func(entry fs.DirEntry) bool {
		other := path.Join(path.Dir(name), entry.Name())
		return other != name && strings.HasPrefix(other, name) && !strings.HasSuffix(other, ".replaced") && !s.isDelivered(root, other)
	})
}

// withheldIn returns the files of a mount that the project still has.
func (s *Tree) withheldIn(source string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.withheld)), func(name string) bool {
		return s.withheld[name].Released || s.sourceOf(name) != source || s.wanted[name] == ""
	})
}

// accept gives receipts to the files that count as delivered without being written.
func (s delivery) accept(root roots, receipts map[string]string, selects func(name string) bool) error {
	wasEmpty := len(s.withheld) == 0
	if s.isTrial() { // the trial of another document makes a release final
		maps.DeleteFunc(s.withheld, func(_ string, w withholding) bool { return w.Released && w.Document != s.Document })
	}
	for name, f := range s.files {
		treatment := s.treat(name)
		countsAsDelivered := treatment == state.Accept || treatment == state.Withhold || treatment == state.Receive
		if !selects(name) || !countsAsDelivered {
			continue
		}
		isNews := treatment == state.Receive || treatment == state.Withhold && contentOf(receipts[name]) != contentOf(fingerprint(f))
		if isNews && !f.Mode.IsDir() && !isAsWritten(root, name, fingerprint(f)) {
			s.withheld[name] = withholding{}
		}
		receipts[name] = fingerprint(f)
	}
	if wasEmpty && len(s.withheld) == 0 {
		return nil
	}
	return state.Write(s.local, withheldFile, spec.Encode(s.withheld))
}

// deliverFile is writeFile, which also records what becomes of a withheld file.
func (s delivery) deliverFile(root roots, f project.File, receipt string) error {
	w, isListed := s.withheld[f.Path]
	takesBack := w.Released && slices.Contains(s.reopened, f.Path)
	wasAbsent := takesBack && s.replaced[f.Path].Receipt != fingerprint(f)
	var err error
	if wasAbsent {
		err = root.Remove(f.Path)
	} else {
		err = s.writeFile(root, f, receipt)
	}
	switch {
	case err != nil, !isListed:
		return err
	case takesBack:
		s.withheld[f.Path] = withholding{}
	case slices.Contains(s.reopened, f.Path):
		s.withheld[f.Path] = withholding{Released: true, Document: s.Document}
	default:
		delete(s.withheld, f.Path)
	}
	return state.Write(s.local, withheldFile, spec.Encode(s.withheld))
}
