package engine

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// rehearsalLabel has the group on a container that is never started.
const rehearsalLabel = project.GroupLabel + ".rehearsal"

// defaultPath is the engine's, for an image that sets none.
const defaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// Rehearse looks for a service's program in a container that has none of its mounts. In doubt it succeeds.
func (e *Engine) Rehearse(ctx context.Context, s spec.Service) error {
	service := e.project.Services[s.Name]
	if len(service.Command)+len(service.Entrypoint) == 0 {
		return nil
	}
	config := &container.Config{Image: service.Image, Entrypoint: service.Entrypoint, Cmd: service.Command, Labels: map[string]string{rehearsalLabel: e.Local.Group}}
	if dirs := service.Environment["PATH"]; dirs != nil {
		config.Env = []string{"PATH=" + *dirs}
	}
	defer e.removeRehearsals(ctx)
	created, err := e.Engine.ContainerCreate(ctx, client.ContainerCreateOptions{Config: config, HostConfig: &container.HostConfig{NetworkMode: "none"}})
	if err != nil {
		return err
	}
	found, err := e.Engine.ContainerInspect(ctx, created.ID, client.ContainerInspectOptions{})
	if err != nil {
		return err
	}
	program := found.Container.Path
	names := candidates(program, found.Container.Config.Env)
	for _, name := range names {
		if !path.IsAbs(name) || mayBeMounted(s, service, name) {
			return nil
		}
		if _, err := e.Engine.ContainerStatPath(ctx, created.ID, client.ContainerStatPathOptions{Path: name}); !errdefs.IsNotFound(err) {
			return nil
		}
	}
	if slices.ContainsFunc(names, func(name string) bool { return e.leadsToMount(ctx, created.ID, s, service, name) }) {
		return nil
	}
	return fmt.Errorf("its image has no program %q", program)
}

// candidates returns the files that a program's name can stand for.
func candidates(program string, environment []string) []string {
	if strings.Contains(program, "/") {
		return []string{path.Clean(program)}
	}
	dirs := defaultPath
	for _, variable := range environment {
		if value, isPath := strings.CutPrefix(variable, "PATH="); isPath {
			dirs = value
		}
	}
	return lists.Map(strings.Split(dirs, ":"), func(dir string) string { return path.Join(dir, program) })
}

// mayBeMounted takes a file of the same name anywhere, because /bin may be a link to /usr/bin.
func mayBeMounted(s spec.Service, service types.ServiceConfig, name string) bool {
	targets := slices.Concat(
		[]string{"/dev", "/proc", "/run", "/sbin/docker-init"},
		lists.Map(s.Mounts, func(m spec.Mount) string { return m.Target }),
		lists.Map(service.Configs, func(c types.ServiceConfigObjConfig) string { return cmp.Or(c.Target, c.Source) }),
		lists.Map(service.Secrets, func(c types.ServiceSecretConfig) string { return c.Target }),
	)
	isBelowOne := slices.ContainsFunc(targets, func(target string) bool { return spec.IsBelow(target, name) || path.Base(target) == path.Base(name) })
	return isBelowOne || len(service.VolumesFrom) > 0
}

// leadsToMount follows the links among the directories of a name.
func (e *Engine) leadsToMount(ctx context.Context, id string, s spec.Service, service types.ServiceConfig, name string) bool {
	for dir := path.Dir(name); dir != "/"; dir = path.Dir(dir) {
		found, err := e.Engine.ContainerStatPath(ctx, id, client.ContainerStatPathOptions{Path: dir})
		if err == nil && found.Stat.LinkTarget != "" && mayBeMounted(s, service, found.Stat.LinkTarget+strings.TrimPrefix(name, dir)) {
			return true
		}
	}
	return false
}

// removeRehearsals also removes the rehearsals that a crash has left, so a failure needs no report.
func (e *Engine) removeRehearsals(ctx context.Context) {
	left, _ := e.Engine.ContainerList(ctx, client.ContainerListOptions{All: true, Filters: client.Filters{}.Add("label", rehearsalLabel+"="+e.Local.Group)})
	for _, c := range left.Items {
		_, _ = e.Engine.ContainerRemove(ctx, c.ID, client.ContainerRemoveOptions{RemoveVolumes: true})
	}
}
