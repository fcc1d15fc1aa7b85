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

	"github.com/corebox-os/corebox/pkg/app/backup/containerfs"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// straysDir, in a group's directory, has a directory SERVICE.ID for each removed container whose files were kept.
const straysDir = "strays"

// Strays are the files in a container's own layer that belong in a volume: its databases, its directories for data, and the files
// at a path where its successor gets a mount.
type Strays struct {
	container     *state.Container
	hasEmptyPlace bool
	isThorough    bool
	newTargets    []string
}

// StraysOf takes a container, and the targets of its successor's writable mounts. With isThorough, or beside an empty place, any other
// large directory counts too. Otherwise that is mostly generated, and would pile up with each deploy.
func StraysOf(c *state.Container, nextTargets []string, isThorough bool) Strays {
	isOfNoConcern := func(target string) bool {
		return slices.Contains(c.Targets, path.Clean(target)) || project.IsScratchPath(path.Clean(target))
	}
	return Strays{c, len(observe.EmptyPlaces(c.Mounts)) > 0, isThorough, state.Without(nextTargets, isOfNoConcern)}
}

// Keep returns the directory that has the strays of a stopped container from now on, or "" if there are none. It may be repeated.
func (s Strays) Keep(ctx context.Context, l projectdir.Local, inspected container.InspectResponse) (string, error) {
	files := containerfs.Of(inspected, s.container.Mounts)
	targets := lists.Map(s.newTargets, files.Resolve)
	isAtTarget := func(name string) bool {
		return slices.ContainsFunc(targets, func(target string) bool { return spec.Overlap(target, name) })
	}
	hasFiles := false
	files.Walk(ctx, isAtTarget, func(name string, _ fs.FileInfo) { hasFiles = hasFiles || isAtTarget(name) })
	found, isPartial := findUnmounted(ctx, thoroughWalk, files, s.container.Mounts, disposableOf(l, s.container.Service)...)
	counts := func(u unmounted) bool { return u.isCertain || s.isThorough || s.hasEmptyPlace }
	hasData := slices.ContainsFunc(found, counts) || isPartial
	if !hasFiles && !hasData {
		return "", nil
	}
	if err := os.MkdirAll(l.Path(straysDir), 0o700); err != nil {
		return "", err
	}
	dir := straysPath(l, s.container.Service, s.container.ID)
	err := files.Export(ctx, dir, func(name string, isDir bool) bool {
		isInData := dataDirOf(name) != "" // where a database has its log, for example
		return isAtTarget(name) || hasData && (!isDir || isInData || mayHaveData(name))
	})
	if err != nil {
		return "", err
	}
	return dir, atomicfile.SyncAll(dir)
}

func straysPath(l projectdir.Local, service, id string) string {
	return l.Path(straysDir, fmt.Sprintf("%s.%.12s", service, id))
}

// disposableOf returns the paths that the assigned definition of a service calls disposable.
func disposableOf(l projectdir.Local, service string) []string {
	request, _ := observe.Assigned(l, spec.Repair) // in doubt all files count
	if s, isAssigned := request.Find(service); isAssigned {
		return s.Disposable
	}
	return nil
}

// ForgetStrays deletes what Keep has kept of a container that comes back, and so has those files itself.
func ForgetStrays(l projectdir.Local, c *state.Container) error {
	return os.RemoveAll(straysPath(l, c.Service, c.ID))
}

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
