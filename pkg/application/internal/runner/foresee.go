package runner

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/containerd/errdefs"
	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/internal/box/hostpath"
	"github.com/corebox-os/corebox/pkg/internal/cluster/condition"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// A forecast collects the problems of an outline.
type forecast struct {
	*survey
	hasEngine  bool
	containers []container.Summary // of the whole node
	networks   []network.Summary
	changes    []networkChange
	problems   []project.Problem
}

// Foresee says what a turn would run into on this node. It changes nothing.
func (n Node) Foresee(ctx context.Context, o project.Outline) ([]project.Problem, error) {
	l := project.Local{Root: n.Root, Group: o.Group}
	var services []service
	for _, s := range o.Services {
		one := newService(s)
		one.consent, one.isOutline = o.Consents.Of(s.Name), true
		services = append(services, one)
	}
	f := forecast{hasEngine: !o.NoEngine}
	if err := f.look(ctx, n, l, services); err != nil {
		return nil, err
	}
	seeds := f.seeds()
	for _, s := range services {
		f.problems = slices.Concat(f.problems, f.lossProblems(ctx, s), seeds.problems(s, services))
		f.checkEdits(s, seeds)
		f.checkBinds(s)
		f.checkDevices(s)
		f.checkVolumes(ctx, s)
		f.checkNetworks(s)
		f.checkName(s)
		f.checkPorts(s)
	}
	for _, name := range o.Leaving {
		if !o.Consents.Of(name).EmptyVolumes {
			f.checkMove(ctx, name)
		}
	}
	for i := range f.problems {
		f.problems[i].Text = redact(l, f.problems[i].Text)
	}
	return slices.Compact(f.problems), nil
}

func (f *forecast) look(ctx context.Context, n Node, l project.Local, services []service) (err error) {
	if !f.hasEngine {
		f.survey, err = n.newSurvey(l, "", services, condition.Facts{})
		return err
	}
	f.survey, err = n.survey(ctx, l, "", services)
	if err != nil {
		return err
	}
	containers, err := n.Docker.Client().ContainerList(ctx, client.ContainerListOptions{All: true})
	if err != nil {
		return fmt.Errorf("cannot list the containers: %w", err)
	}
	networks, err := n.Docker.Client().NetworkList(ctx, client.NetworkListOptions{})
	if err != nil {
		return fmt.Errorf("cannot list the networks: %w", err)
	}
	f.containers, f.networks = containers.Items, networks.Items
	wanted := types.Networks{}
	for _, s := range services {
		for key := range s.Resources["networks"] {
			var config types.NetworkConfig
			if err := loader.Transform(field[map[string]any](s.Resources["networks"], key), &config); err != nil {
				return fmt.Errorf("cannot read the network %s: %w", key, err)
			}
			wanted[key] = config
		}
	}
	f.changes, err = n.changedNetworks(ctx, l, wanted)
	return err
}

func (f *forecast) failf(s service, format string, args ...any) {
	f.problems = append(f.problems, project.Problem{Service: s.Name, Text: fmt.Sprintf(format, args...), Fatal: true})
}

func (f *forecast) notef(s service, format string, args ...any) {
	f.problems = append(f.problems, project.Problem{Service: s.Name, Text: fmt.Sprintf(format, args...)})
}

// checkMove finds the data that no Compose file shows, such as a config file that its service saves to.
func (f *forecast) checkMove(ctx context.Context, name string) {
	for _, p := range f.records[name].Places {
		if !p.ReadOnly && f.isWritten(ctx, p) {
			f.failf(service{Service: project.Service{Name: name}}, "would move to another node without what it wrote to %s; keep it here, or give that up with --empty-volumes %s", f.describe(p), name)
		}
	}
}

