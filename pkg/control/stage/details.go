package stage

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// DetailsOf returns what the order of a change depends on, from a service's definition and the ID of that.
func DetailsOf(definitionID string, s project.Service) Details {
	d := Details{DefinitionID: definitionID, Data: s.Data, Image: s.Repository(), Content: s.ImageDigest(), HasCheck: s.HasHealthcheck()}
	for _, detour := range s.Detours() {
		d.Detours = append(d.Detours, detour.String())
		if slices.Contains(s.Claims, project.PrivateClaim(detour.To, detour.Protocol)) {
			d.OwnDetours = append(d.OwnDetours, detour.String())
		}
	}
	if s.Lock != nil {
		d.Lock = s.Lock.Name
	}
	return d
}
