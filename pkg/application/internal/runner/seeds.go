package runner

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// seeds are the project's files in the mounts that a service can write to, or once could. Such a mount
// follows the project only until the service has written to it. From then on it is the service's as a
// whole, because a file that is added beside a database can ruin it as well as one that replaces it.
type seeds struct {
	local    project.Local
	restores bool
	receipts map[string]string
	wanted   map[string]string // the fingerprints, by path

	sources     []string // of all relative bind mounts
	writable    []string
	used        []string // those of writable that a container has had
	mountPoints map[string]bool
	written     map[string]bool // what isWritten has found
}

// seeds looks at the files anew.
func (v *survey) seeds() *seeds {
	s := &seeds{local: v.local, restores: v.restores, receipts: readReceipts(v.local), wanted: map[string]string{}, mountPoints: v.mountPoints(), written: map[string]bool{}}
	for _, r := range v.records {
		s.used = append(s.used, r.Writable...)
	}
	for _, name := range v.reopened() {
		delete(s.receipts, name)
	}
	s.sources, s.writable = slices.Clone(s.used), slices.Clone(s.used)
	for _, one := range slices.Backward(v.services) {
		maps.Copy(s.wanted, one.fingerprints())
		for _, entry := range one.volumes() {
			name, isShipped := strings.CutPrefix(entry.Source, filesPrefix)
			if isShipped {
				s.sources = append(s.sources, name)
			}
			if isShipped && !entry.ReadOnly {
				s.writable = append(s.writable, name)
			}
		}
	}
	return s
}

// sourceOf returns the innermost mount that has a file, or "" if no service could ever write to the file.
func (s *seeds) sourceOf(name string) (source string) {
	if !slices.ContainsFunc(s.writable, func(dir string) bool { return isBelow(dir, name) }) {
		return ""
	}
	for _, other := range s.sources {
		if isBelow(other, name) && len(other) > len(source) {
			source = other
		}
	}
	return source
}

// sourcesOf returns the mounts that a service has seeds in.
func (s *seeds) sourcesOf(one service) []string {
	sources := map[string]bool{}
	for _, f := range one.Files {
		sources[s.sourceOf(f.Path)] = true
	}
	delete(sources, "")
	return slices.Sorted(maps.Keys(sources))
}

// isReadOnly reports whether a file is in a mount, and in none that a service could ever write to.
func (s *seeds) isReadOnly(name string) bool {
	return s.sourceOf(name) == "" && slices.ContainsFunc(s.sources, func(source string) bool { return isBelow(source, name) })
}

// editedByHand returns the read-only files of a service that differ on the node, and that the project has not changed.
func (s *seeds) editedByHand(one service) (names []string) {
	root, err := os.OpenRoot(s.local.Path(project.FilesDir))
	if err != nil {
		return nil
	}
	defer func() { _ = root.Close() }() // it is only a directory
	for _, f := range one.Files {
		if s.isReadOnly(f.Path) && s.receipts[f.Path] == s.wanted[f.Path] && !s.isDelivered(root, f.Path) {
			names = append(names, f.Path)
		}
	}
	return names
}

// isWritten reports whether a mount has a file more, less or other than was delivered. In doubt it has.
func (s *seeds) isWritten(source string) bool {
	written, known := s.written[source]
	if !known {
		written = s.inspect(source) != nil
		s.written[source] = written
	}
	return written
}

func (s *seeds) inspect(source string) error {
	root, err := os.OpenRoot(s.local.Path(project.FilesDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // it is only a directory
	info, err := root.Lstat(source)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	isOwn := func(name string) bool { return isBelow(source, name) && len(s.sourceOf(name)) <= len(source) }
	for name, receipt := range s.receipts {
		isMountPoint := name == source && info.IsDir() // the engine makes one for a file that is missing
		if isOwn(name) && !isDirReceipt(receipt) && !isMountPoint && !s.isDelivered(root, name) {
			return errWritten
		}
	}
	base := bindLocation(root.Name())
	return fs.WalkDir(root.FS(), source, func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case !isOwn(name) && entry.IsDir():
			return fs.SkipDir
		case isOwn(name) && isContent(entry) && !s.mountPoints[path.Join(base, name)] && !s.isDelivered(root, name):
			return errWritten
		}
		return nil
	})
}