func (f *forecast) checkEdits(s service, seeds *seeds) {
	if edited := seeds.editedByHand(s); len(edited) > 0 {
		f.notef(s, "mounts %s, which somebody has changed or deleted below %s; to get the project's again, delete the node's and then the container", describeFiles(edited), f.local.Path(project.FilesDir))
	}
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// createsSource reports whether Compose lets the engine make a missing source.
func (e volumeEntry) createsSource() bool {
	mayCreate := e.Bind.CreateHostPath == nil || *e.Bind.CreateHostPath
	return mayCreate && e.Bind.Propagation == "" && e.Bind.Recursive == ""
}

// isMadeByService reports whether a service of the project may create a path before another needs it.
func (f *forecast) isMadeByService(name string) bool {
	return slices.ContainsFunc(f.services, func(s service) bool {
		return slices.ContainsFunc(s.volumes(), func(e volumeEntry) bool {
			isRelated := isBelow(path.Clean(e.Source), name) || isBelow(name, path.Clean(e.Source))
			return e.Type == types.VolumeTypeBind && e.createsSource() && isRelated
		})
	})
}

func (f *forecast) checkBinds(s service) {
	for _, entry := range s.volumes() {
		if entry.Type != types.VolumeTypeBind || !path.IsAbs(entry.Source) {
			continue
		}
		written := path.Clean(entry.Source)
		source := hostpath.Resolve(written)
		isKernels := isBelow("/sys", source) || isBelow("/proc", source)
		switch {
		case exists(source), source == hostpath.Timezone:
		case isKernels, hostpath.IsReadOnly(source):
			f.failf(s, "mounts %s, which the node lacks and cannot create; remove the mount, or use a volume or a path below /srv", written)
		case !entry.createsSource() && !f.isMadeByService(written):
			f.failf(s, "mounts %s, which must exist; create it with 'mkdir -p %s'", written, source)
		case looksLikeFile(written), project.IsSystemPath(written):
			f.notef(s, "mounts %s, which the node lacks, so it gets an empty directory; if it needs a file, create %s, or mount one from the project", written, source)
		case source != written:
			top, _, _ := strings.Cut(written[1:], "/")
			f.notef(s, "gets /%s from %s/%[1]s, because the node's root directory is read-only", top, hostpath.TopLevel)
		}
	}
}

func looksLikeFile(name string) bool {
	extension := path.Ext(name)
	return extension != "" && extension != path.Base(name) && extension != ".d"
}

func (f *forecast) checkDevices(s service) {
	for _, device := range field[[]struct{ Source string }](s.Definition, "devices") {
		if path.IsAbs(device.Source) && !exists(device.Source) { // the other kind is a CDI name
			f.failf(s, "needs the device %s, which the node lacks; remove it from devices, or choose another node with deploy.placement.constraints", device.Source)
		}
	}
}

func (f *forecast) checkVolumes(ctx context.Context, s service) {
	for _, key := range slices.Sorted(maps.Keys(s.Resources["volumes"])) {
		volume := s.resource("volumes", key)
		device := volume.Options["device"]
		if strings.Contains(volume.Options["o"], "bind") && !exists(device) && !f.isMadeByService(path.Clean(device)) {
			f.failf(s, "has the volume %s in %s, which the node lacks; create it, or use a bind mount", volume.Name, device)
		}
		var found client.VolumeInspectResult
		err := error(errdefs.ErrNotFound)
		if f.hasEngine {
			found, err = f.Docker.Client().VolumeInspect(ctx, volume.Name, client.VolumeInspectOptions{})
		}
		isOfCompose := found.Volume.Labels[api.ConfigHashLabel] != "" && found.Volume.Labels[api.ProjectLabel] == f.local.Group
		if !volume.External && isOfCompose && !maps.Equal(found.Volume.Options, volume.Options) {
			f.failf(s, "needs the volume %s with other options, and a group never deletes data; give the volume a new name, or remove it with 'docker volume rm'", volume.Name)
		}
		if volume.External && errdefs.IsNotFound(err) {
			f.failf(s, "needs the external volume %s, which the node lacks; create it with 'docker volume create %[1]s', or remove 'external: true'", volume.Name)
		}
	}
}

func (f *forecast) checkNetworks(s service) {
	for _, key := range slices.Sorted(maps.Keys(s.Resources["networks"])) {
		wanted := s.resource("networks", key)
		at := slices.IndexFunc(f.networks, func(n network.Summary) bool { return n.Name == wanted.Name })
		isBuiltIn := slices.Contains([]string{"bridge", "host", "none"}, wanted.Name)
		parent, _, _ := strings.Cut(wanted.Options["parent"], ".") // the engine adds a VLAN
		_, noParent := net.InterfaceByName(parent)
		hasOptions := len(field[object](s.Resources["networks"], key)) > 2 // beyond its name and an empty ipam
		switch {
		case isBuiltIn:
		case at < 0 && wanted.External && s.hasAddressOn(key):
			f.failf(s, "has an address on the external network %s, which the node lacks; create it with 'docker network create --subnet SUBNET %[1]s'", wanted.Name)
		case at < 0 && wanted.External:
			f.notef(s, "needs the external network %s, which the node lacks, so it gets a bridge network of that name; for other options, create it first", wanted.Name)
		case at < 0 && parent != "" && noParent != nil:
			f.failf(s, "has the network %s on the interface %s, which the node lacks; change driver_opts.parent", wanted.Name, parent)
		case at >= 0 && !wanted.External && hasOptions && f.networks[at].Labels["com.docker.compose.project"] != f.local.Group:
			f.notef(s, "uses the network %s as it is, because the group has not created it; for the project's options, remove it first", wanted.Name)
		}
		for _, change := range f.changes {
			if change.key == key && len(change.guests) > 0 {
				f.failf(s, "%s", change.problem())
			}
		}
	}
}

func (f *forecast) isOwn(c container.Summary) bool {
	return c.Labels["com.docker.compose.project"] == f.local.Group
}

func (f *forecast) checkName(s service) {
	name := field[string](s.Definition, "container_name")
	for _, c := range f.containers {
		if !f.isOwn(c) && slices.Contains(c.Names, "/"+name) {
			f.failf(s, "needs the container name %s, which another container has; change container_name, or remove that container", name)
		}
	}
}
