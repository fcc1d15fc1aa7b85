package inventory

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/backup/containerfs"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds what a project's definitions do not say about its data, and what decides whether a backup has it.

// markKinds sets the Kind of one group's items.
func (s *survey) markKinds(ctx context.Context, boxd client.APIClient, f *state.Facts) error {
	for _, service := range f.Services {
		for _, p := range f.Record.Data[service.Name].Places {
			at := s.find(f.Local.Group, s.itemAt(f.Local.Group, p).Path)
			if at < 0 || s.items[at].Kind != "" {
				continue
			}
			kind, err := kindOf(ctx, boxd, f, service, p)
			if err != nil {
				return err
			}
			s.items[at].Kind = kind
		}
	}
	return nil
}

func kindOf(ctx context.Context, boxd client.APIClient, f *state.Facts, s spec.Service, p spec.MountedPlace) (project.StoredKind, error) {
	if project.IsNetworkType(f.Volumes[p.Volume].Options["type"]) || observe.IsOnNetwork(p.Path) {
		return project.OnNetwork, nil
	}
	if !slices.Contains(s.UndeclaredMounts(), s.DataAt(p.Target)) {
		return "", nil
	}
	if p.Shipped == "" {
		return project.Undeclared, nil
	}
	isWritten, err := observe.Observer{Local: f.Local, Engine: boxd}.IsWritten(ctx, f, p)
	if isWritten {
		return project.Undeclared, err
	}
	return project.Unchanged, err
}

// systemPlaces returns the directories of the system in which the services of one group can keep files.
func systemPlaces(f *state.Facts) (all []project.Stored) {
	for _, s := range f.Services {
		for _, m := range s.Mounts {
			if m.Kind != spec.Named || !m.IsSystem || m.ReadOnly || m.Volume != "" || isOfKernel(m.Source) {
				continue
			}
			if info, err := os.Stat(m.Path); err != nil || !info.IsDir() && !info.Mode().IsRegular() {
				continue
			}
			name := s.DataName(m.MountedPlace)
			at := slices.IndexFunc(all, func(other project.Stored) bool { return other.Name == name })
			if at < 0 {
				at = len(all)
				all = append(all, project.Stored{Group: f.Local.Group, Name: name, Path: m.Path, External: true, Kind: project.OfSystem})
			}
			all[at].Services = slices.Compact(append(all[at].Services, s.Name))
		}
	}
	return all
}

// isOfKernel reports whether a service mounts a path of the node to look at the node, or to use a device.
func isOfKernel(source string) bool {
	dirs := []string{"/dev", "/proc", "/sys", "/etc/localtime", "/etc/timezone"}
	return source == "/" || slices.ContainsFunc(dirs, func(dir string) bool { return spec.IsBelow(dir, source) })
}

// containerData returns what the services of one group seem to keep in their containers. Replicas are added up.
func (s *survey) containerData(ctx context.Context, boxd client.APIClient, l projectdir.Local, limit time.Duration) (all []project.Stored, err error) {
	for _, c := range s.containers {
		if c.Labels[project.GroupLabel] != l.Group || c.Labels[api.OneoffLabel] == "True" {
			continue
		}
		found, err := boxd.ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
		if errdefs.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("cannot inspect the container %.12s: %w", c.ID, err)
		}
		mounts := lists.Map(found.Container.Mounts, func(m container.MountPoint) spec.MountedPlace { return spec.MountedPlace{Target: m.Destination} })
		service := c.Labels[condition.ServiceLabel]
		paths, isPartial := findUnmounted(ctx, limit, containerfs.Of(found.Container, mounts), mounts, disposableOf(l, service)...)
		for _, u := range paths {
			name := observe.Redact(l, describeUnmounted(u.path)) + " in the container of " + service
			at := slices.IndexFunc(all, func(other project.Stored) bool { return other.Name == name })
			if at < 0 {
				at = len(all)
				all = append(all, project.Stored{Group: l.Group, Services: []string{service}, Name: name, External: true, Kind: project.InContainer})
			}
			all[at].Bytes += u.bytes
			all[at].AtLeast = all[at].AtLeast || isPartial
		}
	}
	return all, nil
}

// InContainers names the data that some services of a group seem to keep in their containers, by service.
func InContainers(ctx context.Context, boxd client.APIClient, l projectdir.Local, services []string) (map[string][]string, error) {
	list, err := boxd.ContainerList(ctx, client.ContainerListOptions{All: true, Filters: client.Filters{}.Add("label", project.GroupLabel+"="+l.Group)})
	if err != nil {
		return nil, fmt.Errorf("cannot list the containers: %w", err)
	}
	isOfAnother := func(c container.Summary) bool { return !slices.Contains(services, c.Labels[condition.ServiceLabel]) }
	s := survey{containers: slices.DeleteFunc(list.Items, isOfAnother)}
	all, err := s.containerData(ctx, boxd, l, thoroughWalk)
	if err != nil {
		return nil, err
	}
	names := map[string][]string{}
	for _, d := range all {
		names[d.Services[0]] = append(names[d.Services[0]], fmt.Sprintf("%s (%s)", d.Name, size.Human(d.Bytes)))
	}
	return names, nil
}

// describeUnmounted makes a path that the container has chosen safe for a terminal.
func describeUnmounted(name string) string {
	if name == "/" {
		return "further files"
	}
	quoted := strconv.QuoteToGraphic(fmt.Sprintf("%.200s", name))
	return quoted[1 : len(quoted)-1]
}
