package cri

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"google.golang.org/protobuf/proto"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/engine"
)

// A pod is a container that holds namespaces, and the request that it was made for.
type pod struct {
	*engine.Container
	engine.Record
	*runtime.RunPodSandboxRequest
}

func podOf(c *engine.Container) (*pod, bool) {
	p := &pod{c, c.Record(), new(runtime.RunPodSandboxRequest)}
	ok := p.More.Pause && len(p.More.Origin) > 0 && proto.Unmarshal(p.More.Origin, p.RunPodSandboxRequest) == nil
	return p, ok
}

// pod finds a pod by its ID or the beginning of it.
func (s *Server) pod(id string) (*pod, error) {
	c, err := s.Engine.Find(id)
	if err == nil {
		if p, ok := podOf(c); ok {
			return p, nil
		}
	}
	if err == nil || errdefs.IsNotFound(err) {
		err = errdefs.ErrNotFound.WithMessage("no such pod: " + id)
	}
	return nil, err
}

func (s *Server) pods() (all []*pod) {
	for _, c := range s.Engine.List() {
		if p, ok := podOf(c); ok {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b *pod) int { return b.Created.Compare(a.Created) })
	return all
}

// engineName is what the engine, and so `docker ps`, calls a part of a pod.
func engineName(part string, pod *runtime.PodSandboxMetadata, attempt uint32) string {
	name := strings.Join([]string{"k8s", part, pod.GetName(), pod.GetNamespace(), pod.GetUid(), strconv.Itoa(int(attempt))}, "_")
	return strings.Map(func(r rune) rune {
		if r < 128 && (r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("_.-", r)) {
			return r
		}
		return '-'
	}, name)
}

// RunPodSandbox makes a pod without containers, and starts it.
func (s *Server) RunPodSandbox(_ context.Context, ask *runtime.RunPodSandboxRequest) (*runtime.RunPodSandboxResponse, error) {
	config := ask.GetConfig()
	if config.GetMetadata().GetName() == "" {
		return nil, invalid("cannot create a pod without a name in its metadata")
	}
	if ask.GetRuntimeHandler() != "" && ask.GetRuntimeHandler() != handler {
		return nil, invalid(fmt.Sprintf("cannot run pods with %q: the only runtime is %s", ask.GetRuntimeHandler(), handler))
	}
	host, err := podHost(config)
	if err != nil {
		return nil, err
	}
	request, err := proto.Marshal(ask)
	if err != nil {
		return nil, err
	}
	run := &container.Config{Hostname: config.GetHostname(), Labels: maps.Clone(config.GetLabels())}
	more := engine.More{Pause: true, Origin: request}
	if user := config.GetLinux().GetSecurityContext().GetRunAsUser(); user != nil {
		run.User = strconv.FormatInt(user.GetValue(), 10)
	}
	if more.Users, err = users(config.GetLinux().GetSecurityContext().GetNamespaceOptions()); err != nil {
		return nil, err
	}
	if !host.NetworkMode.IsHost() {
		list, err := s.podNetwork()
		if err != nil {
			return nil, errdefs.ErrFailedPrecondition.WithMessage("cannot set up the pod's network: " + err.Error())
		}
		more.Outside = list != nil
		if more.Outside && mapsPorts(list) {
			host.PortBindings = nil
		}
	}
	c, err := s.Engine.CreateMore(engineName("POD", config.GetMetadata(), config.GetMetadata().GetAttempt()), container.CreateRequest{Config: run, HostConfig: host}, more)
	if err != nil {
		return nil, err
	}
	if err := s.Engine.Start(c); err != nil {
		return nil, errors.Join(err, s.Engine.Remove(c, engine.Removal{Force: true}))
	}
	return &runtime.RunPodSandboxResponse{PodSandboxId: c.Record().ID}, nil
}

// users returns the user namespace that a pod wants, or nil.
func users(options *runtime.NamespaceOption) (*engine.UserRange, error) {
	wanted := options.GetUsernsOptions()
	if wanted == nil || wanted.GetMode() == runtime.NamespaceMode_NODE {
		return nil, nil
	}
	if wanted.GetMode() != runtime.NamespaceMode_POD {
		return nil, invalid("the user namespace mode must be POD or NODE, not " + wanted.GetMode().String())
	}
	uids, gids := wanted.GetUids(), wanted.GetGids()
	if len(uids) != 1 || len(gids) != 1 || uids[0].GetContainerId() != 0 || !proto.Equal(uids[0], gids[0]) {
		return nil, invalid("a user namespace needs one mapping that begins with 0, the same for users and groups")
	}
	if options.GetNetwork() == runtime.NamespaceMode_NODE || options.GetPid() == runtime.NamespaceMode_NODE || options.GetIpc() == runtime.NamespaceMode_NODE {
		return nil, invalid("a pod with a user namespace cannot use host namespaces")
	}
	return &engine.UserRange{First: uids[0].GetHostId(), Size: uids[0].GetLength()}, nil
}

