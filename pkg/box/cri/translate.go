package cri

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/internal/apparmor"
)

// translate puts what a kubelet asks of a container into the engine's words.
func (s *Server) translate(p *pod, config *runtime.ContainerConfig) (*container.Config, *container.HostConfig, engine.More, error) {
	security := config.GetLinux().GetSecurityContext()
	run := &container.Config{
		Image: config.GetImage().GetImage(), Entrypoint: config.GetCommand(), Cmd: config.GetArgs(), WorkingDir: config.GetWorkingDir(),
		Tty: config.GetTty(), OpenStdin: config.GetStdin(), StdinOnce: config.GetStdinOnce(), Labels: config.GetLabels(),
		Healthcheck: &container.HealthConfig{Test: []string{"NONE"}}, // the kubelet looks after it
	}
	for _, e := range config.GetEnvs() {
		run.Env = append(run.Env, e.GetKey()+"="+string(e.GetValue()))
	}
	if signal := config.GetStopSignal(); signal != runtime.Signal_SIGNAL_RUNTIME_DEFAULT {
		run.StopSignal = signalName(signal)
	}
	host := &container.HostConfig{
		Privileged: security.GetPrivileged(), ReadonlyRootfs: security.GetReadonlyRootfs(), Resources: limits(config.GetLinux().GetResources()),
		OomScoreAdj: engine.OOMScore(int(config.GetLinux().GetResources().GetOomScoreAdj())),
		MaskedPaths: append([]string{}, security.GetMaskedPaths()...), ReadonlyPaths: append([]string{}, security.GetReadonlyPaths()...),
	}
	host.CapAdd, host.CapDrop = s.capabilities(security.GetCapabilities())
	host.CgroupParent = p.GetConfig().GetLinux().GetCgroupParent()
	more, err := user(run, host, security)
	if more.Users = p.More.Users; more.Users != nil {
		host.UsernsMode = container.UsernsMode("container:" + p.ID)
	}
	more.Unified = config.GetLinux().GetResources().GetUnified()
	for _, h := range config.GetLinux().GetResources().GetHugepageLimits() {
		if more.Hugepages == nil {
			more.Hugepages = map[string]uint64{}
		}
		more.Hugepages[h.GetPageSize()] = h.GetLimit()
	}
	if err == nil {
		err = s.join(p, host, security.GetNamespaceOptions())
	}
	if err == nil {
		err = confine(host, security, apparmor.Host("/"))
	}
	if err == nil {
		err = addCDIDevices(host, config)
	}
	for _, d := range config.GetDevices() {
		host.Devices = append(host.Devices, container.DeviceMapping{PathOnHost: d.GetHostPath(), PathInContainer: d.GetContainerPath(), CgroupPermissions: d.GetPermissions()})
	}
	for _, m := range config.GetMounts() {
		if err == nil {
			err = addMount(host, m)
		}
	}
	return run, host, more, err
}

// user sets who a container's process is.
func user(run *container.Config, host *container.HostConfig, security *runtime.LinuxContainerSecurityContext) (more engine.More, err error) {
	run.User = security.GetRunAsUsername()
	if uid := security.GetRunAsUser(); uid != nil {
		run.User = strconv.FormatInt(uid.GetValue(), 10)
	}
	if gid := security.GetRunAsGroup(); gid != nil {
		if run.User == "" {
			return more, invalid("cannot run as a group without a user: run_as_group needs run_as_user or run_as_username")
		}
		more.Group = new(uint32(gid.GetValue()))
	}
	for _, gid := range security.GetSupplementalGroups() {
		host.GroupAdd = append(host.GroupAdd, strconv.FormatInt(gid, 10))
	}
	more.Groups = security.GetSupplementalGroupsPolicy() == runtime.SupplementalGroupsPolicy_Strict
	more.Ambient = security.GetCapabilities().GetAddAmbientCapabilities()
	return more, nil
}

