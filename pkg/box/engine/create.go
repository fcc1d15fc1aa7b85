package engine

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/spec"
)

var namePattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]+$`) })

func checkName(name string) error {
	if !namePattern().MatchString(name) {
		return wrong("Invalid container name (%s), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed", name)
	}
	return nil
}

// Create makes a container that does not run yet. An empty name gets one made up.
func (e *Engine) Create(name string, ask container.CreateRequest) (*Container, error) {
	ask.HostConfig = cmp.Or(ask.HostConfig, &container.HostConfig{})
	users, err := e.Users(ask.HostConfig)
	if err != nil {
		return nil, err
	}
	noMetadata, err := e.closesMetadata(ask)
	if err != nil {
		return nil, err
	}
	return e.CreateMore(name, ask, More{Users: users, NoMetadata: noMetadata})
}

// CreateMore is Create for those who ask for more than Docker's API can.
func (e *Engine) CreateMore(name string, ask container.CreateRequest, more More) (*Container, error) {
	if ask.Config == nil {
		return nil, errdefs.ErrInvalidArgument.WithMessage("config cannot be empty in order to create a container")
	}
	if err := checkName(name); name != "" && err != nil {
		return nil, err
	}
	config, args, imageID := ask.Config, []string{pause}, ""
	if !more.Pause {
		found, err := e.Images.Find(ask.Config.Image)
		if errors.Is(err, image.ErrNotFound) {
			return nil, errdefs.ErrNotFound.WithMessage("No such image: " + tagged(ask.Config.Image))
		}
		if err != nil {
			return nil, errdefs.ErrInvalidArgument.WithMessage(err.Error())
		}
		config, args = Merge(ask.Config, found.Config.Config)
		imageID = found.ID.String()
		if interval, err := e.StartInterval(found); err != nil {
			return nil, err
		} else if interval != 0 { // Merge has made a copy
			config.Healthcheck.StartInterval = cmp.Or(config.Healthcheck.StartInterval, interval)
		}
	}
	if len(args) == 0 {
		return nil, errdefs.ErrInvalidArgument.WithMessage("no command specified")
	}
	host := &container.HostConfig{}
	if ask.HostConfig != nil {
		*host = *ask.HostConfig
	}
	if ask.Config.NetworkDisabled {
		host.NetworkMode = "none"
	}
	host.LogConfig = e.logConfig(host.LogConfig) // its options depend on the driver
	if err := spec.Check(ask.Config, host); err != nil {
		return nil, err
	}
	if err := checkProcessors(&host.Resources); err != nil {
		return nil, err
	}
	if err := spec.HealthExec(config, host); err != nil {
		return nil, err
	}
	if config.WorkingDir != "" {
		config.WorkingDir = path.Clean(config.WorkingDir)
	}
	e.complete(host, &more)
	if other, ok := strings.CutPrefix(string(host.PidMode), inContainer); ok { // Docker lets only the other namespaces' containers come later
		if _, err := e.Find(other); err != nil {
			return nil, wrong("%v", err)
		}
	}
	if spec.IsSystem(host) && config.StopSignal == "" {
		config.StopSignal = "SIGRTMIN+3" // halt, in the words of systemd
	}
	r := Record{
		ID: NewID(), Name: name, Created: time.Now().UTC(), ImageID: imageID, Config: config, Host: host, Args: args, More: more,
		Status: container.StateCreated, Networks: map[string]*network.EndpointSettings{}, DefaultProfile: true,
	}
	r.Host, r.SharedNames = e.resolveShared(&r)
	host = r.Host
	if ask.NetworkingConfig != nil {
		maps.Copy(r.Networks, ask.NetworkingConfig.EndpointsConfig)
	}
	e.firstNetwork(&r)
	r.MACs = map[string]network.HardwareAddr{}
	for name, settings := range r.Networks {
		if err := e.Networks.CheckEndpoint(name, settings); err != nil {
			return nil, err
		}
		if settings != nil && len(settings.MacAddress) > 0 {
			r.MACs[name] = settings.MacAddress
		}
	}
	if r.Config.Hostname == "" && !host.NetworkMode.IsHost() && !host.UTSMode.IsHost() {
		r.Config.Hostname = r.ID[:12]
	}
	// What is wrong with the request shows now, not when the container starts.
	now := *host
	now.Devices = nil // they may still come
	if _, err := spec.Make(spec.Input{ID: r.ID, Config: config, Host: &now, Args: args, Allowed: bounding(), Pod: more.ofPod()}); err != nil {
		return nil, err
	}
	if err := e.checkDiskLimit(host); err != nil {
		return nil, err
	}
	donors, err := e.donors(host)
	if err != nil {
		return nil, err
	}
	if r.Mounts, err = e.mountPoints(&r, donors); err != nil {
		return nil, err
	}
	if err := e.guardServices(&r); err != nil {
		return nil, err
	}
	if r.Links, err = e.link(host.Links); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(e.dir(r.ID), 0o710); err != nil {
		return nil, fmt.Errorf("cannot create the container's directory: %w", err)
	}
	c := &Container{changed: make(chan struct{})}
	c.work.Lock() // nobody starts or removes it before it is whole
	defer c.work.Unlock()
	if err := e.claim(c, &r, donors); err != nil {
		return nil, errors.Join(err, os.RemoveAll(e.dir(r.ID)))
	}
	if host.LogConfig.Type != "none" {
		_, err = logSource(&r).Tag() // not before: it may use the name
	}
	if err == nil {
		err = e.update(c, func(*Record) {}) // as claim has set it, or a rename since
	}
	if err != nil {
		e.abandon(c)
		return nil, errors.Join(err, os.RemoveAll(e.dir(r.ID)))
	}
	if err := e.makeVolumes(&r); err != nil {
		return nil, errors.Join(err, e.remove(c, true))
	}
	e.reviewBinds(c, false)
	if err := e.fillVolumes(c, donors); err != nil {
		return nil, errors.Join(err, e.remove(c, true))
	}
	e.Events.Container("create", &r, nil)
	return c, nil
}

// claim lists a container, so that nobody else gets its name, and nobody removes its images and
// volumes. It fails if an image or a donor of volumes has gone since the caller found it.
func (e *Engine) claim(c *Container, r *Record, donors []donor) error {
	e.deleting.Lock()
	defer e.deleting.Unlock()
	for _, id := range r.images() {
		if id == "" || r.Arrived || e.UserCount(id) > 0 { // a migration holds its image
			continue
		}
		if _, err := e.Images.Find(id); errors.Is(err, image.ErrNotFound) {
			return errdefs.ErrNotFound.WithMessage("No such image: " + id)
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, d := range donors {
		if e.containers[d.ID] == nil {
			return wrong("No such container: %s", d.Name)
		}
	}
	if err := errors.Join(e.checkUnreadable(r.ID), e.checkUnreadable(r.Name)); err != nil {
		return err
	}
	if r.Name == "" {
		r.Name = newName(e.index.names)
	}
	if other := cmp.Or(e.index.names[r.Name], e.containers[r.ID]); other != nil {
		return nameConflict(r.Name, other)
	}
	c.record = *r
	e.list(c)
	return nil
}

// abandon undoes claim for a container that could not be stored. The caller holds work.
func (e *Engine) abandon(c *Container) {
	c.mu.Lock()
	c.forgotten, c.removed = true, true
	c.tell()
	c.mu.Unlock()
	e.unlist(c)
}

func nameConflict(name string, with *Container) error {
	return errdefs.ErrConflict.WithMessage(fmt.Sprintf("Conflict. The container name %q is already in use by container %q. You have to remove (or rename) that container to be able to reuse that name.", "/"+name, with.Record().ID))
}

func tagged(name string) string {
	if ref, err := image.Parse(name); err == nil {
		return image.Familiar(ref)
	}
	return name
}

// idLength is how many digits an ID has.
const idLength = 64

// NewID returns a new random ID, as containers have. Its first 12 characters are a container's
// default hostname, so they include a letter: resolvers take a name of digits alone for an address.
func NewID() string {
	for {
		var id [idLength / 2]byte
		rand.Read(id[:]) // never fails
		text := hex.EncodeToString(id[:])
		if strings.ContainsAny(text[:12], "abcdef") {
			return text
		}
	}
}

// IsID says whether a text has the form of an ID.
func IsID(text string) bool {
	_, err := hex.DecodeString(text)
	return err == nil && len(text) == idLength && strings.ToLower(text) == text
}

// complete sets what a request leaves open, for all who ask about the container later.
func (e *Engine) complete(host *container.HostConfig, more *More) {
	if !host.Privileged {
		host.MaskedPaths, host.ReadonlyPaths = spec.Paths(host)
	}
	defaults := &e.config.Defaults
	host.IpcMode = cmp.Or(host.IpcMode, defaults.IpcMode, container.IPCModePrivate)
	host.Runtime = cmp.Or(host.Runtime, "runc")
	host.ShmSize = cmp.Or(host.ShmSize, defaults.ShmSize, spec.DefaultShm)
	system, pod := spec.IsSystem(host), more.ofPod()
	if system { // its init must be PID 1, and the root of its cgroups
		host.CgroupnsMode = cmp.Or(host.CgroupnsMode, container.CgroupnsModePrivate)
	}
	if pod && host.Privileged { // node agents read the cgroups of other pods (KEP-2254)
		host.CgroupnsMode = cmp.Or(host.CgroupnsMode, container.CgroupnsModeHost)
	}
	if host.CgroupnsMode == "" && host.Privileged && !unified() {
		host.CgroupnsMode = container.CgroupnsModeHost
	}
	host.CgroupnsMode = cmp.Or(host.CgroupnsMode, defaults.CgroupnsMode)
	if defaults.Init != nil && *defaults.Init && !system && !pod {
		host.Init = cmp.Or(host.Init, defaults.Init)
	}
	if !slices.ContainsFunc(host.SecurityOpt, isPrivileges) {
		host.SecurityOpt = slices.Concat(host.SecurityOpt, defaults.SecurityOpt)
	}
	for _, limit := range defaults.Ulimits {
		if !slices.ContainsFunc(host.Ulimits, func(own *container.Ulimit) bool { return own.Name == limit.Name }) {
			host.Ulimits = append(slices.Clip(host.Ulimits), limit)
		}
	}
}

// isPrivileges says whether an option is about getting privileges, the only one with a default.
func isPrivileges(option string) bool { return strings.HasPrefix(option, "no-new-privileges") }

// Merge fills in what an image says and a request does not, and returns the program with its
// arguments.
func Merge(asked *container.Config, from v1.Config) (*container.Config, []string) {
	c := *asked
	c.Env = spec.MergeEnv(from.Env, asked.Env)
	if len(c.Entrypoint) == 0 && len(c.Cmd) == 0 {
		c.Cmd = from.Cmd
	}
	if c.Entrypoint == nil { // a person who empties it gets an empty one
		c.Entrypoint = from.Entrypoint
	} else if len(c.Entrypoint) == 1 && c.Entrypoint[0] == "" {
		c.Entrypoint = nil
	}
	c.WorkingDir = cmp.Or(c.WorkingDir, from.WorkingDir)
	c.User = cmp.Or(c.User, from.User)
	c.StopSignal = cmp.Or(c.StopSignal, from.StopSignal)
	if c.Shell == nil {
		c.Shell = from.Shell
	}
	c.Labels = map[string]string{}
	maps.Copy(c.Labels, from.Labels)
	maps.Copy(c.Labels, asked.Labels)
	volumes := map[string]struct{}{}
	maps.Copy(volumes, from.Volumes)
	maps.Copy(volumes, asked.Volumes)
	if len(volumes) > 0 {
		c.Volumes = volumes
	}
	ports := network.PortSet{}
	for port := range from.ExposedPorts {
		span, err := network.ParsePortRange(port)
		if err != nil {
			continue
		}
		for parsed := range span.All() {
			ports[parsed] = struct{}{}
		}
	}
	maps.Copy(ports, asked.ExposedPorts)
	if len(ports) > 0 {
		c.ExposedPorts = ports
	}
	if h := from.Healthcheck; h != nil {
		own := *cmp.Or(c.Healthcheck, &container.HealthConfig{})
		if len(own.Test) == 0 {
			own.Test = h.Test
		}
		own.Interval, own.Timeout = cmp.Or(own.Interval, h.Interval), cmp.Or(own.Timeout, h.Timeout)
		own.StartPeriod, own.Retries = cmp.Or(own.StartPeriod, h.StartPeriod), cmp.Or(own.Retries, h.Retries)
		c.Healthcheck = &own
	}
	return &c, slices.Concat(c.Entrypoint, c.Cmd)
}
