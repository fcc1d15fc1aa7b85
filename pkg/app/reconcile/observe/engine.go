package observe

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/containerd/errdefs"
	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/volume"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/census"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/infokey"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// findContainers inspects the containers of the group's services.
func (v observation) findContainers(ctx context.Context, last *census.Inspections) (err error) {
	filters := client.Filters{}.Add("label", api.ProjectLabel+"="+v.Local.Group, project.GroupLabel+"="+v.Local.Group, api.OneoffLabel+"=False", api.ConfigHashLabel)
	boxd, done := last.Through(v.boxd, func(c container.InspectResponse) bool {
		return v.Focus != "" && c.Config.Labels[api.ServiceLabel] != v.Focus
	})
	defer done()
	v.Engine, err = (&census.Census{Root: v.Local.Root}).Facts(ctx, boxd, filters)
	if err != nil {
		return err
	}
	v.Volumes, err = Volumes(ctx, v.boxd) // AFTER the containers, so that it has theirs
	if err != nil {
		return err
	}
	v.Containers = lists.Map(v.Engine.Containers, v.inspected)
	return nil
}

// Volumes returns the engine's volumes by name.
func Volumes(ctx context.Context, boxd client.APIClient) (map[string]state.Volume, error) {
	volumes, err := boxd.VolumeList(ctx, client.VolumeListOptions{})
	if err != nil {
		return nil, fmt.Errorf("cannot list the volumes: %w", err)
	}
	all := map[string]state.Volume{}
	for _, found := range volumes.Items {
		all[found.Name] = VolumeOf(found)
	}
	return all, nil
}

// VolumeOf finds a volume of the engine on the node.
func VolumeOf(found volume.Volume) state.Volume {
	v := state.Volume{Resource: spec.Resource{Name: found.Name, Options: found.Options, Labels: found.Labels}, Mountpoint: found.Mountpoint}
	v.Path = PathOf(v, "")
	if found.Labels[api.ConfigHashLabel] != "" {
		v.Project = found.Labels[api.ProjectLabel]
	}
	return v
}

// findDeleted asks for each volume that the list lacks, because the list leaves out a volume that the engine cannot read.
func (v observation) findDeleted(ctx context.Context) error {
	for _, p := range v.Places() {
		if _, isListed := v.Volumes[p.Volume]; isListed || p.Volume == "" {
			continue
		}
		if _, err := v.boxd.VolumeInspect(ctx, p.Volume, client.VolumeInspectOptions{}); err != nil && !errdefs.IsNotFound(err) {
			return fmt.Errorf("cannot inspect %s: %w", p, err)
		}
	}
	v.Record.NoteDeleted(v.Volumes)
	v.Donor.NoteDeleted(v.Volumes)
	return nil
}

func newContainer(id, name string, labels map[string]string, status container.ContainerState) *state.Container {
	return &state.Container{
		ID: id, Name: strings.TrimPrefix(name, "/"),
		Project: labels[api.ProjectLabel], Group: labels[project.GroupLabel], Service: labels[api.ServiceLabel],
		Number: labels[api.ContainerNumberLabel], ConfigHash: labels[api.ConfigHashLabel],
		IsOneOff: labels[api.OneoffLabel] == "True", HasLock: labels[project.LockLabel] != "",
		HasStarted: status != container.StateCreated,
		IsActive:   status == container.StateRunning || status == container.StatePaused || status == container.StateRestarting,
	}
}

