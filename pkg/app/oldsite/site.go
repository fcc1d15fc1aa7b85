package oldsite

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// The labels of Compose.
const (
	projectLabel = "com.docker.compose.project"
	serviceLabel = "com.docker.compose.service"
	oneOffLabel  = "com.docker.compose.oneoff"
	podmanLabel  = "io.podman.compose.project"
)

// A Site is a Compose project on the old host, at one moment.
type Site struct {
	Login Login
	// Host names the old host for people, and Project is Compose's name there.
	Host, Project string
	Architecture  string // as Go calls it
	Containers    []Container
	// Others are the running containers that do not belong to a service of the project.
	Others []Container
}

// A Container is one of the old host.
type Container struct {
	ID, Name, Service string
	IsActive          bool // it runs, restarts or is paused
	StartsAtBoot      bool // even if it was stopped
	Env               []string
	Mounts            []Mount
	Image             Image
	// Written is the size of the files that it has changed outside its mounts.
	Written int64
	Exited  time.Time // last

	Labels map[string]string
	// Args are the arguments of its program, and Exposed its ports, as in 80/tcp.
	Args, Exposed []string
	// Aliases has its further names on each of its networks.
	Aliases map[string][]string
}

// An Image is the image that a container was created from.
type Image struct {
	Name, ID string
	Digests  []string // REPOSITORY@DIGEST
	Env      []string
	Volumes  []string
	// IsGone says that the host no longer has it. containerd's image store drops an image whose tag is built again, also while it runs.
	IsGone bool
}

// A Mount is a volume, or a file or a directory of the old host.
type Mount struct {
	Volume, Subpath string // empty for a path of the host
	Path            string // on the host
	Target          string
	IsWritable      bool
	// IsOnDisk says that it is a volume without a driver's options, so it is not on a network file system.
	IsOnDisk bool
}

// String names it for people.
func (m Mount) String() string {
	switch {
	case m.isAnonymous():
		return fmt.Sprintf("the anonymous volume %.12s", m.Volume)
	case m.Volume != "":
		return "the volume " + path.Join(m.Volume, m.Subpath)
	}
	return m.Path
}

func (m Mount) isAnonymous() bool {
	return len(m.Volume) == 64 && strings.Trim(m.Volume, "0123456789abcdef") == ""
}

// location is a path that is below the location of each mount which contains this mount.
func (m Mount) location() string {
	if m.Volume != "" {
		return path.Join("volume:"+m.Volume, m.Subpath)
	}
	return m.Path
}

func (m Mount) contains(other Mount) bool { return isBelow(m.location(), other.location()) }

func isBelow(dir, name string) bool { return name == dir || strings.HasPrefix(name, dir+"/") }

// inspectScript prints JSON: the architecture, and the lists of containers, images and volumes.
const inspectScript = `set -e
$docker version --format '{{json .Server.Arch}}'
ids=$($docker ps -aq --no-trunc)
[ -n "$ids" ] || exit 0
$docker container inspect --size $ids
$docker image inspect $($docker container inspect --format '{{.Image}}' $ids | sort -u) || true
$docker volume inspect $($docker volume ls -q) 2>/dev/null || true
`

// An inspection is what Docker says of a container, an image or a volume.
type inspection struct {
	ID, Name, Image string
	RepoDigests     []string
	Args            []string
	SizeRw          int64
	Driver          string
	Options         map[string]string
	State           struct {
		Running, Restarting bool
		FinishedAt          time.Time
	}
	Config struct {
		Image   string
		Env     []string
		Labels  map[string]string
		Volumes map[string]struct{}

		ExposedPorts map[string]struct{}
	}
	NetworkSettings struct {
		Networks map[string]struct{ Aliases []string }
	}
	HostConfig struct {
		RestartPolicy struct{ Name string }
		Mounts        []struct {
			Target        string
			VolumeOptions struct{ Subpath string }
		}
	}
	Mounts []struct {
		Type, Name, Source, Destination string
		RW                              bool
	}
}

// Find returns the project with a name. Without a name, it takes the application's, or else the only project of the host.
func Find(ctx context.Context, login Login, host, name, application string) (*Site, error) {
	output, err := login.output(ctx, inspectScript)
	if err != nil {
		return nil, fmt.Errorf("cannot list the containers of %s, whose user needs the command docker, directly or by sudo without a password: %w", host, err)
	}
	s := &Site{Login: login, Host: host}
	var containers, images, volumes []inspection
	values := json.NewDecoder(bytes.NewReader(output))
	err = cmp.Or(values.Decode(&s.Architecture), values.Decode(&containers), values.Decode(&images), values.Decode(&volumes))
	if err != nil && !errors.Is(err, io.EOF) { // a host without containers has no lists
		return nil, fmt.Errorf("cannot read the containers of %s: %w", host, err)
	}
	s.Project, err = chooseProject(containers, host, name, application)
	if err != nil {
		return nil, err
	}
	for _, found := range containers {
		c, labels := containerOf(found, images, volumes), found.Config.Labels
		switch {
		case labels[projectLabel] == s.Project && isService(found):
			s.Containers = append(s.Containers, c)
		case c.IsActive:
			s.Others = append(s.Others, c)
		}
	}
	slices.SortFunc(s.Containers, func(a, b Container) int { return cmp.Compare(a.Name, b.Name) })
	return s, nil
}

