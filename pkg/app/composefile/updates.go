package composefile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"

	"github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"github.com/corebox-os/corebox/pkg/base/cron"
	"github.com/corebox-os/corebox/pkg/base/span"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const (
	autoUpdateKey  = "auto-update"
	updateDelayKey = "auto-update-delay"
)

// takeAutoUpdates comes AFTER the images are pinned, because a built image has no tag to follow.
func (r *reader) takeAutoUpdates(services []project.Service) error {
	for i, s := range services {
		settings, _ := r.project.Services[s.Name].Extensions[extension].(map[string]any) // takeSettings refuses another type
		value, isGiven := settings[autoUpdateKey]
		delay, hasDelay := settings[updateDelayKey]
		if hasDelay && !isGiven {
			return fmt.Errorf("service %s: %s.%s needs %s", s.Name, extension, updateDelayKey, autoUpdateKey)
		}
		if !isGiven {
			continue
		}
		if hasDelay {
			parsed, err := span.WithDays(fmt.Sprint(delay))
			if err != nil || parsed < 0 {
				return fmt.Errorf("service %s: %s.%s takes a duration such as 0s, 10m or 3d", s.Name, extension, updateDelayKey)
			}
			services[i].AutoUpdateDelay = &parsed
		}
		schedule := cron.Normalize(fmt.Sprint(value))
		if _, err := cron.Parse(schedule); err != nil {
			return fmt.Errorf("service %s: %s.%s: %w", s.Name, extension, autoUpdateKey, err)
		}
		if s.Tag() == "" && r.request.Group != project.ProxyGroup { // whose owner turns its updates off in this way
			return fmt.Errorf("service %s: %s.%s needs an image from a registry, with a tag and no digest", s.Name, extension, autoUpdateKey)
		}
		services[i].AutoUpdate = schedule
	}
	return nil
}

// lookUpTags asks the registries about all the request's pinned images at once.
func (r *reader) lookUpTags(ctx context.Context) map[string]project.Lookup {
	ctx, cancel := context.WithTimeout(ctx, r.request.LookUpWithin)
	defer cancel()
	all := map[string]project.Lookup{}
	var requests sync.WaitGroup
	for tag := range r.request.Pinned {
		requests.Go(func() {
			lookup, err := newPinner(r, io.Discard).lookUp(ctx, tag)
			if err != nil {
				response, hasResponded := errors.AsType[*transport.Error](err)
				lookup.Failure, lookup.IsGone = err.Error(), hasResponded && response.StatusCode == http.StatusNotFound
			}
			r.mu.Lock()
			defer r.mu.Unlock()
			all[tag] = lookup
		})
	}
	requests.Wait()
	return all
}

// lookUp returns the pinned image of the request if a tag has the same images for the nodes.
func (p *pinner) lookUp(ctx context.Context, tag string) (found project.Lookup, err error) {
	ref, err := image.Parse(tag)
	if err != nil {
		return found, err
	}
	digest, err := p.digestOf(ctx, ref, min(p.request.LookUpWithin/2, refreshTimeout))
	if err != nil {
		return found, err
	}
	if before := p.request.Pinned[tag]; strings.HasSuffix(before.Pinned, "@"+p.digestToPin(ctx, ref, tag, digest)) {
		return project.Lookup{Image: before}, nil
	}
	found.Image = project.Image{Name: tag, Pinned: withDigest(ref, digest)}
	found.Content = cmp.Or(p.contentOf(ctx, ref, tag, digest), digest)
	if !p.request.OnlyDigests {
		found.Image, err = p.describe(ctx, tag, found.Image.Pinned)
	}
	return found, err
}