// join puts a container into the namespaces of its pod, or of another container.
func (s *Server) join(p *pod, host *container.HostConfig, options *runtime.NamespaceOption) error {
	inPod := "container:" + p.ID
	host.NetworkMode, host.IpcMode, host.UTSMode = container.NetworkMode(inPod), container.IpcMode(inPod), container.UTSMode(inPod)
	if p.Host.NetworkMode.IsHost() {
		host.UTSMode = "host"
	}
	if p.Host.IpcMode.IsHost() {
		host.IpcMode = "host"
	}
	switch options.GetPid() {
	case runtime.NamespaceMode_POD:
		host.PidMode = container.PidMode(inPod)
	case runtime.NamespaceMode_NODE:
		host.PidMode = "host"
	case runtime.NamespaceMode_TARGET:
		target, err := s.workload(options.GetTargetId())
		if err != nil {
			return err
		}
		if target.GetPodSandboxId() != p.ID {
			return invalid("cannot share the PID namespace of " + target.ID + ": it is in another pod")
		}
		host.PidMode = container.PidMode("container:" + target.ID)
	}
	return nil
}

func addMount(host *container.HostConfig, m *runtime.Mount) error {
	propagation := map[runtime.MountPropagation]mount.Propagation{
		runtime.MountPropagation_PROPAGATION_PRIVATE:           mount.PropagationRPrivate,
		runtime.MountPropagation_PROPAGATION_HOST_TO_CONTAINER: mount.PropagationRSlave,
		runtime.MountPropagation_PROPAGATION_BIDIRECTIONAL:     mount.PropagationRShared,
	}[m.GetPropagation()]
	if m.GetRecursiveReadOnly() && (!m.GetReadonly() || propagation != mount.PropagationRPrivate) {
		return invalid(fmt.Sprintf("cannot mount %s recursively read-only: the mount must be read-only and private", m.GetContainerPath()))
	}
	target := path.Clean(m.GetContainerPath())
	host.Mounts = slices.DeleteFunc(host.Mounts, func(earlier mount.Mount) bool { return path.Clean(earlier.Target) == target })
	if m.GetImage().GetImage() != "" {
		if !m.GetReadonly() {
			return invalid("cannot mount an image at " + m.GetContainerPath() + " unless it is read-only")
		}
		host.Mounts = append(host.Mounts, mount.Mount{
			Type: mount.TypeImage, Source: m.GetImage().GetImage(), Target: m.GetContainerPath(), ReadOnly: true, ImageOptions: &mount.ImageOptions{Subpath: m.GetImageSubPath()},
		})
		return nil
	}
	if err := os.MkdirAll(m.GetHostPath(), 0o755); err != nil { // also fails for a file that is there
		if _, missing := os.Stat(m.GetHostPath()); missing != nil {
			return invalid(err.Error())
		}
	}
	host.Mounts = append(host.Mounts, mount.Mount{
		Type: mount.TypeBind, Source: m.GetHostPath(), Target: m.GetContainerPath(), ReadOnly: m.GetReadonly(),
		BindOptions: &mount.BindOptions{Propagation: propagation, ReadOnlyForceRecursive: m.GetRecursiveReadOnly(), ReadOnlyNonRecursive: !m.GetRecursiveReadOnly()},
	})
	return nil
}

// limits are the same in both worlds, but for swap: without a word about it there is none.
func limits(r *runtime.LinuxContainerResources) container.Resources {
	swap := cmp.Or(r.GetMemorySwapLimitInBytes(), r.GetMemoryLimitInBytes())
	return container.Resources{
		CPUPeriod: r.GetCpuPeriod(), CPUQuota: r.GetCpuQuota(), CPUShares: r.GetCpuShares(), CpusetCpus: r.GetCpusetCpus(), CpusetMems: r.GetCpusetMems(),
		Memory: r.GetMemoryLimitInBytes(), MemorySwap: swap,
	}
}