// isService leaves out the containers of `docker compose run`, and the containers that only have the labels of their image.
// podman-compose sets no oneOffLabel, and only the name tells the containers of its `run`.
func isService(c inspection) bool {
	labels := c.Config.Labels
	if oneOff, isSet := labels[oneOffLabel]; isSet || labels[podmanLabel] == "" {
		return oneOff == "False"
	}
	isOneOff, _ := regexp.MatchString(regexp.QuoteMeta(labels[serviceLabel])+`[_-]tmp\d+$`, c.Name) // the pattern is quoted
	return !isOneOff
}

func chooseProject(containers []inspection, host, name, application string) (string, error) {
	found := map[string]bool{}
	for _, c := range containers {
		if isService(c) {
			found[c.Config.Labels[projectLabel]] = true
		}
	}
	all := slices.Sorted(maps.Keys(found))
	namesake := slices.IndexFunc(all, func(other string) bool { return strings.ReplaceAll(other, "_", "-") == application })
	switch {
	case len(all) == 0:
		return "", fmt.Errorf("%s has no container of a Compose project, and only those know where the data is; run 'docker compose up -d' there", host)
	case found[name]:
		return name, nil
	case name == "" && namesake >= 0:
		return all[namesake], nil
	case name == "" && len(all) == 1:
		return all[0], nil
	}
	return "", fmt.Errorf("%s has no project %q; name one of %s, as in --adopt %[1]s/%[4]s", host, cmp.Or(name, application), strings.Join(all, ", "), all[0])
}

func containerOf(found inspection, images, volumes []inspection) Container {
	c := Container{
		ID: found.ID, Name: strings.TrimPrefix(found.Name, "/"), Service: found.Config.Labels[serviceLabel], Env: found.Config.Env, Written: found.SizeRw,
		IsActive: found.State.Running || found.State.Restarting, Image: Image{Name: found.Config.Image, ID: found.Image}, Exited: found.State.FinishedAt,
	}
	c.Labels, c.Args, c.Exposed = found.Config.Labels, found.Args, slices.Sorted(maps.Keys(found.Config.ExposedPorts))
	c.Aliases = map[string][]string{}
	for network, settings := range found.NetworkSettings.Networks {
		c.Aliases[network] = settings.Aliases
	}
	// Contrary to its manual, Docker applies on-failure at boot too, and a stop often leaves an exit code that is not 0.
	policy := found.HostConfig.RestartPolicy.Name
	c.StartsAtBoot = policy == "always" || policy == "on-failure" && c.IsActive
	c.Image.IsGone = !slices.ContainsFunc(images, func(image inspection) bool { return image.ID == found.Image })
	for _, image := range images {
		if image.ID == found.Image {
			c.Image.Digests, c.Image.Env, c.Image.Volumes = image.RepoDigests, image.Config.Env, slices.Sorted(maps.Keys(image.Config.Volumes))
		}
	}
	for _, mounted := range found.Mounts {
		m := Mount{Volume: mounted.Name, Path: path.Clean(mounted.Source), Target: path.Clean(mounted.Destination), IsWritable: mounted.RW}
		for _, requested := range found.HostConfig.Mounts {
			if path.Clean(requested.Target) == m.Target {
				m.Subpath = requested.VolumeOptions.Subpath
			}
		}
		m.IsOnDisk = slices.ContainsFunc(volumes, func(v inspection) bool { return v.Name == m.Volume && v.Driver == "local" && len(v.Options) == 0 })
		if mounted.Type == "volume" || mounted.Type == "bind" {
			c.Mounts = append(c.Mounts, m)
		}
	}
	slices.SortFunc(c.Mounts, func(a, b Mount) int { return cmp.Compare(a.Target, b.Target) })
	return c
}

// IsActive reports whether some container of the project runs.
func (s *Site) IsActive() bool {
	return slices.ContainsFunc(s.Containers, func(c Container) bool { return c.IsActive })
}

// Services returns what the reader of the project needs to know. Of several containers of a service, a running container counts.
func (s *Site) Services(ctx context.Context) map[string]project.OldService {
	all := map[string]project.OldService{}
	for _, c := range s.Containers {
		if _, isKnown := all[c.Service]; isKnown && !c.IsActive {
			continue
		}
		old := project.OldService{
			Host: s.Host, Image: c.Image.Name, ImageID: c.Image.ID, Digests: c.Image.Digests, Env: c.Image.Env, Volumes: c.Image.Volumes,
			Save: s.Login.script(ctx, `exec $docker save "$1"`, c.Image.ID).Args, Paths: map[string]string{}, LacksImage: c.Image.IsGone,
		}
		for _, m := range c.Mounts {
			old.Paths[m.Target] = m.Path
			if slices.ContainsFunc(s.uses(), func(other Use) bool { return other.IsWritable && other.contains(m) }) {
				old.Written = append(old.Written, m.Target)
			}
		}
		all[c.Service] = old
	}
	return all
}