func (v observation) inspected(from container.InspectResponse) *state.Container {
	c := newContainer(from.ID, from.Name, from.Config.Labels, from.State.Status)
	c.Image, c.NetworkMode = spec.Image{Name: from.Config.Image, ID: from.Image}, string(from.HostConfig.NetworkMode)
	c.Networks = slices.Sorted(maps.Keys(from.NetworkSettings.Networks))
	for _, endpoint := range from.NetworkSettings.Networks {
		c.Aliases = append(c.Aliases, endpoint.Aliases...)
	}
	c.Condition, c.Health, c.Restarts = condition.Of(from.State), from.State.Health, from.RestartCount
	c.StartedAt, _ = time.Parse(time.RFC3339Nano, from.State.StartedAt) // zero if it never ran
	c.WasUpdated = from.HostConfig.Annotations[project.UpdatedAnnotation] != ""
	c.Targets = slices.Collect(maps.Keys(from.HostConfig.Tmpfs))
	subpaths := map[string]string{}
	for _, m := range from.HostConfig.Mounts {
		c.Targets = append(c.Targets, path.Clean(m.Target))
		if m.VolumeOptions != nil {
			subpaths[path.Clean(m.Target)] = m.VolumeOptions.Subpath
		}
	}
	v.addMounts(c, from.Mounts, subpaths)
	return c
}

func (v observation) listed(from container.Summary) *state.Container {
	c := newContainer(from.ID, from.Names[0], from.Labels, from.State)
	c.Image, c.NetworkMode, c.Ports = spec.Image{Name: from.Image, ID: from.ImageID}, from.HostConfig.NetworkMode, from.Ports
	if from.NetworkSettings != nil {
		c.Networks = slices.Sorted(maps.Keys(from.NetworkSettings.Networks))
	}
	isAboutToStart := c.IsOneOff && !c.HasStarted && v.Now.Sub(time.Unix(from.Created, 0)) < time.Minute
	c.IsActive = c.IsActive || isAboutToStart
	v.addMounts(c, from.Mounts, nil)
	return c
}

func (v observation) addMounts(c *state.Container, mounts []container.MountPoint, subpaths map[string]string) {
	for _, m := range mounts {
		target := path.Clean(m.Destination)
		c.Targets = append(c.Targets, target)
		if m.Type == mount.TypeVolume || m.Type == mount.TypeBind {
			c.Mounts = append(c.Mounts, v.locate(spec.MountedPlace{Target: target, Source: m.Source, Volume: m.Name, Subpath: subpaths[target], ReadOnly: !m.RW}))
		}
	}
}

// findOthers lists the rest of the node's containers, and the ports of all.
func (v observation) findOthers(ctx context.Context) error {
	all, err := v.boxd.ContainerList(ctx, client.ContainerListOptions{All: true})
	if err != nil {
		return fmt.Errorf("cannot list the containers: %w", err)
	}
	var donors state.Containers
	for _, summary := range slices.DeleteFunc(all.Items, func(c container.Summary) bool { return len(c.Names) == 0 }) {
		if own := v.Containers.Find(summary.ID); own != nil {
			own.Ports = summary.Ports
			continue
		}
		c := v.listed(summary)
		v.Others = append(v.Others, c)
		if c.IsByHand() && v.adopts(c.Project) {
			donor, err := v.inspectDonor(ctx, c)
			if err != nil {
				return err
			}
			donors = append(donors, donor)
		}
	}
	v.Donor.Note(donors)
	for i, c := range v.Containers {
		isPrepared := func(other *state.Container) bool {
			return other.Image.Is(c.Image) && v.Record.Runs[other.Service].Preparation.Kind != ""
		}
		if c.Condition.Runs() && slices.ContainsFunc(v.Containers, isPrepared) {
			c.Listeners = listeners(v.Engine.Containers[i])
		}
	}
	for _, s := range v.Services {
		for _, h := range v.Containers.Handovers(s) {
			found := v.Engine.Containers[slices.Index(v.Containers, h.New)]
			h.New.IsListening = !slices.ContainsFunc(listeners(found), func(l state.Listener) bool { return l.Published != "" && !l.Accepts })
		}
	}
	return nil
}