// firstToStay has the kernel kill anybody but a pod's first process when memory is short:
// the whole pod ends with it.
const firstToStay = -998

// podHost is what a pod asks of the machine.
func podHost(config *runtime.PodSandboxConfig) (*container.HostConfig, error) {
	linux := config.GetLinux()
	security := linux.GetSecurityContext()
	namespaces := security.GetNamespaceOptions()
	host := &container.HostConfig{
		IpcMode: container.IPCModeShareable, CapDrop: []string{"ALL"}, Sysctls: linux.GetSysctls(), PortBindings: network.PortMap{},
		OomScoreAdj:    engine.OOMScore(firstToStay),
		ReadonlyRootfs: security.GetReadonlyRootfs(), Resources: container.Resources{CgroupParent: linux.GetCgroupParent()},
	}
	if namespaces.GetNetwork() == runtime.NamespaceMode_NODE {
		host.NetworkMode, host.UTSMode = "host", "host"
	}
	if namespaces.GetIpc() == runtime.NamespaceMode_NODE {
		host.IpcMode = "host"
	}
	if namespaces.GetPid() == runtime.NamespaceMode_NODE {
		host.PidMode = "host"
	}
	for _, p := range config.GetPortMappings() {
		if p.GetHostPort() == 0 || host.NetworkMode.IsHost() {
			continue
		}
		port, err := network.ParsePort(fmt.Sprintf("%d/%s", p.GetContainerPort(), strings.ToLower(p.GetProtocol().String())))
		if err != nil {
			return nil, invalid(err.Error())
		}
		binding := network.PortBinding{HostPort: strconv.Itoa(int(p.GetHostPort()))}
		if p.GetHostIp() != "" {
			if binding.HostIP, err = netip.ParseAddr(p.GetHostIp()); err != nil {
				return nil, invalid(err.Error())
			}
		}
		host.PortBindings[port] = append(host.PortBindings[port], binding)
	}
	return host, names(host, config.GetDnsConfig())
}

// names sets whom a pod asks for addresses. Without a word about that it is whom the machine
// asks.
func names(host *container.HostConfig, dns *runtime.DNSConfig) error {
	if dns == nil {
		return nil
	}
	for _, server := range dns.GetServers() {
		address, err := netip.ParseAddr(server)
		if err != nil {
			return invalid(err.Error())
		}
		host.DNS = append(host.DNS, address)
	}
	host.DNSSearch, host.DNSOptions = dns.GetSearches(), dns.GetOptions()
	if len(host.DNS) > 0 && len(host.DNSSearch) == 0 {
		host.DNSSearch = []string{"."} // none, and not the machine's
	}
	return nil
}

// StopPodSandbox ends all that runs in a pod, and its network. One that is not there is well
// stopped.
func (s *Server) StopPodSandbox(_ context.Context, ask *runtime.StopPodSandboxRequest) (*runtime.StopPodSandboxResponse, error) {
	p, err := s.pod(ask.GetPodSandboxId())
	if errdefs.IsNotFound(err) {
		return &runtime.StopPodSandboxResponse{}, nil
	}
	if err != nil {
		return nil, err
	}
	for _, w := range s.workloads(p.ID) {
		if err := s.stop(w.Container, 0); err != nil {
			return nil, err
		}
	}
	if err := s.stop(p.Container, time.Second); err != nil {
		return nil, err
	}
	return &runtime.StopPodSandboxResponse{}, s.Engine.Settle(p.Container)
}

// stop is the engine's Stop for a container that may have ended.
func (s *Server) stop(c *engine.Container, wait time.Duration) error {
	if err := s.Engine.Stop(c, engine.Halt{Wait: &wait}); !errdefs.IsNotModified(err) {
		return err
	}
	return nil
}

