// Package inventory lists the data that projects have on a node, and deletes what nothing uses when an operator
// names it. No plan deletes data.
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

	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/application/internal/observe"
	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
	"github.com/corebox-os/corebox/pkg/application/internal/treecopy"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/runs"
)

// An item is a volume, a directory or a file.
type item struct {
	project.Stored
	volume string // if it is a whole one
	copyOf string // the path of the data that has displaced it
}

// A survey is the node at one moment.
type survey struct {
	volumes map[string]item // by name; Group is the project that has created it
	items   []item
	used    []string // the real paths that a container or an assigned service mounts
	forUndo []string // those that were in use before the last restore of such a service
}

// List returns the data of one group, or of all for "".
func List(ctx context.Context, boxd client.APIClient, root, group string) (all []project.Stored, err error) {
	s, err := take(ctx, boxd, root)
	if err != nil {
		return nil, err
	}
	for _, one := range s.items {
		if group == "" || one.Group == group {
			one.Bytes, one.AtLeast = measure(one.Path)
			all = append(all, one.Stored)
		}
	}
	return all, nil
}

// take fails if any project cannot be read, because that might use the data of another.
func take(ctx context.Context, boxd client.APIClient, root string) (*survey, error) {
	s := &survey{volumes: map[string]item{}}
	if err := s.readEngine(ctx, boxd); err != nil {
		return nil, err
	}
	for _, l := range project.Locals(root) {
		if err := s.readProject(l); err != nil {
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
		s.items[i].Displaced = isCopyOfUsed || wasUsed && s.items[i].Leftover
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

func (s *survey) readEngine(ctx context.Context, boxd client.APIClient) error {
	volumes, err := boxd.VolumeList(ctx, client.VolumeListOptions{})
	if err != nil {
		return fmt.Errorf("cannot list the volumes: %w", err)
	}
	for _, v := range volumes.Items {
		dir := cmp.Or(spec.Resource{Options: v.Options}.BoundPath(), v.Mountpoint)
		s.volumes[v.Name] = item{volume: v.Name, Stored: project.Stored{
			Group: v.Labels["com.docker.compose.project"], Name: spec.Place{Volume: v.Name}.String(), Path: observe.RealPath(dir), External: v.Options["device"] != "",
		}}
	}
	containers, err := boxd.ContainerList(ctx, client.ContainerListOptions{All: true})
	if err != nil {
		return fmt.Errorf("cannot list the containers: %w", err)
	}
	for _, c := range containers.Items {
		for _, m := range c.Mounts {
			s.use(cmp.Or(s.volumes[m.Name].Path, m.Source))
		}
	}
	return nil
}

func (s *survey) readProject(l project.Local) error {
	request, err := observe.Assigned(l, spec.Repair)
	if err != nil {
		return err
	}
	record, err := state.Load(l)
	if err != nil {
		return err
	}
	for _, assigned := range request.Services {
		s.useMounts(l, assigned, record)
		if last := record.Restores[assigned.Name].InEffect(); last != nil {
			for _, paths := range last.InUse {
				s.forUndo = append(s.forUndo, paths...)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(record.Data)) {
		for _, p := range slices.Concat(record.Data[name].Places, anonymousVolumes(record.Volumes[name])) {
			s.add(s.itemAt(l, p), name)
		}
		for _, dir := range record.Data[name].Writable { // also in earlier revisions
			s.add(s.itemAt(l, spec.Place{Source: l.Path(project.FilesDir), Subpath: dir}), name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.volumes)) {
		if s.volumes[name].Group == l.Group {
			s.add(s.volumes[name])
		}
	}
	return nil
}

// useMounts is for a service that has no container now: it is stopped, or runs on a schedule.
func (s *survey) useMounts(l project.Local, assigned spec.Service, record state.Record) {
	for _, v := range assigned.Volumes {
		s.use(s.volumes[v.Name].Path)
	}
	for _, entry := range spec.Field[[]spec.VolumeEntry](assigned.Definition, "volumes") {
		switch {
		case entry.Type != "bind":
		case path.IsAbs(entry.Source):
			s.use(entry.Source)
		default:
			s.use(l.Path(entry.Source))
		}
	}
	for _, p := range slices.Concat(record.Data[assigned.Name].Places, slices.Collect(maps.Values(record.Adopted))) {
		s.use(s.itemAt(l, p).Path)
	}
	for _, v := range anonymousVolumes(record.Volumes[assigned.Name]) { // a replica that comes back gets its own again
		if slices.ContainsFunc(record.Data[assigned.Name].Places, func(p spec.Place) bool { return p.IsAnonymous() && p.Target == v.Target }) {
			s.use(s.volumes[v.Volume].Path)
		}
	}
}

// anonymousVolumes includes those that the service no longer mounts.
func anonymousVolumes(volumes state.Volumes) (places []spec.Place) {
	for _, number := range slices.Sorted(maps.Keys(volumes)) {
		for _, m := range volumes[number] {
			places = append(places, spec.Place{Volume: m.Source, Target: path.Clean(m.Target)})
		}
	}
	return places
}

// itemAt has no Path for a volume that is gone.
func (s *survey) itemAt(l project.Local, p spec.Place) item {
	if p.Volume != "" {
		one := s.volumes[p.Volume]
		isOwn := one.Group == l.Group || p.HasGeneratedName()
		one.Group, one.External = l.Group, one.External || !isOwn
		return one
	}
	name := observe.RealPath(path.Join(p.Source, p.Subpath))
	if shipped, isShipped := spec.Below(observe.RealPath(l.Path(project.FilesDir)), name); isShipped {
		p.Shipped = shipped
	}
	return item{Stored: project.Stored{Group: l.Group, Name: p.String(), Path: name, External: p.Shipped == ""}}
}

// add also adds the copies that moves and restores have displaced.
func (s *survey) add(one item, services ...string) {
	if at := s.find(one.Group, one.Path); at >= 0 {
		s.items[at].Services = slices.Compact(append(s.items[at].Services, services...))
		return
	}
	if !observe.Exists(one.Path) {
		return
	}
	one.Services = services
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
