package engine

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	api "github.com/moby/moby/api/types/network"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/netx"
	"github.com/corebox-os/corebox/pkg/base/thread"
	"github.com/corebox-os/corebox/pkg/box/network"
	"github.com/corebox-os/corebox/pkg/box/spec"
)

// namespacePath is where the network namespace of a running container is mounted.
func (e *Engine) namespacePath(id string) string { return filepath.Join(e.run(id), "netns") }

// plugged says whether a container has networks of the engine's: not the machine's own, not
// another container's, and not none.
func plugged(r *Record) bool {
	mode := r.Host.NetworkMode
	return !mode.IsHost() && !mode.IsContainer() && !mode.IsNone()
}

// An Outsider puts containers on networks that the engine knows nothing of: those whose
// More.Outside is set.
type Outsider interface {
	// Plug gives a network namespace its devices, and returns the addresses.
	Plug(r *Record, namespace string) (*api.EndpointSettings, error)
	// Unplug gives back what Plug took. The namespace may be gone, and it may be called again.
	Unplug(id, namespace string) error
}

// outsideNetwork is what a record calls the network of an Outsider.
const outsideNetwork = "outside"

// named says whether the engine is a container's name server: to find others, on all networks but
// the usual one, and there when the machine's servers are out of a container's reach.
func named(r *Record) bool {
	if !plugged(r) || r.More.Outside {
		return false
	}
	for name := range r.Networks {
		if name != api.NetworkBridge {
			return true
		}
	}
	return len(r.Host.DNS) == 0 && machineResolver().prefersLocal()
}

func mainNetwork(mode container.NetworkMode) bool {
	return mode == "" || mode.IsDefault() || mode.IsBridge()
}

// firstNetwork notes the network that a new container's mode names beside the others.
func (e *Engine) firstNetwork(r *Record) {
	mode := r.Host.NetworkMode
	if mode.IsContainer() || r.More.Outside {
		return
	}
	name := string(mode)
	if one, err := e.Networks.Find(name); err == nil { // otherwise the start fails
		name = one.Name
	}
	for _, other := range []string{string(mode), api.NetworkDefault} {
		if settings, ok := r.Networks[other]; ok && other != name && (other == string(mode) || mainNetwork(mode)) {
			r.Networks[name] = settings
			delete(r.Networks, other)
		}
	}
	chosenByEndpoints := len(r.Networks) > 0 && (mode == "" || mode.IsDefault())
	if r.Networks[name] == nil && !chosenByEndpoints {
		r.Networks[name] = &api.EndpointSettings{}
	}
}

// plugIn makes the network namespace of a container that is about to start, and puts it on
// its networks. The record says then which addresses and ports it has.
func (e *Engine) plugIn(r *Record) error {
	if host := machineResolver(); host.canServeOnHost(e.withDNS(r)) && host.beginsWithNode() {
		e.serveOnHost(r)
	}
	if !plugged(r) {
		return nil
	}
	if err := e.checkLinks(r); err != nil {
		return err
	}
	path := e.namespacePath(r.ID)
	if r.More.Users == nil { // otherwise launch has made it
		if err := netx.MakeNamespace(path); err != nil {
			return err
		}
	}
	if err := network.Loopback(path); err != nil {
		return err
	}
	if err := openOwnNetwork(r, path); err != nil {
		return err
	}
	if r.More.Outside {
		settings, err := e.plugOutside(r, path)
		if err != nil {
			return err
		}
		r.Networks = map[string]*api.EndpointSettings{outsideNetwork: settings}
		if len(r.Host.PortBindings) > 0 {
			r.Ports, err = e.Networks.PublishOutside(r.ID, r.Name, settings, r.Host.PortBindings)
		}
		return err
	}
	if len(r.Networks) == 0 { // it was disconnected from all
		return nil
	}
	e.Networks.Enter(r.ID, r.Name, r.limitLabels(), r.Created)
	e.setReady(r, false)
	plugs := maps.Clone(r.Networks)
	for _, name := range inOrder(r) {
		settings := wanted(plugs[name])
		settings.MacAddress = r.MACs[name]
		settings, err := e.join(r, name, settings)
		if err != nil {
			return err
		}
		plugs[name] = settings
	}
	ports, err := e.Networks.Publish(r.ID, bindings(r))
	if err != nil {
		return err
	}
	if r := e.withDNS(r); named(r) {
		if err := e.Networks.Serve(r.ID, path, r.Host.DNS); err != nil {
			return err
		}
	}
	if err := e.openLinks(r); err != nil {
		return err
	}
	r.Networks, r.Ports = plugs, ports
	return e.relink(r)
}

// inOrder returns the names of a container's networks. The first is eth0.
func inOrder(r *Record) []string {
	return slices.SortedFunc(maps.Keys(r.Networks), func(a, b string) int {
		return cmp.Or(cmp.Compare(wanted(r.Networks[b]).GwPriority, wanted(r.Networks[a]).GwPriority), cmp.Compare(a, b))
	})
}

