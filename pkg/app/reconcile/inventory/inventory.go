// Package inventory lists the data that projects have on a node, and deletes what nothing uses when an operator
// names it. No plan deletes data.
//
// It runs on a node, in the helper process. Package helper calls it for the verb project.InventoryVerb, and package engine
// before it removes a container.
package inventory

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"golang.org/x/sync/errgroup"

	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const projectLabel = "com.docker.compose.project"

// An item is a volume, a directory or a file.
type item struct {
	project.Stored
	volume string // if the item is a whole volume
	copyOf string // the path of the data that has displaced it
}

// A survey is the node at one moment.
type survey struct {
	volumes    map[string]state.Volume
	containers []container.Summary
	records    map[string]state.Record // by group
	projects   []*state.Facts          // as observe.Places returns them
	items      []item
	used       []string // the real paths that a container or an assigned service mounts
	forUndo    []string // the real paths that were in use before the last restore of an assigned service
}

// parallel is how many trees are walked at once. Each may take seconds.
const parallel = 4

// List returns the data of the groups that a request names.
func List(ctx context.Context, boxd client.APIClient, root string, r project.InventoryRequest) ([]project.Stored, error) {
	s, err := take(ctx, boxd, root)
	if err != nil {
		return nil, err
	}
	if err := s.findStrays(ctx, boxd, r.Group); err != nil {
		return nil, err
	}
	detailed := slices.DeleteFunc(slices.Clone(s.projects), func(f *state.Facts) bool { return !r.Details(f.Local.Group) })
	for _, f := range detailed {
		if err := s.markKinds(ctx, boxd, f); err != nil {
			return nil, err
		}
	}
	var places []project.Stored
	for _, one := range s.items {
		if r.Group == "" || one.Group == r.Group {
			one.IsBorrowed = one.External && slices.ContainsFunc(s.items, func(other item) bool { return other.Path == one.Path && !other.External })
			places = append(places, one.Stored)
		}
	}
	var walks errgroup.Group
	walks.SetLimit(parallel)
	for i, one := range places {
		walks.Go(func() error {
			places[i].Bytes, places[i].AtLeast = measure(one.Path)
			return nil
		})
	}
	outside := make([][]project.Stored, len(detailed))
	for i, f := range detailed {
		walks.Go(func() error {
			inContainers, err := s.containerData(ctx, boxd, f.Local, quickWalk)
			outside[i] = slices.Concat(systemPlaces(f), inContainers, s.unmanaged(f))
			return err
		})
	}
	if err := walks.Wait(); err != nil {
		return nil, err
	}
	return append(places, slices.Concat(outside...)...), nil
}

// findStrays marks the empty places of one group, or of all for "", whose containers have data of their own.
func (s *survey) findStrays(ctx context.Context, boxd client.APIClient, group string) error {
	for _, c := range s.containers {
		owner := c.Labels[project.GroupLabel]
		if group != "" && owner != group {
			continue
		}
		stray, err := observe.FindStray(ctx, boxd, c.ID, s.records[owner].Data[c.Labels[condition.ServiceLabel]].Places)
		if err != nil {
			return err
		}
		if at := s.find(owner, stray.Place.Path); at >= 0 {
			s.items[at].Stray = stray.Bytes
		}
	}
	return nil
}

// take fails if any project cannot be read, because that might use the data of another.
func take(ctx context.Context, boxd client.APIClient, root string) (*survey, error) {
	s := &survey{records: map[string]state.Record{}}
	if err := s.readEngine(ctx, boxd); err != nil {
		return nil, err
	}
	for _, l := range projectdir.Locals(root) {
		if err := s.readProject(ctx, l); err != nil {
			return nil, err
		}
	}
	for i, one := range s.items {
		if one.copyOf != "" { // so that it is kept like its original when those services have left the node
			s.items[i].Services = s.items[s.find(one.Group, one.copyOf)].Services
		}
		isInsideOriginal := one.copyOf != "" && one.External
		s.items[i].Leftover = isInsideOriginal || !s.isUsed(one.Path)
		isCopyOfUsed := one.copyOf != "" && s.isUsed(one.copyOf)
		wasUsed := slices.ContainsFunc(s.forUndo, func(name string) bool { return spec.IsBelow(one.Path, name) })
		s.items[i].Displaced = one.Displaced || isCopyOfUsed || wasUsed && s.items[i].Leftover
	}
	return s, nil
}

func (s *survey) isUsed(name string) bool {
	return slices.ContainsFunc(s.used, func(used string) bool { return spec.Overlap(used, name) })
}

// use leaves out mounts such as /, with which a monitor sees all data.
func (s *survey) use(source string) {
	if source != "" && !spec.IsBelow(source, "/var/lib") {
		s.used = append(s.used, observe.RealPath(source))
	}
}

func (s *survey) readEngine(ctx context.Context, boxd client.APIClient) (err error) {
	s.volumes, err = observe.Volumes(ctx, boxd)
	if err != nil {
		return err
	}
	containers, err := boxd.ContainerList(ctx, client.ContainerListOptions{All: true})
	if err != nil {
		return fmt.Errorf("cannot list the containers: %w", err)
	}
	s.containers = containers.Items
	for _, c := range containers.Items {
		for _, m := range c.Mounts {
			s.use(cmp.Or(s.volumes[m.Name].Path, m.Source))
		}
	}
	return nil
}

