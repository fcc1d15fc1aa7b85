package cri

// hasBridgePods reports whether the node runs its pods without a CNI, as versions before 0.3.0
// did by default. An update must not take such a node out of service.
func (s *Server) hasBridgePods() bool {
	for _, c := range s.Engine.List() {
		r := c.Record()
		if r.More.Pause && !r.More.Outside && !r.Host.NetworkMode.IsHost() {
			return true
		}
	}
	return false
}
