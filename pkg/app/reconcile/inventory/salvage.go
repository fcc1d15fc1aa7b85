package inventory

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/containerfs"
	"github.com/corebox-os/corebox/pkg/app/backup/dbfile"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

// This file puts what Keep has kept of a container into the mounts of its service, for `appctl salvage`.

// A Salvage takes the files at one path of a leftover to one place.
type Salvage struct {
	Place    spec.MountedPlace
	leftover string
	from     string   // a directory, whose content goes, or a file, which goes with its journals
	inner    []string // the paths that belong to other places
}

// FindSalvages chooses the one leftover of a service whose name has a beginning, and that has files for some places.
// Those files are at the places' targets, unless from names another path.
func FindSalvages(ctx context.Context, l projectdir.Local, service, name, from string, places []spec.MountedPlace) (all []Salvage, err error) {
	entries, _ := os.ReadDir(l.Path(straysDir)) // there may be none
	var choices []string
	for _, entry := range entries {
		info, err := entry.Info()
		isOfService := strings.TrimSuffix(entry.Name(), path.Ext(entry.Name())) == service
		if err != nil || !isOfService || !strings.HasPrefix(entry.Name(), name) {
			continue
		}
		if some := salvagesOf(ctx, l.Path(straysDir, entry.Name()), from, places); len(some) > 0 {
			all, choices = some, append(choices, fmt.Sprintf("%s (%s)", entry.Name(), runs.Format(info.ModTime())))
		}
	}
	switch {
	case len(choices) > 1:
		return nil, fmt.Errorf("several leftovers have such files; choose one with --leftover: %s", strings.Join(choices, ", "))
	case len(choices) == 0 && from != "":
		return nil, fmt.Errorf("no such leftover of a container of service %s has %s; 'appctl leftovers' lists them", service, from)
	case len(choices) == 0:
		const format = "no such leftover of a container of service %s has files at the path of one of its mounts; deploy it with a volume at their path, or add the operands PATH and MOUNT"
		return nil, fmt.Errorf(format, service)
	}
	return all, nil
}

func salvagesOf(ctx context.Context, leftover, from string, places []spec.MountedPlace) (all []Salvage) {
	kept := containerfs.OfDir(leftover)
	targets := lists.Map(places, func(p spec.MountedPlace) string { return p.Target })
	for _, place := range places {
		switch {
		case from == "" && hasFiles(ctx, kept, place.Target):
			all = append(all, Salvage{place, leftover, place.Target, targets})
		case from != "" && kept.Stat(from) != nil:
			all = append(all, Salvage{place, leftover, from, nil})
		}
	}
	return all
}

// String says what goes where.
func (s Salvage) String() string {
	return fmt.Sprintf("%s of the leftover %s to %s, at %s", s.from, path.Base(s.leftover), s.Place, s.Place.Target)
}

// Stage copies the files to an empty directory on the place's file system.
func (s Salvage) Stage(ctx context.Context, staging string) error {
	kept := containerfs.OfDir(s.leftover)
	if info := kept.Stat(s.from); info != nil && info.IsDir() {
		return kept.Copy(ctx, s.from, staging, func(name string, _ bool) bool { return !slices.Contains(s.inner, name) })
	}
	wanted := append(dbfile.Companions(s.from), s.from)
	return kept.Copy(ctx, path.Dir(s.from), staging, func(name string, _ bool) bool { return slices.Contains(wanted, name) })
}

// NewLeftover returns a directory that does not exist yet, for the files that Install replaces.
func NewLeftover(l projectdir.Local, service string) string {
	return straysPath(l, service, strings.ToLower(rand.Text()))
}

// Install gives the place the staged files, and reports whether it had to move others to a leftover. Nothing may write to the place.
func (s Salvage) Install(ctx context.Context, staging, leftover string) (hasReplaced bool, err error) {
	staged, present := containerfs.OfDir(staging), containerfs.OfDir(s.Place.Path)
	var replaced []string
	selects := func(name string, isDir bool) bool {
		isSelected := path.Join(s.Place.Path, name) != staging && isInTheWay(staged, name)
		if isSelected && !isDir {
			replaced = append(replaced, name)
		}
		return isSelected
	}
	if err := present.Export(ctx, path.Join(leftover, s.Place.Target), selects); err != nil {
		return false, err
	}
	if err := atomicfile.SyncAll(leftover); err != nil {
		return false, err
	}
	for _, name := range replaced {
		if err := present.Remove(name); err != nil {
			return true, err
		}
	}
	if err := staged.Export(ctx, s.Place.Path, func(string, bool) bool { return true }); err != nil {
		return true, err
	}
	return len(replaced) > 0, atomicfile.SyncAll(s.Place.Path)
}

// isInTheWay reports whether a staged file has a name, or would be damaged by a file of that name. A database must meet no
// journal of another, and a server's directory no file of another.
func isInTheWay(staged containerfs.FS, name string) bool {
	database := name[:max(0, strings.LastIndex(name, "-"))]
	isJournal := slices.Contains(dbfile.Companions(database), name) && staged.Stat(database) != nil
	if isJournal || staged.Stat(name) != nil {
		return true
	}
	for dir := name; dir != "/"; {
		dir = path.Dir(dir)
		if slices.ContainsFunc(strings.Fields(serverFiles), func(mark string) bool { return staged.Stat(path.Join(dir, mark)) != nil }) {
			return true
		}
	}
	return false
}