func (s *survey) readProject(ctx context.Context, l projectdir.Local) error {
	f, err := observe.Places(ctx, l, s.volumes)
	if err != nil {
		return err
	}
	s.records[l.Group], s.projects = f.Record, append(s.projects, f)
	for _, assigned := range f.Services {
		s.useMounts(f, assigned)
		for _, done := range f.Record.Restores[assigned.Name].Done() {
			for _, paths := range done.InUse {
				s.forUndo = append(s.forUndo, paths...)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(f.Record.Data)) {
		places := slices.Concat(f.Record.Data[name].Places, anonymousVolumes(f.Record.Volumes[name]))
		for _, dir := range f.Record.Data[name].Writable { // also in earlier revisions
			places = append(places, spec.MountedPlace{Source: l.Path(project.FilesDir, dir), Path: observe.RealPath(l.Path(project.FilesDir, dir)), Shipped: dir})
		}
		for _, p := range places {
			one := s.itemAt(l.Group, p)
			one.Services, one.DataNames = []string{name}, []string{f.Definition(name).DataName(p)}
			s.add(one)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.volumes)) {
		if s.volumes[name].Labels[projectLabel] == l.Group {
			s.add(s.itemAt(l.Group, spec.MountedPlace{Volume: name}))
		}
	}
	s.addStrays(f)
	return nil
}

// useMounts is for a service that has no container now, such as a service that runs on a schedule.
func (s *survey) useMounts(f *state.Facts, assigned spec.Service) {
	own := f.Record.Data[assigned.Name].Places
	places := slices.AppendSeq(slices.Clone(own), maps.Values(f.Record.Adopted))
	places = append(places, lists.Map(assigned.Mounts, func(m spec.Mount) spec.MountedPlace { return m.MountedPlace })...)
	for _, v := range assigned.Volumes { // also the volumes of its hooks
		places = append(places, spec.MountedPlace{Volume: v.Name})
	}
	for _, v := range anonymousVolumes(f.Record.Volumes[assigned.Name]) { // a replica that comes back gets its own again
		if slices.ContainsFunc(own, func(p spec.MountedPlace) bool { return p.IsAnonymous() && p.Target == v.Target }) {
			places = append(places, v)
		}
	}
	for _, p := range places {
		s.use(s.itemAt(f.Local.Group, p).Path)
	}
}

// anonymousVolumes includes the volumes that the service no longer mounts.
func anonymousVolumes(volumes state.Volumes) (places []spec.MountedPlace) {
	for _, number := range slices.Sorted(maps.Keys(volumes)) {
		for _, m := range volumes[number] {
			places = append(places, spec.MountedPlace{Volume: m.Source, Target: path.Clean(m.Target)})
		}
	}
	return places
}

// itemAt returns the whole volume for a place that is a part of a volume.
func (s *survey) itemAt(group string, p spec.MountedPlace) item {
	if p.Volume == "" {
		return item{Stored: project.Stored{Group: group, Name: p.String(), Path: p.Path, External: p.Shipped == ""}}
	}
	v := s.volumes[p.Volume]
	isOwn := v.Labels[projectLabel] == group || p.HasGeneratedName()
	stored := project.Stored{Group: group, Name: spec.MountedPlace{Volume: p.Volume}.String(), Path: v.Path, External: !isOwn || v.Options["device"] != ""}
	return item{Stored: stored, volume: p.Volume}
}

// add also adds the copies that moves and restores have displaced.
func (s *survey) add(one item) {
	if at := s.find(one.Group, one.Path); at >= 0 {
		known := &s.items[at]
		known.Services, known.DataNames = slices.Compact(append(known.Services, one.Services...)), slices.Compact(append(known.DataNames, one.DataNames...))
		return
	}
	if !observe.Exists(one.Path) {
		return
	}
	s.items = append(s.items, one)
	s.items = append(s.items, copiesOf(one, path.Dir(one.Path))...)
	for _, inside := range copiesOf(one, path.Join(one.Path, treecopy.LostAndFound)) { // of a mount point
		inside.External = true // the service could replace it with a link while root deletes it
		s.items = append(s.items, inside)
	}
}

func copiesOf(one item, dir string) (copies []item) {
	entries, _ := os.ReadDir(dir) // what cannot be listed cannot be deleted
	for _, entry := range entries {
		stamp, isBeside := strings.CutPrefix(entry.Name(), path.Base(one.Path)+".")
		kind := strings.TrimLeft(stamp, "0123456789")
		if isBeside && (kind == ".replaced" || kind == ".rejected") {
			name := "a " + kind[1:] + " copy of " + one.Name
			if seconds, err := strconv.ParseInt(strings.TrimSuffix(stamp, kind), 10, 64); err == nil {
				name += " (" + runs.Format(time.Unix(seconds, 0)) + ")"
			}
			stored := project.Stored{Group: one.Group, Name: name, Path: path.Join(dir, entry.Name())}
			copies = append(copies, item{Stored: stored, copyOf: one.Path})
		}
	}
	return copies
}

func (s *survey) find(group, name string) int {
	return slices.IndexFunc(s.items, func(one item) bool { return one.Group == group && one.Path == name })
}

// measure returns the space that a tree takes on the disk. It gives up after a while, so that a status stays quick.
func measure(name string) (bytes uint64, isPartial bool) {
	const blockSize = 512
	deadline := time.Now().Add(2 * time.Second)
	_ = filepath.Walk(name, func(_ string, info fs.FileInfo, err error) error { // the function returns no error
		if time.Now().After(deadline) {
			isPartial = true
			return fs.SkipAll
		}
		if err == nil { // files come and go
			bytes += uint64(info.Sys().(*syscall.Stat_t).Blocks) * blockSize
		}
		return nil
	})
	return bytes, isPartial
}
