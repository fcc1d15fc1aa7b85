package cri

import (
	"context"
	"encoding/json"
	"errors"

	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/corebox-os/corebox/pkg/base/version"
)

// Version says what serves here.
func (s *Server) Version(context.Context, *runtime.VersionRequest) (*runtime.VersionResponse, error) {
	const kubelet = "0.1.0" // of an interface that was before runtime.v1; all runtimes say so
	return &runtime.VersionResponse{Version: kubelet, RuntimeName: "corebox", RuntimeVersion: version.Version, RuntimeApiVersion: "v1"}, nil
}

// handler is the name of the one runtime that there is; pods may leave it out.
const handler = "runc"

// Status says whether pods can run.
func (s *Server) Status(_ context.Context, ask *runtime.StatusRequest) (*runtime.StatusResponse, error) {
	network := &runtime.RuntimeCondition{Type: runtime.NetworkReady, Status: true}
	list, err := s.podNetwork()
	if list != nil { // also a node without pods forwards the connections to its NodePorts
		err = s.Engine.Networks.AllowRouting()
	}
	if err != nil {
		network.Status, network.Reason, network.Message = false, "NetworkConfigurationInvalid", err.Error()
		if errors.Is(err, errNoNetwork) {
			network.Reason = "NetworkPluginNotReady"
		}
	}
	answer := &runtime.StatusResponse{
		Status:   &runtime.RuntimeStatus{Conditions: []*runtime.RuntimeCondition{{Type: runtime.RuntimeReady, Status: true}, network}},
		Features: &runtime.RuntimeFeatures{SupplementalGroupsPolicy: true},
	}
	for _, name := range []string{"", handler} {
		answer.RuntimeHandlers = append(answer.RuntimeHandlers, &runtime.RuntimeHandler{Name: name, Features: &runtime.RuntimeHandlerFeatures{RecursiveReadOnlyMounts: true, UserNamespaces: true}})
	}
	if ask.GetVerbose() {
		answer.Info = details(map[string]any{"containers": len(s.Engine.List()), "version": version.Version})
	}
	return answer, nil
}

// details is what people see who ask for more.
func details(of any) map[string]string {
	text, err := json.Marshal(of)
	if err != nil {
		text, _ = json.Marshal(err.Error())
	}
	return map[string]string{"info": string(text)}
}

// RuntimeConfig tells a kubelet how to name cgroups.
func (s *Server) RuntimeConfig(context.Context, *runtime.RuntimeConfigRequest) (*runtime.RuntimeConfigResponse, error) {
	return &runtime.RuntimeConfigResponse{Linux: &runtime.LinuxRuntimeConfiguration{CgroupDriver: runtime.CgroupDriver_CGROUPFS}}, nil
}

// UpdateRuntimeConfig hears which addresses the node's pods shall have. The network's own
// configuration says that here, as in other runtimes.
func (s *Server) UpdateRuntimeConfig(context.Context, *runtime.UpdateRuntimeConfigRequest) (*runtime.UpdateRuntimeConfigResponse, error) {
	return &runtime.UpdateRuntimeConfigResponse{}, nil
}
