package cri

import (
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/corebox-os/corebox/pkg/box/spec"
)

// capabilities translates as containerd does: names that the kernel does not know have no effect,
// and dropping wins over adding, for ALL and for a single capability.
func (s *Server) capabilities(asked *runtime.Capability) (add, drop []string) {
	known := func(names []string) (all []string) {
		for _, name := range names {
			if _, err := spec.Capabilities(&container.HostConfig{CapAdd: []string{name}}, nil); err != nil {
				s.Log.WithField("capability", name).Warn("ignoring an unknown capability")
				continue
			}
			all = append(all, strings.TrimPrefix(strings.ToUpper(name), "CAP_"))
		}
		return all
	}
	add, drop = known(asked.GetAddCapabilities()), known(asked.GetDropCapabilities())
	return slices.DeleteFunc(add, func(name string) bool { return slices.Contains(drop, name) }), drop
}
