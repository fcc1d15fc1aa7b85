package composefile

import (
	"context"
	"fmt"
	"io"

	"github.com/docker/compose/v5/pkg/api"

	"github.com/corebox-os/corebox/pkg/app/exposure"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A pinner gives each image a name that always means the same content.
type pinner struct {
	*reader
	known   map[string]project.Image // by name, so that a tag is resolved once
	built   []string                 // the names of the images that this deploy has built
	spool   io.Writer
	written int64
	offsets map[string]int64
	// onlyByEngine says why this process cannot reach the registries that the engine can.
	onlyByEngine map[string]error
	down         map[string]error // by registry, so that an outage costs one timeout
}

func newPinner(r *reader, spool io.Writer) *pinner {
	return &pinner{reader: r, known: map[string]project.Image{}, spool: spool, offsets: map[string]int64{}, onlyByEngine: map[string]error{}, down: map[string]error{}}
}

func (r *reader) pinImages(ctx context.Context, services []project.Service, spool io.Writer) (map[string]int64, error) {
	p := newPinner(r, spool)
	if err := p.build(ctx); err != nil {
		return nil, err
	}
	for i := range services {
		if err := p.pinService(ctx, &services[i]); err != nil {
			return nil, fmt.Errorf("service %s: %w", services[i].Name, err)
		}
	}
	r.shareData(services)
	return p.offsets, exposure.Close(services) // which must see the names of the images as a node does
}

func versionsOfPostgres(services []project.Service) map[string]string {
	versions := map[string]string{}
	for _, s := range services {
		if major := s.Images[0].Postgres; major != "" {
			versions[s.Name] = major
		}
	}
	return versions
}

// pinService replaces the image of a service, and the images of its hooks and mounts.
func (p *pinner) pinService(ctx context.Context, s *project.Service) error {
	config := p.project.Services[s.Name]
	pin := func(name string) (string, error) {
		pinned, err := p.pinFor(ctx, config, name)
		pinned.Platform = config.Platform
		s.Images = append(s.Images, pinned)
		return pinned.Pinned, err
	}
	image, err := pin(api.GetImageNameOrDefault(config, p.project.Name))
	if err != nil {
		return err
	}
	if !s.Once && s.Tasks().Job == nil { // a migration often has the database's image only for its client
		s.Data = append(s.Data, dataOfImage(config, s.Images[0].Volumes)...)
	}
	pinned, err := s.WithOtherImages(func(name string) (string, error) {
		if other, isService := p.project.Services[name]; isService {
			name = api.GetImageNameOrDefault(other, p.project.Name)
		}
		return pin(name)
	})
	if err != nil {
		return err
	}
	s.Definition = pinned.WithImageReference(image).Definition // pin has added to the Images of s, not of the copy
	return pinRestic(config, s, pin)
}

func (p *pinner) pin(ctx context.Context, written, policy string) (project.Image, error) {
	if known, exists := p.known[written]; exists {
		return known, nil
	}
	pinned, err := p.resolve(ctx, written, policy)
	p.known[written] = pinned
	return pinned, err
}
