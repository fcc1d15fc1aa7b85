package inventory

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/containerfs"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// straysDir, in a group's directory, has a directory SERVICE.ID for each removed container whose files were kept.
const straysDir = "strays"

// Strays are the files in a container's own layer that were meant for a volume. They are those that look like data while
// one of its places is empty, and those at a path where its successor gets a mount.
type Strays struct {
	container     *state.Container
	hasEmptyPlace bool
	newTargets    []string
	keepsData     bool // see WithData
}

// StraysOf takes a container, and the targets of its successor's writable mounts.
func StraysOf(c *state.Container, nextTargets []string) Strays {
	isOfNoConcern := func(target string) bool {
		return slices.Contains(c.Targets, path.Clean(target)) || project.IsScratchPath(path.Clean(target))
	}
	return Strays{container: c, hasEmptyPlace: len(observe.EmptyPlaces(c.Mounts)) > 0, newTargets: state.Without(nextTargets, isOfNoConcern)}
}

// WithData adds the files that look like data, whatever the container's places have.
func (s Strays) WithData() Strays {
	s.keepsData = true
	return s
}

// MayExist is false for most containers, which then need no further look.
func (s Strays) MayExist() bool { return s.hasEmptyPlace || s.keepsData || len(s.newTargets) > 0 }

// Keep returns the directory that has the strays of a stopped container from now on, or "" if there are none. It may be repeated.
func (s Strays) Keep(ctx context.Context, l project.Local, inspected container.InspectResponse) (string, error) {
	files := containerfs.Of(inspected, s.container.Mounts)
	var targets []string
	for _, target := range s.newTargets {
		targets = append(targets, files.Resolve(target))
	}
	isAtTarget := func(name string) bool {
		return slices.ContainsFunc(targets, func(target string) bool { return spec.Overlap(target, name) })
	}
	hasFiles := false
	files.Walk(ctx, isAtTarget, func(name string, _ fs.FileInfo) { hasFiles = hasFiles || isAtTarget(name) })
	hasData := false
	if s.hasEmptyPlace || s.keepsData {
		found, isPartial := findUnmounted(ctx, files, s.container.Mounts)
		hasData = len(found) > 0 || isPartial && s.hasEmptyPlace
	}
	if !hasFiles && !hasData {
		return "", nil
	}
	if err := os.MkdirAll(l.Path(straysDir), 0o700); err != nil {
		return "", err
	}
	dir := straysPath(l, s.container)
	err := files.Export(ctx, dir, func(name string, isDir bool) bool {
		isInData := dataDirOf(name) != "" // where a database has its log, for example
		return isAtTarget(name) || hasData && (!isDir || isInData || mayHaveData(name))
	})
	if err != nil {
		return "", err
	}
	return dir, atomicfile.SyncAll(dir)
}

func straysPath(l project.Local, c *state.Container) string {
	return l.Path(straysDir, fmt.Sprintf("%s.%.12s", c.Service, c.ID))
}

// ForgetStrays deletes what Keep has kept of a container that comes back, and so has those files itself.
func ForgetStrays(l project.Local, c *state.Container) error { return os.RemoveAll(straysPath(l, c)) }

// addStrays lists what Keep has kept of a project. While its service is assigned, that may have what the data in use lacks.
func (s *survey) addStrays(f *state.Facts) {
	dir := observe.RealPath(f.Local.Path(straysDir))
	entries, _ := os.ReadDir(dir) // what cannot be listed cannot be deleted
	for _, entry := range entries {
		info, err := entry.Info()
		if err != nil { // it has just been deleted
			continue
		}
		service, name := strings.TrimSuffix(entry.Name(), path.Ext(entry.Name())), path.Join(dir, entry.Name())
		s.items = append(s.items, item{Stored: project.Stored{
			Group: f.Local.Group, Services: []string{service}, Path: name, Displaced: f.Includes(service),
			Name: fmt.Sprintf("the files of a container of %s (%s), in %s", service, runs.Format(info.ModTime()), name),
		}})
	}
}
