package engine

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/containerd/errdefs"
	api "github.com/moby/moby/api/types/volume"

	"github.com/corebox-os/corebox/pkg/box/internal/deployed"
)

// guardDeployed returns a function that fails for a volume of a deployed application. That may
// wait for noded, so its caller does NOT hold deleting.
func (e *Engine) guardDeployed() func(volume string, writer map[string]string) error {
	guard := deployed.Read(e.ctx, cmp.Or(os.Getenv("COREBOX_ROOT"), "/")) // tests run several nodes on one host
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
