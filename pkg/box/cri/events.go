package cri

import (
	"time"

	"github.com/moby/moby/api/types/events"
	"google.golang.org/grpc"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// GetContainerEvents tells what happens to pods and containers from now on.
func (s *Server) GetContainerEvents(_ *runtime.GetEventsRequest, stream grpc.ServerStreamingServer[runtime.ContainerEventResponse]) error {
	_, next, end := s.Engine.Events.Listen(time.Now())
	defer end()
	if err := stream.SendHeader(nil); err != nil { // so that a client knows from when on it misses nothing
		return err
	}
	podOf := map[string]string{} // by container; one that is gone cannot be asked any more
	for _, p := range s.pods() {
		podOf[p.ID] = p.ID
	}
	for _, w := range s.workloads("") {
		podOf[w.ID] = w.GetPodSandboxId()
	}
	for {
		select {
		case <-stream.Context().Done():
			return stream.Context().Err()
		case <-s.Engine.Context().Done():
			return nil
		case m := <-next:
			kind, ok := map[events.Action]runtime.ContainerEventType{
				"create": runtime.ContainerEventType_CONTAINER_CREATED_EVENT, "start": runtime.ContainerEventType_CONTAINER_STARTED_EVENT,
				"die": runtime.ContainerEventType_CONTAINER_STOPPED_EVENT, "destroy": runtime.ContainerEventType_CONTAINER_DELETED_EVENT,
			}[m.Action]
			if !ok || m.Type != events.ContainerEventType {
				continue
			}
			if p, err := s.pod(m.Actor.ID); err == nil {
				podOf[m.Actor.ID] = p.ID
			} else if w, err := s.workload(m.Actor.ID); err == nil {
				podOf[m.Actor.ID] = w.GetPodSandboxId()
			}
			id, ok := podOf[m.Actor.ID]
			if !ok {
				continue // not of a pod
			}
			if kind == runtime.ContainerEventType_CONTAINER_DELETED_EVENT {
				delete(podOf, m.Actor.ID)
			}
			event := &runtime.ContainerEventResponse{ContainerId: m.Actor.ID, ContainerEventType: kind, CreatedAt: m.TimeNano}
			if p, err := s.pod(id); err == nil {
				event.PodSandboxStatus = p.status()
			}
			event.ContainersStatuses = lists.Map(s.workloads(id), s.status)
			if err := stream.Send(event); err != nil {
				return err
			}
		}
	}
}
