package group

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// lookUp asks the registries what the tags of some services stand for now.
func (c *Catalog) lookUp(ctx context.Context, services []project.Service, limit time.Duration) (map[string]project.Lookup, error) {
	request := project.LoadRequest{Pinned: map[string]project.Image{}, LookUpWithin: limit}
	for _, s := range services {
		if s.Tag() != "" {
			request.Pinned[s.Tag()] = s.Images[0]
		}
	}
	if len(request.Pinned) == 0 {
		return nil, nil
	}
	if name := services[0].RegistryAuth; name != "" {
		request.Auth = c.secretValue(ctx, name)
	}
	loaded, err := askLoader(ctx, request, io.Discard)
	return loaded.Lookups, err
}

// MovedTags returns a sentence for each service whose tag has moved, or cannot be checked.
func (c *Catalog) MovedTags(ctx context.Context, name string) (notes []string, err error) {
	p, err := c.inEffect(ctx, name)
	if err != nil {
		return nil, err
	}
	lookups, err := c.lookUp(ctx, p.parts, 10*time.Second)
	fix := "appctl deploy --pull"
	for _, s := range p.parts {
		if name == project.ProxyGroup {
			fix = "appctl https --image " + s.Tag()
		}
		switch found, isTag := lookups[s.Tag()]; {
		case !isTag:
		case found.Failure != "":
			notes = append(notes, fmt.Sprintf("service %s: cannot tell whether its tag has moved: %s", s.Name, project.Redact(found.Failure, s.Hidden)))
		case found.Image.Pinned != s.Images[0].Pinned:
			notes = append(notes, fmt.Sprintf("service %s: its tag has moved to %s; '%s' takes that", s.Name, describeImage(s.WithImage(found.Image)), fix))
		}
	}
	return notes, err
}
