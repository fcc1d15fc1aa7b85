package data

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/application/internal/observe"
	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
	"github.com/corebox-os/corebox/pkg/application/internal/treecopy"
	discovery "github.com/corebox-os/corebox/pkg/cluster/service"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// A dump is loaded into a second instance of its service, which has empty volumes and no network. No client sees
// a half-loaded database, and a dump that fails to load replaces nothing. That instance's files are then the data.

// loaderPatience is how long that instance may take to become healthy, and to stop.
const loaderPatience = 10 * time.Minute

// loadDump takes the directory that has the dump. It returns the arrivals that the instance has written to.
func (r repository) loadDump(ctx context.Context, dir string, arrivals []arrival) (filled []arrival, err error) {
	dump, err := os.Open(filepath.Join(dir, dumpInSnapshot))
	if err != nil {
		return nil, err
	}
	defer func() { _ = dump.Close() }() // it was only read
	r.notef("loading the dump into a new instance of %s, which has no network", r.service.Name)
	c, err := r.startLoader(ctx, dir, arrivals)
	if err != nil {
		return nil, err
	}
	defer r.discard(ctx, c.ID)
	if err := r.exec(ctx, c.ID, execution{name: "restore", words: r.Restore, stdin: dump, stdout: io.Discard}); err != nil {
		return nil, fmt.Errorf("%w; it starts as soon as the service passes its healthcheck", err)
	}
	if err := r.stopLoader(ctx, c.ID); err != nil {
		return nil, err
	}
	instance, err := r.host(r.loaderProject(dir)).Observe(ctx, spec.Request{Purpose: spec.Repair})
	if err != nil {
		return nil, err
	}
	written := func(p spec.Place) bool {
		return instance.Written[p.Location] || p.IsSystem && observe.HasContent(p.Path, nil)
	}
	for _, a := range arrivals {
		at := slices.IndexFunc(c.Mounts, func(m spec.Place) bool { return m.Target == a.Target })
		if at < 0 || !written(c.Mounts[at]) {
			r.notef("the dump has nothing for %s, which stays as it is on this node", a.Target)
			continue
		}
		if err := relocate(ctx, c.Mounts[at].Source, a.staged); err != nil {
			return nil, err
		}
		filled = append(filled, a)
	}
	if len(filled) == 0 {
		return nil, errors.New("the restore command has written to no volume or directory")
	}
	return filled, nil
}

// stopLoader gives it time, because many programs save their data when they stop.
func (r repository) stopLoader(ctx context.Context, id string) error {
	patience := max(loaderPatience, r.service.StopGrace())
	if _, err := r.Docker.Client().ContainerStop(ctx, id, client.ContainerStopOptions{Timeout: new(int(patience.Seconds()))}); err != nil {
		return err
	}
	found, err := r.Docker.Client().ContainerInspect(ctx, id, client.ContainerInspectOptions{})
	if err != nil {
		return err
	}
	if state := found.Container.State; state.OOMKilled || state.ExitCode == 128+int(unix.SIGKILL) {
		return errors.New("the new instance was killed, and may not have saved its data; it must exit at its stop signal")
	}
	return nil
}

// loaderProject is one whose name no group can have, and whose files are below a directory.
func (r repository) loaderProject(dir string) project.Local {
	return project.Local{Root: dir, Group: r.local.Group + "_restore"}
}

func (r repository) startLoader(ctx context.Context, dir string, arrivals []arrival) (*state.Container, error) {
	l := r.loaderProject(dir)
	s, err := r.asLoader(arrivals)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(l.PartPath(""), 0o700); err != nil {
		return nil, err
	}
	if err := os.Symlink(filepath.Join(r.Root, "run"), filepath.Join(dir, "run")); err != nil { // for its secrets
		return nil, err
	}
	if err := os.WriteFile(l.PartPath(s.Name), project.Pack(spec.Encode(s)), 0o600); err != nil { // for the redaction of its values
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, loaderPatience)
	defer cancel()
	instance := spec.Decode(s)
	instance.Changed = true
	host, request := r.host(l), spec.Request{Purpose: spec.Trial, Services: []spec.Service{instance}}
	if _, err := host.Executor(ctx).Converge(ctx, request); err != nil {
		return nil, err
	}
	c, err := awaitHealth(ctx, host, request)
	if err != nil {
		return nil, fmt.Errorf("the new instance of %w", err)
	}
	return c, nil
}

// asLoader returns the service without what ties it to others, and without a way to write to its data.
func (r repository) asLoader(arrivals []arrival) (project.Service, error) {
	s := r.service
	s.Definition, s.Resources, s.Lock = maps.Clone(s.Definition), maps.Clone(s.Resources), nil
	for _, key := range strings.Fields("container_name depends_on deploy external_links links mac_address networks ports restart scale volumes_from") {
		delete(s.Definition, key)
	}
	for _, key := range []string{"ipc", "pid"} {
		if strings.HasPrefix(spec.Field[string](s.Definition, key), types.ServicePrefix) {
			delete(s.Definition, key)
		}
	}
	delete(s.Resources, "networks")
	delete(s.Resources, "volumes")
	s.Definition["network_mode"] = spec.Encode("none")
	s.Definition["labels"] = spec.Encode(map[string]string{operationLabel: r.local.Group, discovery.LabelPrefix + "ignore": "true"})
	entries := []spec.Object{}
	for _, entry := range spec.Field[[]spec.Object](s.Definition, "volumes") {
		target, isVolume := path.Clean(spec.Field[string](entry, "target")), spec.Field[string](entry, "type") == types.VolumeTypeVolume
		at := slices.IndexFunc(arrivals, func(a arrival) bool { return a.Target == target })
		switch isShipped := strings.HasPrefix(spec.Field[string](entry, "source"), spec.FilesPrefix); {
		case isVolume:
			entry = spec.Object{"type": entry["type"], "target": entry["target"]}
		case isShipped:
		case at >= 0:
			if err := makeLike(arrivals[at].staged, arrivals[at].place.Path); err != nil {
				return s, err
			}
			entry["source"] = spec.Encode(arrivals[at].staged)
		default:
			entry["read_only"] = spec.Encode(true)
		}
		entries = append(entries, entry)
	}
	s.Definition["volumes"] = spec.Encode(entries)
	return s, nil
}

// makeLike makes an empty directory with the owner and the mode of another, if that exists.
func makeLike(dir, model string) error {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	var info unix.Stat_t
	if unix.Stat(model, &info) != nil {
		return nil
	}
	if err := os.Chown(dir, int(info.Uid), int(info.Gid)); err != nil {
		return err
	}
	return unix.Chmod(dir, info.Mode&^unix.S_IFMT)
}

func isOtherThanDir(name string) bool {
	info, err := os.Stat(name)
	return err == nil && !info.IsDir()
}

// relocate renames a tree, or copies it to another file system.
func relocate(ctx context.Context, from, to string) error {
	if observe.RealPath(from) == to {
		return nil
	}
	err := os.Rename(from, to)
	if errors.Is(err, unix.EXDEV) {
		return localCopy{treecopy.NewSource(observe.RealPath(from)), to}.pass(ctx, true)
	}
	return err
}
