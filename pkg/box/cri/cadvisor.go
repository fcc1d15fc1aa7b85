package cri

import (
	"context"
	"maps"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/corebox-os/corebox/pkg/base/version"
)

// The kubelet's cAdvisor reads cgroups itself, but learns from the runtime which container a cgroup
// is. It knows only containerd and CRI-O, so the socket also answers the three requests that it
// sends to containerd. They are encoded here, because the generated services would add hundreds of
// kilobytes; the numbers are those of containerd's api/services/*/v1.

// A message is an encoded protobuf message.
type message []byte

func (m message) bytes(field protowire.Number, value []byte) message {
	return protowire.AppendBytes(protowire.AppendTag(m, field, protowire.BytesType), value)
}

func (m message) text(field protowire.Number, value string) message {
	return m.bytes(field, []byte(value))
}

func (m message) number(field protowire.Number, value int) message {
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), uint64(value))
}

func (s *Server) registerCAdvisor(server *grpc.Server) {
	for _, m := range []struct {
		service, method string
		respond         func(id string) (message, error)
	}{
		{"version.v1.Version", "Version", func(string) (message, error) { return message{}.text(1, "corebox "+version.Version), nil }},
		{"containers.v1.Containers", "Get", s.describeContainer},
		{"tasks.v1.Tasks", "Get", s.describeTask},
	} {
		handler := func(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			var id wrapperspb.StringValue // the first field of each request
			if err := decode(&id); err != nil {
				return nil, err
			}
			encoded, err := m.respond(id.GetValue())
			if err != nil {
				return nil, s.coded(err, m.service)
			}
			response := new(emptypb.Empty)
			response.ProtoReflect().SetUnknown([]byte(encoded))
			return response, nil
		}
		server.RegisterService(&grpc.ServiceDesc{ServiceName: "containerd.services." + m.service, Methods: []grpc.MethodDesc{{MethodName: m.method, Handler: handler}}}, nil)
	}
}

// describeContainer returns the GetContainerResponse of a pod or of one of its containers.
func (s *Server) describeContainer(id string) (message, error) {
	const kind = "io.cri-containerd.kind" // cAdvisor reports the network of sandboxes only
	var image string
	labels := map[string]string{}
	if p, err := s.pod(id); err == nil {
		maps.Copy(labels, p.GetConfig().GetLabels())
		image, labels[kind] = "pause", "sandbox"
	} else {
		w, err := s.workload(id)
		if err != nil {
			return nil, err
		}
		maps.Copy(labels, w.GetConfig().GetLabels())
		image, labels[kind] = named(w.GetConfig()).GetImage(), "container"
	}
	container := message{}.text(1, id)
	for name, value := range labels {
		container = container.bytes(2, message{}.text(1, name).text(2, value))
	}
	// cAdvisor decodes the OCI configuration, but needs nothing of it.
	spec := message{}.text(1, "types.containerd.io/opencontainers/runtime-spec/1/Spec").text(2, `{"process":{}}`)
	return message{}.bytes(1, container.text(3, image).bytes(5, spec)), nil
}

// describeTask returns the GetResponse of a container's process.
func (s *Server) describeTask(id string) (message, error) {
	const unknown, running, stopped = 0, 2, 3
	c, err := s.Engine.Find(id)
	if err != nil {
		return nil, err
	}
	r := c.Record()
	status := stopped
	switch {
	case r.Running():
		status = running
	case r.StartedAt.IsZero():
		status = unknown // its cgroup comes before its PID, and cAdvisor asks again
	}
	return message{}.bytes(1, message{}.text(2, id).number(3, r.PID).number(4, status).number(9, r.ExitCode)), nil
}
