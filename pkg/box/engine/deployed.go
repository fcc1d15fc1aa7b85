package engine

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	api "github.com/moby/moby/api/types/volume"

	"github.com/corebox-os/corebox/pkg/box/internal/deployed"
)

// nodeRoot is another directory than / in tests, which run several nodes on one host.
func nodeRoot() string { return cmp.Or(os.Getenv("COREBOX_ROOT"), "/") }

// guardDeployed returns a function that fails for a volume of a deployed application. That may
// wait for noded, so its caller does NOT hold deleting.
func (e *Engine) guardDeployed() func(volume string, writer map[string]string) error {
	guard := deployed.Read(e.ctx, nodeRoot())
	return func(name string, writer map[string]string) error {
		v, err := e.Volumes.Find(name)
		if errdefs.IsNotFound(err) {
			return nil
		}
		return guard.Check(cmp.Or(v, &api.Volume{Name: name}), writer) // its record may be damaged
	}
}

// deployedVolumes returns those of a container's anonymous volumes that must outlast it, each with the reason.
func (e *Engine) deployedVolumes(r *Record) map[string]error {
	if !slices.ContainsFunc(r.Mounts, r.unnamed) {
		return nil
	}
	var writer map[string]string
	if !r.StartedAt.IsZero() {
		writer = r.Config.Labels
	}
	check, kept := e.guardDeployed(), map[string]error{}
	for _, p := range r.Mounts {
		if !r.unnamed(p) {
			continue
		}
		if err := check(p.Name, writer); err != nil {
			kept[p.Name] = err
		}
	}
	return kept
}

// reportKept tells whoever has removed a service's container with its volumes that those are still there.
// Another container has only borrowed them, and leaves them without a word, like any volume in use.
func (e *Engine) reportKept(r *Record) error {
	if r.Config.Labels["io.corebox.group"] == "" || r.Config.Labels["com.docker.compose.oneoff"] != "False" {
		return nil
	}
	kept := e.deployedVolumes(r)
	if len(kept) == 0 {
		return nil
	}
	first := slices.Sorted(maps.Keys(kept))[0]
	return fmt.Errorf("container %s is removed, but %w", r.Name, kept[first])
}

// guardServices fails for a container of `docker compose up` whose service has become part of a deployed application.
// Its file may name an image that is too old for the data, and under another project's name it would be a second writer.
func (e *Engine) guardServices(r *Record) error {
	const compose, groupLabel = "com.docker.compose.", "io.corebox.group"
	labels := r.Config.Labels
	if labels[groupLabel] != "" || labels[compose+"oneoff"] != "False" {
		return nil
	}
	project, dir := labels[compose+"project"], labels[compose+"project.working_dir"]
	isAdopted := func(theirs container.MountPoint) bool {
		isOfProject := strings.HasPrefix(theirs.Name, project+"_") || dir != "" && strings.HasPrefix(theirs.Source+"/", dir+"/")
		return isOfProject && theirs.RW && slices.ContainsFunc(r.Mounts, func(own container.MountPoint) bool {
			return own.RW && cmp.Or(own.Name, own.Source) == cmp.Or(theirs.Name, theirs.Source)
		})
	}
	for _, c := range e.List() {
		other := c.Record()
		group, service := other.Config.Labels[groupLabel], other.Config.Labels[compose+"service"]
		if group != "" && service == labels[compose+"service"] && (group == project || slices.ContainsFunc(other.Mounts, isAdopted)) {
			return errdefs.ErrPermissionDenied.WithMessage(fmt.Sprintf(
				"service %s belongs to the deployed application %s; change it with 'appctl deploy -p %[2]s', or run 'appctl rm -p %[2]s' first, which keeps its data", service, group))
		}
	}
	return nil
}