// openNetwork lets every user of a container's own network take low ports and ping, as Docker
// does: there they are nobody else's.
func openNetwork(r *Record, s *specs.Spec) {
	if mode := r.Host.NetworkMode; mode.IsHost() || mode.IsContainer() || spec.IsSystem(r.Host) {
		return
	}
	groups := UserRange{Size: math.MaxInt32 + 1}
	if r.More.Users != nil {
		if plugged(r) {
			return // see openOwnNetwork
		}
		groups.Size = r.More.Users.Size
	}
	for name, value := range openSysctls(groups) {
		if s.Linux.Sysctl == nil {
			s.Linux.Sysctl = map[string]string{}
		}
		if _, set := s.Linux.Sysctl[name]; !set {
			s.Linux.Sysctl[name] = value
		}
	}
}

// openSysctls lets everybody take low ports, and some groups ping. The kernel refuses groups that
// the writer's user namespace does not have.
func openSysctls(groups UserRange) map[string]string {
	last := min(uint64(groups.First)+uint64(groups.Size)-1, math.MaxInt32)
	sysctls := map[string]string{"net.ipv4.ip_unprivileged_port_start": "0"}
	if uint64(groups.First) <= last {
		sysctls["net.ipv4.ping_group_range"] = fmt.Sprint(groups.First, last)
	}
	return sysctls
}

