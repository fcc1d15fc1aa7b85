package composefile

import (
	"context"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file keeps the images that have moved in, and the images that only the replicas have.

// pullCommand is how the owner asks for the registries' images.
const pullCommand = "'appctl deploy --pull'"

// pinAgain is pin for a name that may have an image from earlier revisions.
func (p *pinner) pinAgain(ctx context.Context, user types.ServiceConfig, written string) (project.Image, error) {
	earlier, exists := p.earlierImage(user.Name, written)
	if !exists || slices.Contains(p.built, written) {
		return p.pin(ctx, written, user.PullPolicy)
	}
	if earlier.HasMovedIn() && p.keepsMovedIn(user) {
		if len(earlier.Blobs) > 0 && p.isInEngine(ctx, written) { // the owner may just have built it
			p.warnf("the image %s stays as it has moved in, although this host has an image of that name; %s replaces it", written, pullCommand)
		}
		return earlier, nil
	}
	if len(earlier.Blobs) == 0 || user.PullPolicy == types.PullPolicyAlways && !lacksSource(user) {
		return p.pin(ctx, written, user.PullPolicy)
	}
	isPublished := mayPull(user) && p.findPublished(ctx, written) == nil
	_, isOnData := p.request.Kept[written]
	isSpared := isOnData || p.keepsTags(user.PullPolicy) || user.Build != nil
	switch {
	case isPublished && isSpared && !p.request.Pull:
		p.warnf("the image %s stays as it is, although it is not the registry's; %s takes that", written, pullCommand)
	case isPublished, p.isInEngine(ctx, written):
		return p.pin(ctx, written, user.PullPolicy)
	default:
		p.warnf("the image %s stays as it is, because neither a registry nor this host gives it", written)
	}
	return earlier, nil
}

// keepsMovedIn reports whether the owner has not asked for another image than the one that has moved in.
func (p *pinner) keepsMovedIn(user types.ServiceConfig) bool {
	return !p.request.Pull && user.PullPolicy != types.PullPolicyAlways
}

// earlierImage returns what a name has stood for: for a service, or else for any other service.
func (p *pinner) earlierImage(service, written string) (project.Image, bool) {
	for _, name := range append([]string{service}, p.project.ServiceNames()...) {
		earlier := p.request.Earlier[name]
		if earlier.Name != written {
			continue
		}
		if len(earlier.Blobs) == 0 {
			return earlier, true
		}
		own := p.exported(written, earlier.Blobs, nil) // the application may have been renamed
		own.Volumes = earlier.Volumes
		if earlier.HasMovedIn() {
			own = own.MovedIn()
		}
		return own, true
	}
	return project.Image{}, false
}

func (p *pinner) isInEngine(ctx context.Context, name string) bool {
	_, err := p.docker.Client().ImageInspect(ctx, name)
	return err == nil
}
