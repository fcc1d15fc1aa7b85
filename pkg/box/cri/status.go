package cri

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

func (w *workload) state() runtime.ContainerState {
	switch {
	case w.Running():
		return runtime.ContainerState_CONTAINER_RUNNING
	case w.Status == container.StateCreated:
		return runtime.ContainerState_CONTAINER_CREATED
	}
	return runtime.ContainerState_CONTAINER_EXITED
}

// reason says in one word, which kubectl shows, why a container has ended.
func (w *workload) reason() string {
	switch {
	case w.state() != runtime.ContainerState_CONTAINER_EXITED:
		return ""
	case w.OOMKilled:
		return "OOMKilled"
	case w.Record.Error != "":
		return "StartError"
	case w.ExitCode != 0:
		return "Error"
	}
	return "Completed"
}

// status describes a container.
func (s *Server) status(w *workload) *runtime.ContainerStatus {
	config := w.GetConfig()
	status := &runtime.ContainerStatus{
		Id: w.ID, Metadata: config.GetMetadata(), State: w.state(), CreatedAt: w.Created.UnixNano(), ExitCode: int32(w.ExitCode),
		Image: named(config), ImageRef: s.imageRef(w.ImageID), ImageId: w.ImageID, Reason: w.reason(), Message: w.Record.Error,
		Labels: config.GetLabels(), Annotations: config.GetAnnotations(), Mounts: w.mounts(), LogPath: w.More.Log,
		Resources: &runtime.ContainerResources{Linux: &runtime.LinuxContainerResources{
			CpuPeriod: w.Host.CPUPeriod, CpuQuota: w.Host.CPUQuota, CpuShares: w.Host.CPUShares, CpusetCpus: w.Host.CpusetCpus, CpusetMems: w.Host.CpusetMems,
			MemoryLimitInBytes: w.Host.Memory, MemorySwapLimitInBytes: w.Host.MemorySwap, OomScoreAdj: int64(w.Host.OomScoreAdj),
		}},
		StopSignal: signalOf(w.Record.Config.StopSignal),
	}
	if !w.StartedAt.IsZero() {
		status.StartedAt = w.StartedAt.UnixNano()
	}
	if !w.FinishedAt.IsZero() {
		status.FinishedAt = w.FinishedAt.UnixNano()
	}
	if u, err := s.Engine.User(w.Container); err == nil {
		linux := &runtime.LinuxContainerUser{Uid: int64(u.UID), Gid: int64(u.GID)}
		linux.SupplementalGroups = lists.Map(u.AdditionalGids, func(gid uint32) int64 { return int64(gid) })
		status.User = &runtime.ContainerUser{Linux: linux}
	}
	return status
}

// mounts are those that were asked for, with the IDs of images among them.
func (w *workload) mounts() []*runtime.Mount {
	all := w.GetConfig().GetMounts()
	for _, m := range all {
		for _, p := range w.Record.Mounts {
			if m.GetImage().GetImage() != "" && p.Destination == path.Clean(m.GetContainerPath()) {
				m.Image.ImageRef = p.Name
			}
		}
	}
	return all
}

// named is the image as whoever asked for the container called it.
func named(config *runtime.ContainerConfig) *runtime.ImageSpec {
	name := cmp.Or(config.GetImage().GetUserSpecifiedImage(), config.GetImage().GetImage())
	return &runtime.ImageSpec{Image: name}
}

// ContainerStatus describes a container.
func (s *Server) ContainerStatus(_ context.Context, ask *runtime.ContainerStatusRequest) (*runtime.ContainerStatusResponse, error) {
	w, err := s.workload(ask.GetContainerId())
	if err != nil {
		return nil, err
	}
	answer := &runtime.ContainerStatusResponse{Status: s.status(w)}
	if ask.GetVerbose() {
		answer.Info = details(map[string]any{"sandboxID": w.GetPodSandboxId(), "pid": w.PID, "name": w.Name, "config": w.GetConfig()})
	}
	return answer, nil
}

func (s *Server) listContainers(f *runtime.ContainerFilter) (list []*runtime.Container) {
	for _, w := range s.workloads(f.GetPodSandboxId()) {
		config := w.GetConfig()
		if !strings.HasPrefix(w.ID, f.GetId()) || f.GetState() != nil && f.GetState().GetState() != w.state() || !has(config.GetLabels(), f.GetLabelSelector()) {
			continue
		}
		list = append(list, &runtime.Container{
			Id: w.ID, PodSandboxId: w.GetPodSandboxId(), Metadata: config.GetMetadata(), Image: named(config), ImageRef: s.imageRef(w.ImageID), ImageId: w.ImageID,
			State: w.state(), CreatedAt: w.Created.UnixNano(), Labels: config.GetLabels(), Annotations: config.GetAnnotations(),
		})
	}
	return list
}

// ListContainers lists containers, the newest first.
func (s *Server) ListContainers(_ context.Context, ask *runtime.ListContainersRequest) (*runtime.ListContainersResponse, error) {
	return &runtime.ListContainersResponse{Containers: s.listContainers(ask.GetFilter())}, nil
}

// signalName turns SIGNAL_SIGRTMINPLUS3 into SIGRTMIN+3.
func signalName(s runtime.Signal) string {
	return strings.NewReplacer("SIGNAL_", "", "PLUS", "+", "MINUS", "-").Replace(s.String())
}

func signalOf(name string) runtime.Signal {
	for number := range runtime.Signal_name {
		if s := runtime.Signal(number); slices.Contains([]string{name, "SIG" + name}, signalName(s)) {
			return s
		}
	}
	return runtime.Signal_SIGNAL_RUNTIME_DEFAULT
}
