package runner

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
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"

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
	instance, c, err := r.startLoader(ctx, dir, arrivals)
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
	for _, a := range arrivals {
		at := slices.IndexFunc(c.Mounts, func(m container.MountPoint) bool { return path.Clean(m.Destination) == a.Target })
		if at < 0 || !instance.isWritten(ctx, place{Source: c.Mounts[at].Source}) {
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

// startLoader runs it as a project of its own, whose name no group can have, and whose files are below a directory.
func (r repository) startLoader(ctx context.Context, dir string, arrivals []arrival) (_ *run, c container.Summary, err error) {
	l := project.Local{Root: dir, Group: r.local.Group + "_restore"}
	s, err := r.asLoader(arrivals)
	if err != nil {
		return nil, c, err
	}
	if err := os.MkdirAll(l.PartPath(""), 0o700); err != nil {
		return nil, c, err
	}
	if err := os.Symlink(filepath.Join(r.Root, "run"), filepath.Join(dir, "run")); err != nil { // for its secrets
		return nil, c, err
	}
	if err := os.WriteFile(l.PartPath(s.Name), project.Pack(encode(s)), 0o600); err != nil {
		return nil, c, err
	}
	ctx, cancel := context.WithTimeout(ctx, loaderPatience)
	defer cancel()
	loader, err := r.Node.open(ctx, l, project.Assignment{Services: []project.Assigned{{Name: s.Name, Part: s.Name, Changed: true}}}, mode{trial: true})
	if err != nil {
		return nil, c, err
	}
	if err := loader.up(ctx); err != nil {
		return nil, c, err
	}
	if err := loader.awaitState(ctx, loader.services[0], healthy); err != nil {
		return nil, c, fmt.Errorf("the new instance %w", err)
	}
	containers, err := r.containers(ctx, l, s.Name)
	if err != nil || len(containers) == 0 {
		return nil, c, errors.Join(errors.New("the new instance has disappeared"), err)
	}
	return loader, containers[0], nil
}

// asLoader returns the service without what ties it to others, and without a way to write to its data.
func (r repository) asLoader(arrivals []arrival) (project.Service, error) {
	s := r.service
	s.Definition, s.Resources, s.Lock = maps.Clone(s.Definition), maps.Clone(s.Resources), nil
	for _, key := range strings.Fields("container_name depends_on deploy external_links links mac_address networks ports restart scale volumes_from") {
		delete(s.Definition, key)
	}
	for _, key := range []string{"ipc", "pid"} {
		if strings.HasPrefix(field[string](s.Definition, key), types.ServicePrefix) {
			delete(s.Definition, key)
		}
	}
	delete(s.Resources, "networks")
	delete(s.Resources, "volumes")
	s.Definition["network_mode"] = encode("none")
	s.Definition["labels"] = encode(map[string]string{operationLabel: r.local.Group, discovery.LabelPrefix + "ignore": "true"})
	entries := []object{}
	for _, entry := range field[[]object](s.Definition, "volumes") {
		target, isVolume := path.Clean(field[string](entry, "target")), field[string](entry, "type") == types.VolumeTypeVolume
		at := slices.IndexFunc(arrivals, func(a arrival) bool { return a.Target == target })
		switch isShipped := strings.HasPrefix(field[string](entry, "source"), filesPrefix); {
		case isVolume:
			entry = object{"type": entry["type"], "target": entry["target"]}
		case isShipped:
		case at >= 0:
			if err := makeLike(arrivals[at].staged, arrivals[at].path); err != nil {
				return s, err
			}
			entry["source"] = encode(arrivals[at].staged)
		default:
			entry["read_only"] = encode(true)
		}
		entries = append(entries, entry)
	}
	s.Definition["volumes"] = encode(entries)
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
	if bindLocation(from) == to {
		return nil
	}
	err := os.Rename(from, to)
	if errors.Is(err, unix.EXDEV) {
		return localCopy{treecopy.NewSource(bindLocation(from)), to}.pass(ctx, true)
	}
	return err
}
