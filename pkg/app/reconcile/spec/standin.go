package spec

import "github.com/corebox-os/corebox/pkg/model/project"

// StandIn takes the service's definition as it is stored, and returns it with the image that a plan has given the service.
func (s Service) StandIn(definition project.Service) *project.Service {
	if len(definition.Images) > 0 && !s.Image.Is(Image{Name: definition.Images[0].Pinned}) {
		kept := project.Image{Name: s.Image.Name, Pinned: s.Image.Name, Platform: definition.Images[0].Platform}
		definition.Images = append([]project.Image{kept}, definition.Images[1:]...)
	}
	return &definition
}
