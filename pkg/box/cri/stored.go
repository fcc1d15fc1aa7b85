package cri

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/box/engine"
)

// hasBridgePods reports whether the node runs its pods without a CNI, as versions before 0.3.0
// did by default. An update must not take such a node out of service.
func (s *Server) hasBridgePods() bool {
	return slices.ContainsFunc(s.Engine.List(), func(c *engine.Container) bool {
		r := c.Record()
		return r.More.Pause && !r.More.Outside && !r.Host.NetworkMode.IsHost()
	})
}
