package runner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"

	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// Compose hands anonymous volumes, also those of an image's VOLUME, from a container to its
// replacement. This file bridges the time in which no container has them, because a failed
// revision, a relabelling, a deletion or a prune has removed it.

// keptVolumes are the last anonymous volume that a service had at each target, by the number of its container.
type keptVolumes map[string][]mount.Mount

func (k keptVolumes) put(number string, m mount.Mount) {
	at := slices.IndexFunc(k[number], func(old mount.Mount) bool { return old.Target == m.Target })
	if at < 0 {
		k[number] = append(k[number], m)
		return
	}
	k[number][at] = m
}

func volumesFile(l project.Local, service string) string { return l.Path("volumes." + service) }

func readVolumes(l project.Local, service string) (keptVolumes, error) {
	kept := keptVolumes{}
	text, err := os.ReadFile(volumesFile(l, service))
	if errors.Is(err, fs.ErrNotExist) {
		return kept, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &kept)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", volumesFile(l, service), err)
	}
	return kept, nil
}

// keepVolumes must come BEFORE a container is removed.
func keepVolumes(l project.Local, c container.InspectResponse) error {
	service := c.Config.Labels[api.ServiceLabel]
	kept, err := readVolumes(l, service)
	if err != nil {
		return err
	}
	for _, m := range c.Mounts {
		if p := placeOf(c, m); p.isAnonymous() {
			kept.put(c.Config.Labels[api.ContainerNumberLabel], mount.Mount{Type: m.Type, Source: m.Name, Target: p.Target, ReadOnly: !m.RW})
		}
	}
	if len(kept) == 0 {
		return nil
	}
	return writeIfChanged(volumesFile(l, service), encode(kept))
}

// handOverVolumes gives those at a target to another service.
func handOverVolumes(l project.Local, from, to, target string) error {
	theirs, err := readVolumes(l, from)
	if err != nil {
		return err
	}
	kept, err := readVolumes(l, to)
	if err != nil {
		return err
	}
	for number, mounts := range theirs {
		if at := slices.IndexFunc(mounts, func(m mount.Mount) bool { return m.Target == target }); at >= 0 {
			kept.put(number, mounts[at])
		}
	}
	return writeIfChanged(volumesFile(l, to), encode(kept))
}

// inheritance returns what a container of a service should find at its anonymous targets.
func (v *survey) inheritance(ctx context.Context, s service, kept []mount.Mount) (mounts []mount.Mount) {
	places := v.records[s.Name].Places
	for _, wanted := range v.mountsOf(s) {
		if wanted.location != "" || wanted.borrowed {
			continue
		}
		// Compose also hands on what an earlier revision has mounted there by name.
		named := slices.IndexFunc(places, func(p place) bool { return p.Target == wanted.target && !p.isAnonymous() && v.isWritten(ctx, p) })
		anonymous := slices.IndexFunc(kept, func(m mount.Mount) bool { return path.Clean(m.Target) == wanted.target })
		switch {
		case named >= 0 && places[named].Volume != "":
			mounts = append(mounts, mount.Mount{Type: mount.TypeVolume, Source: places[named].Volume, Target: wanted.target})
		case named >= 0:
			mounts = append(mounts, mount.Mount{Type: mount.TypeBind, Source: places[named].Source, Target: wanted.target})
		case anonymous >= 0:
			mounts = append(mounts, kept[anonymous])
		}
	}
	return mounts
}

func hasMounts(c container.Summary, mounts []mount.Mount) bool {
	return !slices.ContainsFunc(mounts, func(m mount.Mount) bool {
		return !slices.ContainsFunc(c.Mounts, func(has container.MountPoint) bool {
			return path.Clean(has.Destination) == path.Clean(m.Target) && (has.Name == m.Source || has.Source == m.Source)
		})
	})
}

// offerVolumes gives a service outdated containers with its volumes where it lacks them, for Compose to replace.
func (r *run) offerVolumes(ctx context.Context, s service) error {
	kept, err := readVolumes(r.local, s.Name)
	if err != nil {
		return err
	}
	containers, err := r.containers(ctx, r.local, s.Name)
	if err != nil {
		return err
	}
	missing := s.Scale() - len(containers)
	for i := range s.Scale() {
		number := strconv.Itoa(i + 1)
		mounts := r.inheritance(ctx, s, kept[number])
		at := slices.IndexFunc(containers, func(c container.Summary) bool { return c.Labels[api.ContainerNumberLabel] == number })
		switch {
		case len(mounts) == 0, at < 0 && missing <= 0, at >= 0 && hasMounts(containers[at], mounts):
			continue
		case at < 0:
			missing--
		default:
			if err := r.remove(ctx, containers[at].ID); err != nil {
				return err
			}
		}
		labels := map[string]string{
			project.GroupLabel: r.local.Group, api.ProjectLabel: r.local.Group, api.ServiceLabel: s.Name,
			api.ContainerNumberLabel: number, api.OneoffLabel: "False", api.ConfigHashLabel: "outdated",
		}
		_, err := r.Docker.Client().ContainerCreate(ctx, client.ContainerCreateOptions{
			Config:     &container.Config{Image: r.project.Services[s.Name].Image, Entrypoint: []string{"/nonexistent"}, Labels: labels},
			HostConfig: &container.HostConfig{Mounts: mounts, NetworkMode: "none"},
		})
		if err != nil {
			return fmt.Errorf("cannot give it its volumes back: %w", err)
		}
	}
	return nil
}
