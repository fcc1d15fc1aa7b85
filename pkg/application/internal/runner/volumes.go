package runner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/atomicfile"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// Compose hands anonymous volumes, also those of an image's VOLUME, from a container to its
// replacement. This file bridges the time in which a service has no container, because a failed
// revision, a relabelling or a deletion has removed it.

// keptVolumes are the anonymous volumes of a service, by the number of its container.
type keptVolumes map[string][]mount.Mount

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
func keepVolumes(l project.Local, c container.Summary) error {
	var anonymous []mount.Mount
	for _, m := range c.Mounts {
		isGenerated := len(m.Name) == 64 && strings.Trim(m.Name, "0123456789abcdef") == ""
		if m.Type == mount.TypeVolume && isGenerated {
			anonymous = append(anonymous, mount.Mount{Type: m.Type, Source: m.Name, Target: m.Destination, ReadOnly: !m.RW})
		}
	}
	if len(anonymous) == 0 {
		return nil
	}
	service := c.Labels[api.ServiceLabel]
	kept, err := readVolumes(l, service)
	if err != nil {
		return err
	}
	kept[c.Labels[api.ContainerNumberLabel]] = anonymous
	return atomicfile.Write(volumesFile(l, service), encode(kept), 0o600)
}

// offerVolumes gives a service that comes back outdated containers with its volumes, for Compose to replace.
func (r *run) offerVolumes(ctx context.Context, s service) error {
	kept, err := readVolumes(r.local, s.Name)
	if err != nil || len(kept) == 0 {
		return err
	}
	containers, err := r.containers(ctx, r.local, s.Name)
	if err != nil {
		return err
	}
	for _, c := range containers {
		delete(kept, c.Labels[api.ContainerNumberLabel])
	}
	for number, mounts := range kept {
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
	return os.Remove(volumesFile(r.local, s.Name))
}