// isDelivered also takes the file of a delivery that was cut short.
func (s *seeds) isDelivered(root *os.Root, name string) bool {
	return slices.ContainsFunc([]string{s.receipts[name], s.wanted[name]}, func(receipt string) bool { return receipt != "" && isAsWritten(root, name, receipt) })
}

// differences returns the files of a mount that the project has changed or added since the last delivery, and those that it has dropped.
func (s *seeds) differences(source string) (changed, dropped []string) {
	for _, name := range slices.Sorted(maps.Keys(s.wanted)) {
		if s.sourceOf(name) == source && !isDirReceipt(s.wanted[name]) && contentOf(s.wanted[name]) != contentOf(s.receipts[name]) {
			changed = append(changed, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.receipts)) {
		if s.sourceOf(name) == source && !isDirReceipt(s.receipts[name]) && s.wanted[name] == "" {
			dropped = append(dropped, name)
		}
	}
	return changed, dropped
}

// A treatment is what a delivery does to a mount.
type treatment int

const (
	update treatment = iota
	leave
	adopt    // leave it, and count the project's files as delivered
	withhold // adopt it until a consent replaces those files
)

// treat takes the services, because one's consent counts for all that share a mount.
func (s *seeds) treat(source string, services []service) treatment {
	if source == "" || !s.isWritten(source) {
		return update
	}
	for _, one := range services {
		switch {
		case one.consent == project.Consent{}, !slices.Contains(s.sourcesOf(one), source):
		case one.consent.KeepFiles:
			return withhold
		case one.consent.ReplaceFiles:
			return update
		}
	}
	if s.restores && s.canTakeBack(source) {
		return update
	}
	hasReceipts := slices.ContainsFunc(slices.Collect(maps.Keys(s.receipts)), func(name string) bool { return isBelow(source, name) })
	wasUsed := slices.ContainsFunc(s.used, func(dir string) bool { return isBelow(dir, source) || isBelow(source, dir) })
	if !hasReceipts && !wasUsed { // an operator has copied it from another node
		return adopt
	}
	return leave
}

// wouldChange reports whether a delivery writes to a mount that the service may be writing to.
func (s *seeds) wouldChange(one service, services []service) bool {
	return slices.ContainsFunc(s.sourcesOf(one), func(source string) bool {
		changed, dropped := s.differences(source)
		return len(changed)+len(dropped) > 0 && s.treat(source, services) == update
	})
}

func (s *seeds) problems(one service, services []service) (problems []project.Problem) {
	for _, source := range s.sourcesOf(one) {
		changed, dropped := s.differences(source)
		if len(changed)+len(dropped) == 0 {
			continue
		}
		p := project.Problem{Service: one.Name}
		switch treatment := s.treat(source, services); {
		case treatment == update:
			continue
		case treatment != leave && len(changed) > 0:
			p.Text = fmt.Sprintf("keeps %s as it is on the node, and does not get the project's %s", describeShipped(source), describeFiles(changed))
		case len(changed) == 0:
			p.Text = fmt.Sprintf("has written to %s, so nothing there is deleted, although the project no longer has %s", describeShipped(source), describeFiles(dropped))
		default:
			p.Fatal = true
			changed = slices.Compact(slices.Sorted(slices.Values(slices.Concat(changed, s.withheldIn(source))))) // all that it would overwrite
			p.Text = fmt.Sprintf("has written to %s, and the project now differs in %s; keep what the node has with --keep-files %s, or overwrite it with --replace-files %[3]s",
				describeShipped(source), describeFiles(changed), one.Name)
		}
		problems = append(problems, p)
	}
	return problems
}

// describeShipped returns a path below project.FilesDir as the Compose file has it.
func describeShipped(name string) string {
	top, rest, _ := strings.Cut(name, "/")
	prefix := "."
	var levels int
	if _, err := fmt.Sscanf(top, "parent%d", &levels); err == nil {
		prefix = strings.Repeat("../", levels)
	}
	if top == "home" {
		prefix = "~"
	}
	return strings.TrimSuffix(strings.TrimSuffix(prefix, "/")+"/"+rest, "/")
}

func describeFiles(names []string) string {
	const most = 3
	var shown []string
	for _, name := range names[:min(len(names), most)] {
		shown = append(shown, describeShipped(name))
	}
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(shown, ", "), len(names)-most)
	}
	return strings.Join(shown, ", ")
}
