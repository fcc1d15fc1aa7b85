package runner

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/flags"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/internal/cluster/condition"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// An engine has one running container of the service db, with a mount at /data.
type engine struct {
	client.APIClient
	mount  container.MountPoint
	atExit func()
	stops  int
	pruned bool // the container and its volume
}

func (e *engine) Ping(context.Context, client.PingOptions) (client.PingResult, error) {
	return client.PingResult{}, nil
}

func (e *engine) ContainerList(_ context.Context, options client.ContainerListOptions) (client.ContainerListResult, error) {
	if e.pruned || options.Filters["label"][condition.OneOffLabel+"=True"] {
		return client.ContainerListResult{}, nil
	}
	return client.ContainerListResult{Items: []container.Summary{{ID: "db", Names: []string{"/shop-db-1"}}}}, nil
}

func (e *engine) ContainerInspect(context.Context, string, client.ContainerInspectOptions) (client.ContainerInspectResult, error) {
	return client.ContainerInspectResult{Container: container.InspectResponse{
		ID: "db", Image: "failed", Mounts: []container.MountPoint{e.mount},
		State: &container.State{Status: container.StateRunning}, HostConfig: &container.HostConfig{},
		Config: &container.Config{Labels: map[string]string{condition.ServiceLabel: "db"}},
	}}, nil
}

func (e *engine) ContainerStop(context.Context, string, client.ContainerStopOptions) (client.ContainerStopResult, error) {
	e.stops++
	e.atExit()
	return client.ContainerStopResult{}, nil
}

func (e *engine) ImageInspect(context.Context, string, ...client.ImageInspectOption) (client.ImageInspectResult, error) {
	return client.ImageInspectResult{}, errdefs.ErrNotFound
}

func (e *engine) VolumeInspect(context.Context, string, client.VolumeInspectOptions) (client.VolumeInspectResult, error) {
	if e.pruned {
		return client.VolumeInspectResult{}, errdefs.ErrNotFound
	}
	return client.VolumeInspectResult{}, nil
}

func (s site) node(e client.APIClient) Node {
	docker, err := command.NewDockerCli(command.WithCombinedStreams(io.Discard), command.WithAPIClient(e))
	require.NoError(s.t, err)
	require.NoError(s.t, docker.Initialize(&flags.ClientOptions{Hosts: []string{"unix://" + s.l.Path("absent")}, ConfigDir: s.t.TempDir()}))
	return Node{Root: s.l.Root, Docker: docker}
}

// withoutMounts opens a run for a definition of db that has no mounts.
func (s site) withoutMounts(e *engine, m mode) *run {
	plain := project.Service{Name: "db", Definition: object{"image": encode("app")}, Resources: map[string]object{"volumes": {}}}
	require.NoError(s.t, os.MkdirAll(s.l.PartPath(""), 0o700))
	require.NoError(s.t, os.WriteFile(s.l.PartPath("db"), project.Pack(encode(plain)), 0o600))
	a := project.Assignment{Services: []project.Assigned{{Name: "db", Part: "db", Changed: true}}}
	r, err := s.node(e).open(s.t.Context(), s.l, a, m)
	require.NoError(s.t, err)
	return r
}

// eachMount runs a test for each kind of mount, which is empty. write puts data there.
func eachMount(t *testing.T, test func(s site, e *engine, source string, write func())) {
	for _, kind := range []string{"anonymous or of an image", "named", "directory"} {
		t.Run(kind, func(t *testing.T) {
			s := newSite(t)
			m := container.MountPoint{Type: mount.TypeVolume, Name: strings.Repeat("a", 64), Source: t.TempDir(), Destination: "/data", RW: true}
			source := "" // in a Compose file
			switch kind {
			case "named":
				m.Name, source = "shop_data", "kept.shop_data"
			case "directory":
				m.Type, m.Name, m.Source, source = mount.TypeBind, "", s.path("data"), s.path("data")
			}
			require.NoError(t, os.MkdirAll(m.Source, 0o700))
			write := func() { require.NoError(t, os.WriteFile(filepath.Join(m.Source, "rows"), []byte("1"), 0o600)) }
			test(s, &engine{mount: m, atExit: func() {}}, source, write)
		})
	}
}

func (s site) requireMount(r *run, source string) {
	volumes := r.project.Services["db"].Volumes
	require.Len(s.t, volumes, 1)
	require.Equal(s.t, "/data", volumes[0].Target)
	require.Equal(s.t, source, volumes[0].Source)
}

func TestARevertKeepsAFirstMountThatHasData(t *testing.T) {
	eachMount(t, func(s site, e *engine, source string, write func()) {
		write()
		s.requireMount(s.withoutMounts(e, mode{}), source)
		require.Zero(s.t, e.stops)
	})
}

func TestARevertKeepsWhatAServiceSavesAtItsExit(t *testing.T) {
	eachMount(t, func(s site, e *engine, source string, write func()) {
		e.atExit = write
		s.requireMount(s.withoutMounts(e, mode{}), source)
	})
}

func TestARevertDropsAFirstMountThatIsEmpty(t *testing.T) {
	eachMount(t, func(s site, e *engine, _ string, _ func()) {
		require.Empty(s.t, s.withoutMounts(e, mode{}).project.Services["db"].Volumes)
	})
}

func TestATrialAbandonsNothingThatAServiceSavesAtItsExit(t *testing.T) {
	eachMount(t, func(s site, e *engine, _ string, write func()) {
		r := s.withoutMounts(e, mode{trial: true})
		require.Zero(s.t, e.stops, "it serves until its replacement is due")
		require.NoError(s.t, r.deliver(s.t.Context(), r.services[0]))

		e.atExit = write
		require.ErrorContains(s.t, r.deliver(s.t.Context(), r.services[0]), "--empty-volumes db")
	})
}

func TestAServiceWhoseVolumeWasDeletedStartsOnlyWithConsent(t *testing.T) {
	for source, volume := range map[string]string{"": strings.Repeat("a", 64), "data": "shop_data"} {
		s := newSite(t)
		require.NoError(t, os.MkdirAll(s.l.Path(), 0o700))
		e := &engine{mount: container.MountPoint{Type: mount.TypeVolume, Name: volume, Source: t.TempDir(), Destination: "/data", RW: true}}
		one := db()
		one.Definition["volumes"] = encode([]volumeEntry{{Type: "volume", Source: source, Target: "/data"}})
		one.Resources["volumes"] = object{"data": encode(resource{Name: "shop_data"})}
		look := func(services ...service) *survey {
			v, err := s.node(e).survey(t.Context(), s.l, "", services)
			require.NoError(t, err)
			require.NoError(t, v.save())
			return v
		}
		require.Empty(t, look(one).lostVolume(t.Context(), one))

		e.pruned = true
		require.ErrorContains(t, (&run{survey: look(one)}).upService(t.Context(), one), "has lost the volume "+volume)
		require.Len(t, look(one).lossProblems(t.Context(), one), 1)
		job := one
		job.Completes = true
		require.Equal(t, source == "", look(job).lostVolume(t.Context(), job) == "")
		agreed := one
		agreed.consent.EmptyVolumes = true
		require.NoError(t, look(agreed).keepData(t.Context()))
		require.Empty(t, look(one).lostVolume(t.Context(), one))
	}
}