// RemovePodSandbox removes a pod with all its containers.
func (s *Server) RemovePodSandbox(_ context.Context, ask *runtime.RemovePodSandboxRequest) (*runtime.RemovePodSandboxResponse, error) {
	p, err := s.pod(ask.GetPodSandboxId())
	if errdefs.IsNotFound(err) {
		return &runtime.RemovePodSandboxResponse{}, nil
	}
	if err != nil {
		return nil, err
	}
	for _, w := range s.workloads(p.ID) {
		if err := s.Engine.Remove(w.Container, engine.Removal{Force: true, Volumes: true}); err != nil {
			return nil, err
		}
	}
	return &runtime.RemovePodSandboxResponse{}, s.Engine.Remove(p.Container, engine.Removal{Force: true})
}

// addresses returns those of a pod, the first one in its main network.
func (p *pod) addresses() *runtime.PodSandboxNetworkStatus {
	if !p.Running() {
		return nil
	}
	var all []string
	for _, name := range slices.Sorted(maps.Keys(p.Networks)) {
		for _, address := range []netip.Addr{p.Networks[name].IPAddress, p.Networks[name].GlobalIPv6Address} {
			if address.IsValid() {
				all = append(all, address.String())
			}
		}
	}
	if len(all) == 0 {
		return nil
	}
	more := lists.Map(all[1:], func(ip string) *runtime.PodIP { return &runtime.PodIP{Ip: ip} })
	return &runtime.PodSandboxNetworkStatus{Ip: all[0], AdditionalIps: more}
}

func (p *pod) state() runtime.PodSandboxState {
	if p.Running() {
		return runtime.PodSandboxState_SANDBOX_READY
	}
	return runtime.PodSandboxState_SANDBOX_NOTREADY
}

func (p *pod) status() *runtime.PodSandboxStatus {
	return &runtime.PodSandboxStatus{
		Id: p.ID, Metadata: p.GetConfig().GetMetadata(), State: p.state(), CreatedAt: p.Created.UnixNano(), Network: cmp.Or(p.addresses(), &runtime.PodSandboxNetworkStatus{}),
		Linux:  &runtime.LinuxPodSandboxStatus{Namespaces: &runtime.Namespace{Options: p.GetConfig().GetLinux().GetSecurityContext().GetNamespaceOptions()}},
		Labels: p.GetConfig().GetLabels(), Annotations: p.GetConfig().GetAnnotations(), RuntimeHandler: p.GetRuntimeHandler(),
	}
}

// PodSandboxStatus describes a pod.
func (s *Server) PodSandboxStatus(_ context.Context, ask *runtime.PodSandboxStatusRequest) (*runtime.PodSandboxStatusResponse, error) {
	p, err := s.pod(ask.GetPodSandboxId())
	if err != nil {
		return nil, err
	}
	answer := &runtime.PodSandboxStatusResponse{Status: p.status(), Timestamp: time.Now().UnixNano()}
	answer.ContainersStatuses = lists.Map(s.workloads(p.ID), s.status)
	if ask.GetVerbose() {
		answer.Info = details(map[string]any{"pid": p.PID, "name": p.Name, "config": p.GetConfig()})
	}
	return answer, nil
}

// has says whether labels hold all those that are wanted.
func has(labels, wanted map[string]string) bool {
	for name, value := range wanted {
		if got, ok := labels[name]; !ok || got != value {
			return false
		}
	}
	return true
}

func (s *Server) listPods(f *runtime.PodSandboxFilter) (list []*runtime.PodSandbox) {
	for _, p := range s.pods() {
		config := p.GetConfig()
		if !strings.HasPrefix(p.ID, f.GetId()) || f.GetState() != nil && f.GetState().GetState() != p.state() || !has(config.GetLabels(), f.GetLabelSelector()) {
			continue
		}
		list = append(list, &runtime.PodSandbox{
			Id: p.ID, Metadata: config.GetMetadata(), State: p.state(), CreatedAt: p.Created.UnixNano(),
			Labels: config.GetLabels(), Annotations: config.GetAnnotations(), RuntimeHandler: p.GetRuntimeHandler(),
		})
	}
	return list
}

// ListPodSandbox lists pods, the newest first.
func (s *Server) ListPodSandbox(_ context.Context, ask *runtime.ListPodSandboxRequest) (*runtime.ListPodSandboxResponse, error) {
	return &runtime.ListPodSandboxResponse{Items: s.listPods(ask.GetFilter())}, nil
}
