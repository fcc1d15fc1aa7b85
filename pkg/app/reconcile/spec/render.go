package spec

import (
	"path"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// What this file renders decides Compose's config hashes. Any change to it restarts the containers of earlier releases.

// ComposeFile is the file in a group's directory that has what Render returns.
const ComposeFile = "compose.yaml"

// Render returns the compose.yaml of the services that a node runs.
func Render(group, secretsDir string, r Request) []byte {
	var services []project.Service
	var balanced []string
	for _, s := range r.Services {
		services = append(services, s.asDefined())
		if s.Balanced {
			balanced = append(balanced, s.Name)
		}
	}
	return project.Render(group, secretsDir, r.Document, services, balanced)
}

// asDefined returns the service's definition with the image and the mounts that a plan has given it.
func (s Service) asDefined() project.Service {
	definition := s.WithImageReference(s.Image.Name)
	for _, p := range s.Redirected {
		entry := VolumeEntry{Type: "volume", Target: p.Target, ReadOnly: p.ReadOnly}
		switch {
		case p.IsAnonymous():
		case p.Volume != "":
			entry.Source, entry.Volume.Subpath = "kept."+p.Volume, p.Subpath
			definition = definition.WithVolume(entry.Source, Resource{Name: p.Volume, External: true})
		case p.Shipped != "":
			entry.Type, entry.Source = "bind", FilesPrefix+p.Shipped
		default:
			entry.Type, entry.Source = "bind", path.Join(p.Source, p.Subpath)
		}
		definition = definition.WithMount(entry)
	}
	return definition
}
