package cri

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"google.golang.org/protobuf/proto"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/corebox-os/corebox/pkg/box/engine"
)

// A workload is a container of a pod, and the request that it was made for.
type workload struct {
	*engine.Container
	engine.Record
	*runtime.CreateContainerRequest
}

func workloadOf(c *engine.Container) (*workload, bool) {
	w := &workload{c, c.Record(), new(runtime.CreateContainerRequest)}
	ok := !w.More.Pause && len(w.More.Origin) > 0 && proto.Unmarshal(w.More.Origin, w.CreateContainerRequest) == nil
	return w, ok
}

// workload finds a container by its ID or the beginning of it.
func (s *Server) workload(id string) (*workload, error) {
	c, err := s.Engine.Find(id)
	if err == nil {
		if w, ok := workloadOf(c); ok {
			return w, nil
		}
	}
	if err == nil || errdefs.IsNotFound(err) {
		err = errdefs.ErrNotFound.WithMessage("no such container in any pod: " + id)
	}
	return nil, err
}

// workloads returns the containers of a pod, or with "" of all pods, the newest first.
func (s *Server) workloads(pod string) (all []*workload) {
	for _, c := range s.Engine.List() {
		if w, ok := workloadOf(c); ok && strings.HasPrefix(w.GetPodSandboxId(), pod) {
			all = append(all, w)
		}
	}
	slices.SortFunc(all, func(a, b *workload) int { return b.Created.Compare(a.Created) })
	return all
}

// CreateContainer makes a container in a pod that runs.
func (s *Server) CreateContainer(_ context.Context, ask *runtime.CreateContainerRequest) (*runtime.CreateContainerResponse, error) {
	p, err := s.pod(ask.GetPodSandboxId())
	if err != nil {
		return nil, err
	}
	if !p.Running() {
		return nil, errdefs.ErrFailedPrecondition.WithMessage("cannot create a container in the pod " + p.ID + ": it is not running")
	}
	config := ask.GetConfig()
	if config.GetMetadata().GetName() == "" {
		return nil, invalid("cannot create a container without a name in its metadata")
	}
	request, err := proto.Marshal(&runtime.CreateContainerRequest{PodSandboxId: p.ID, Config: config})
	if err != nil {
		return nil, err
	}
	run, host, more, err := s.translate(p, config)
	if err != nil {
		return nil, err
	}
	more.Origin = request
	if logs := p.GetConfig().GetLogDirectory(); logs != "" && config.GetLogPath() != "" {
		more.Log = filepath.Join(logs, config.GetLogPath())
		if err := os.MkdirAll(filepath.Dir(more.Log), 0o755); err != nil {
			return nil, err
		}
	}
	name := engineName(config.GetMetadata().GetName(), p.GetConfig().GetMetadata(), config.GetMetadata().GetAttempt())
	c, err := s.Engine.CreateMore(name, container.CreateRequest{Config: run, HostConfig: host}, more)
	if err != nil {
		return nil, err
	}
	return &runtime.CreateContainerResponse{ContainerId: c.Record().ID}, nil
}

// StartContainer starts a container that has never run.
func (s *Server) StartContainer(_ context.Context, ask *runtime.StartContainerRequest) (*runtime.StartContainerResponse, error) {
	w, err := s.workload(ask.GetContainerId())
	if err != nil {
		return nil, err
	}
	if w.Status != container.StateCreated {
		return nil, errdefs.ErrFailedPrecondition.WithMessage("cannot start the container " + w.ID + " again: it is " + string(w.Status))
	}
	return &runtime.StartContainerResponse{}, s.Engine.Start(w.Container)
}

// StopContainer asks a container to end, and kills it when it has not in time.
func (s *Server) StopContainer(_ context.Context, ask *runtime.StopContainerRequest) (*runtime.StopContainerResponse, error) {
	w, err := s.workload(ask.GetContainerId())
	if errdefs.IsNotFound(err) {
		return &runtime.StopContainerResponse{}, nil
	}
	if err != nil {
		return nil, err
	}
	return &runtime.StopContainerResponse{}, s.stop(w.Container, time.Duration(ask.GetTimeout())*time.Second)
}

// RemoveContainer removes a container, also one that runs.
func (s *Server) RemoveContainer(_ context.Context, ask *runtime.RemoveContainerRequest) (*runtime.RemoveContainerResponse, error) {
	w, err := s.workload(ask.GetContainerId())
	if errdefs.IsNotFound(err) {
		return &runtime.RemoveContainerResponse{}, nil
	}
	if err != nil {
		return nil, err
	}
	return &runtime.RemoveContainerResponse{}, s.Engine.Remove(w.Container, engine.Removal{Force: true, Volumes: true})
}

// UpdateContainerResources changes a container's limits, at once if it runs.
func (s *Server) UpdateContainerResources(_ context.Context, ask *runtime.UpdateContainerResourcesRequest) (*runtime.UpdateContainerResourcesResponse, error) {
	w, err := s.workload(ask.GetContainerId())
	if err != nil {
		return nil, err
	}
	update := container.UpdateConfig{Resources: limits(ask.GetLinux())}
	return &runtime.UpdateContainerResourcesResponse{}, s.Engine.UpdateUnified(w.Container, update, ask.GetLinux().GetUnified())
}

// ReopenContainerLog has a container go on in a new log after the kubelet has put the old one
// aside.
func (s *Server) ReopenContainerLog(_ context.Context, ask *runtime.ReopenContainerLogRequest) (*runtime.ReopenContainerLogResponse, error) {
	w, err := s.workload(ask.GetContainerId())
	if err != nil {
		return nil, err
	}
	if !w.Running() {
		return nil, errors.New("cannot open a new log for the container " + w.ID + ": it is not running")
	}
	return &runtime.ReopenContainerLogResponse{}, s.Engine.ReopenLog(w.Container)
}
