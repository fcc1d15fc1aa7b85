package cri

import (
	"github.com/moby/moby/api/types/container"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"
	"tags.cncf.io/container-device-interface/pkg/cdi"
)

// addCDIDevices requests those of the field, and those of annotations, which older device plugins set.
func addCDIDevices(host *container.HostConfig, config *runtime.ContainerConfig) error {
	_, names, err := cdi.ParseAnnotations(config.GetAnnotations())
	if err != nil {
		return invalid(err.Error())
	}
	for _, d := range config.GetCDIDevices() {
		names = append(names, d.GetName())
	}
	if len(names) > 0 {
		host.DeviceRequests = []container.DeviceRequest{{Driver: "cdi", DeviceIDs: names}}
	}
	return nil
}
