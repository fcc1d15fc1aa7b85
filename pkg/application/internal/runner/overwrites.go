package runner

import (
	"encoding/json"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// overwritesFile has what the last --replace-files has made of each file, by mount: a receipt, or "" for a deletion.
const overwritesFile = "overwritten.json"

func readOverwrites(l project.Local) map[string]map[string]string {
	all := map[string]map[string]string{}
	text, _ := os.ReadFile(l.Path(overwritesFile)) // without it, a revert leaves the files
	_ = json.Unmarshal(text, &all)
	return all
}

// noteOverwrites must come BEFORE a trial delivers a service's files.
func (s *seeds) noteOverwrites(one service, services []service) error {
	all := readOverwrites(s.local)
	for _, source := range s.sourcesOf(one) {
		changed, dropped := s.differences(source)
		names := slices.Concat(changed, dropped)
		if len(names) == 0 || !s.isWritten(source) || s.treat(source, services) != update {
			continue
		}
		all[source] = map[string]string{}
		for _, name := range names {
			all[source][name] = s.wanted[name]
		}
		if err := writeIfChanged(s.local.Path(overwritesFile), encode(all)); err != nil {
			return err
		}
	}
	return nil
}

// canTakeBack reports whether a mount differs from the project only by an overwrite that the service has not built on.
func (s *seeds) canTakeBack(source string) bool {
	changed, dropped := s.differences(source)
	overwritten, names := readOverwrites(s.local)[source], slices.Concat(changed, dropped)
	root, err := os.OpenRoot(s.local.Path(project.FilesDir))
	if err != nil {
		return false
	}
	defer func() { _ = root.Close() }() // it is only a directory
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
func (s *seeds) hasJournal(root *os.Root, name string) bool {
	entries, _ := fs.ReadDir(root.FS(), path.Dir(name)) // a deletion may have taken the directory
	return slices.ContainsFunc(entries, func(entry fs.DirEntry) bool {
		other := path.Join(path.Dir(name), entry.Name())
		return other != name && strings.HasPrefix(other, name) && !strings.HasSuffix(other, ".replaced") && !s.isDelivered(root, other)
	})
}