// openOwnNetwork is openNetwork for a network namespace that the engine made for a container with a
// user namespace. The container may join another's user namespace, and then cannot set this itself.
func openOwnNetwork(r *Record, namespace string) error {
	if r.More.Users == nil || spec.IsSystem(r.Host) {
		return nil
	}
	return thread.Run(func() error {
		file, err := os.Open(namespace)
		if err != nil {
			return err
		}
		defer file.Close()
		if err := unix.Setns(int(file.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
		for name, value := range openSysctls(*r.More.Users) {
			if err := os.WriteFile("/proc/sys/"+strings.ReplaceAll(name, ".", "/"), []byte(value), 0); err != nil {
				return fmt.Errorf("cannot set %s: %w", name, err)
			}
		}
		return nil
	})
}

func (e *Engine) plugOutside(r *Record, namespace string) (*api.EndpointSettings, error) {
	if e.config.Outside == nil {
		return nil, errdefs.ErrNotImplemented.WithMessage("container " + r.ID + " needs a CNI network, which this daemon lacks")
	}
	if err := e.Networks.AllowRouting(); err != nil {
		return nil, err
	}
	return e.config.Outside.Plug(r, namespace)
}

// wanted is what a person asked of a network, without what the last run got.
func wanted(s *api.EndpointSettings) *api.EndpointSettings {
	if s == nil {
		return &api.EndpointSettings{}
	}
	return &api.EndpointSettings{IPAMConfig: s.IPAMConfig, Links: s.Links, Aliases: s.Aliases, DriverOpts: s.DriverOpts, GwPriority: s.GwPriority}
}

// unplugged returns a container's networks without the addresses, which others get now.
func unplugged(r *Record) map[string]*api.EndpointSettings {
	all := maps.Clone(r.Networks)
	for name, s := range all {
		if all[name] = wanted(s); s != nil {
			all[name].NetworkID, all[name].MacAddress = s.NetworkID, r.MACs[name]
		}
	}
	return all
}

// bindings returns the ports to publish: those named, and with --publish-all the others that
// the container offers.
func bindings(r *Record) api.PortMap {
	ports := api.PortMap{}
	maps.Copy(ports, r.Host.PortBindings)
	if r.Host.PublishAllPorts {
		for port := range r.Config.ExposedPorts {
			if len(ports[port]) == 0 {
				ports[port] = []api.PortBinding{{}}
			}
		}
	}
	return ports
}

// plugInAgain takes up a container that ran on while there was no engine.
func (e *Engine) plugInAgain(r *Record) {
	if s := r.Networks[outsideNetwork]; r.More.Outside && s != nil && published(r.Ports) {
		if _, err := e.Networks.PublishOutside(r.ID, r.Name, s, r.Ports); err != nil {
			e.config.Log.WithError(err).WithField("container", r.ID).Error("cannot restore the pod's host ports")
		}
	}
	if err := e.limitGuest(r); err != nil {
		e.config.Log.WithError(err).WithField("container", r.ID).Error("cannot filter the container's connections")
	}
	if machineResolver().canServeOnHost(e.withDNS(r)) && e.usesEmbeddedDNS(r.ID) {
		e.serveOnHost(r)
	}
	if !plugged(r) || r.More.Outside {
		return
	}
	err := e.Networks.Restore(r.ID, r.Name, r.Networks, r.Ports)
	e.Networks.Announce(r.ID, e.namespacePath(r.ID))
	e.Networks.Enter(r.ID, r.Name, r.limitLabels(), r.Created)
	e.setReady(r, e.savedHealth(r.ID).Status == container.Healthy)
	if r.Stopped { // the last engine has ended in the middle of a stop
		e.handOver(r)
	}
	err = errors.Join(err, e.openLinks(r))
	if r := e.withDNS(r); named(r) || e.usesEmbeddedDNS(r.ID) {
		err = errors.Join(err, e.Networks.Serve(r.ID, e.namespacePath(r.ID), r.Host.DNS))
	}
	if err != nil {
		e.config.Log.WithError(err).WithField("container", r.ID).Error("cannot fully restore the container's network")
	}
}

func (e *Engine) unplug(id string) error {
	if e.config.Outside != nil {
		if err := e.config.Outside.Unplug(id, e.namespacePath(id)); err != nil {
			return err // the next try needs the namespace
		}
	}
	return errors.Join(e.Networks.End(id), unmount(e.namespacePath(id)))
}

// networkNamespace returns which network a container's process sees; see spec.Input.
func (e *Engine) networkNamespace(r *Record) (string, error) {
	if plugged(r) {
		return e.namespacePath(r.ID), nil
	}
	return e.namespace(string(r.Host.NetworkMode), "net")
}

// Sandbox returns where the network namespace of a container is mounted, or "".
func (e *Engine) Sandbox(r *Record) string {
	if !r.Running() || !plugged(r) {
		return ""
	}
	return e.namespacePath(r.ID)
}

// Connect puts a container on one more network: at once if it runs, otherwise when it starts.
func (e *Engine) Connect(c *Container, name string, ask *api.EndpointSettings) error {
	c.work.Lock()
	defer c.work.Unlock()
	if err := c.checkUnpinned(); err != nil {
		return err
	}
	r := c.Record()
	if !plugged(&r) || r.More.Outside {
		return errdefs.ErrInvalidArgument.WithMessage("container sharing network namespace with another container or host cannot be connected to any other network")
	}
	if name == api.NetworkHost {
		return wrong("container cannot be disconnected from host network or connected to host network")
	}
	if err := e.Networks.CheckEndpoint(name, ask); err != nil {
		return err
	}
	defer e.followNetworks(c, r)
	settings := wanted(ask)
	if ask != nil {
		settings.MacAddress = ask.MacAddress
	}
	mac := settings.MacAddress
	if r.Running() {
		var err error
		if settings, err = e.join(&r, name, settings); err != nil {
			return err
		}
		before := e.usesEmbeddedDNS(r.ID)
		if r.Networks = with(r.Networks, name, settings); named(&r) && !before {
			if err := e.serveNames(&r); err != nil {
				return errors.Join(err, e.Networks.Leave(r.ID, e.namespacePath(r.ID), name))
			}
		}
		if !published(r.Ports) { // internal and macvlan networks carry no ports
			if r.Ports, err = e.Networks.Publish(r.ID, bindings(&r)); err != nil {
				return errors.Join(err, e.Networks.Leave(r.ID, e.namespacePath(r.ID), name))
			}
		}
	}
	e.deleting.Lock()
	defer e.deleting.Unlock()
	if _, err := e.Networks.Find(name); err != nil { // a prune was quicker
		return err
	}
	return e.update(c, func(to *Record) {
		to.Networks = with(to.Networks, name, settings)
		if to.Running() {
			to.Ports = r.Ports
		}
		if len(mac) > 0 {
			to.MACs = with(to.MACs, name, mac)
		}
	})
}

func published(ports api.PortMap) bool {
	for _, bindings := range ports {
		if len(bindings) > 0 {
			return true
		}
	}
	return false
}

// with returns a copy of a map, which may be nil, with one more entry.
func with[V any](m map[string]V, name string, value V) map[string]V {
	more := map[string]V{}
	maps.Copy(more, m)
	more[name] = value
	return more
}

// Disconnect takes a container off a network.
func (e *Engine) Disconnect(c *Container, name string) error {
	c.work.Lock()
	defer c.work.Unlock()
	if err := c.checkUnpinned(); err != nil {
		return err
	}
	r := c.Record()
	if r.Host.NetworkMode.IsHost() {
		return wrong("container cannot be disconnected from host network or connected to host network")
	}
	if _, ok := r.Networks[name]; !ok {
		return errdefs.ErrPermissionDenied.WithMessage("container " + r.ID + " is not connected to network " + name)
	}
	defer e.followNetworks(c, r)
	if r.Running() {
		if err := e.Networks.Leave(r.ID, e.namespacePath(r.ID), name); err != nil {
			return err
		}
	}
	before := named(e.withDNS(&r))
	r.Networks = maps.Clone(r.Networks)
	delete(r.Networks, name)
	r.MACs = maps.Clone(r.MACs)
	delete(r.MACs, name)
	released, err := e.Networks.ReleasePorts(r.ID)
	if err != nil {
		e.config.Log.WithError(err).WithField("container", r.ID).Error("cannot hand over the container's ports")
	}
	err = e.update(c, func(to *Record) {
		to.Networks, to.MACs = r.Networks, r.MACs
		if released { // Connect publishes them again
			to.Ports = nil
		}
	})
	if err == nil && r.Running() && before && !named(e.withDNS(&r)) { // the next engine would not answer it
		err = e.writeResolver(&r)
	}
	return err
}
