package spec

import "github.com/corebox-os/corebox/pkg/model/project"

// StandIn takes the service's Part as it is stored, and returns it with the image that a plan has given the service.
func (s Service) StandIn(part project.Service) *project.Service {
	if len(part.Images) > 0 && !s.Image.Is(Image{Name: part.Images[0].Pinned}) {
		kept := project.Image{Name: s.Image.Name, Pinned: s.Image.Name, Platform: part.Images[0].Platform}
		part.Images = append([]project.Image{kept}, part.Images[1:]...)
	}
	return &part
}