// inspectDonor takes all that is in its project's directory for data, wherever that directory is.
func (v observation) inspectDonor(ctx context.Context, c *state.Container) (*state.Container, error) {
	found, err := v.boxd.ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
	if err != nil {
		return nil, fmt.Errorf("cannot inspect the container %s: %w", c.Name, err)
	}
	donor := v.inspected(found.Container)
	host := found.Container.HostConfig
	if host.NetworkMode.IsContainer() { // which comes back with another ID
		if other, err := v.boxd.ContainerInspect(ctx, host.NetworkMode.ConnectedContainer(), client.ContainerInspectOptions{}); err == nil {
			host.NetworkMode = container.NetworkMode("container:" + strings.TrimPrefix(other.Container.Name, "/"))
		}
	}
	c.Inspected = spec.Encode(found.Container)
	for i, p := range donor.Mounts {
		if spec.IsBelow(found.Container.Config.Labels[api.WorkingDirLabel], p.Source) {
			donor.Mounts[i].IsSystem = false
		}
	}
	return donor, nil
}

func (v observation) findNetworks(ctx context.Context) error {
	all, err := v.boxd.NetworkList(ctx, client.NetworkListOptions{})
	if err != nil {
		return fmt.Errorf("cannot list the networks: %w", err)
	}
	wanted := map[string]project.Mapping{}
	for _, s := range slices.Backward(v.Services) { // as spec.Render does
		maps.Copy(wanted, s.Resources.Mappings("networks"))
	}
	for _, found := range all.Items {
		n := state.Network{ID: found.ID, Name: found.Name, Project: found.Labels[api.ProjectLabel], Key: found.Labels[api.NetworkLabel]}
		if mapping, isWanted := wanted[n.Key]; isWanted && n.Project == v.Local.Group {
			n.IsOutdated, err = isOutdated(found, all.Items, mapping)
			if err != nil {
				return fmt.Errorf("cannot read the network %s: %w", n.Key, err)
			}
		}
		n.Subnets = lists.Map(found.IPAM.Config, func(config network.IPAMConfig) netip.Prefix { return config.Subnet })
		v.Networks = append(v.Networks, n)
	}
	if v.Purpose != spec.Trial && !v.Preview { // no other plan can refuse
		return nil
	}
	info, err := v.boxd.Info(ctx, client.InfoOptions{})
	if err != nil {
		return fmt.Errorf("cannot count the free subnets: %w", err)
	}
	for _, pair := range info.Info.SystemStatus {
		if count, err := strconv.Atoi(pair[1]); err == nil && pair[0] == infokey.FreeSubnets {
			v.FreeSubnets = &count
		}
	}
	return nil
}

func isOutdated(old network.Summary, all []network.Summary, definition project.Mapping) (bool, error) {
	var config types.NetworkConfig
	if err := loader.Transform(definition, &config); err != nil {
		return false, err
	}
	hasSuccessor := config.Name != old.Name && slices.ContainsFunc(all, func(other network.Summary) bool { return other.Name == config.Name })
	if bool(config.External) || hasSuccessor || old.Labels[api.ConfigHashLabel] == "" {
		return false, nil
	}
	hash, err := spec.NetworkHash(config)
	return hash != old.Labels[api.ConfigHashLabel], err
}

// image has no ID if the node lacks it.
func (v observation) image(ctx context.Context, name string) (found client.ImageInspectResult, err error) {
	found, isKnown := v.images[name]
	if isKnown || v.boxd == nil {
		return found, nil
	}
	found, err = v.boxd.ImageInspect(ctx, name)
	if err != nil && !errdefs.IsNotFound(err) {
		return found, fmt.Errorf("cannot inspect the image %s: %w", name, err)
	}
	v.images[name] = found
	return found, nil
}

func (v observation) findImageNames(ctx context.Context) error {
	v.ImageIDs = map[string]string{}
	for _, s := range v.Services {
		v.ImageIDs[s.Image.Name] = s.Image.ID
	}
	for _, c := range v.Containers {
		if _, isKnown := v.ImageIDs[c.Image.Name]; isKnown {
			continue
		}
		found, err := v.image(ctx, c.Image.Name)
		if err != nil {
			return err
		}
		v.ImageIDs[c.Image.Name] = found.ID
	}
	return nil
}
