package composefile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"

	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"github.com/corebox-os/corebox/pkg/base/cron"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const autoUpdateKey = "auto-update"

// takeAutoUpdates comes AFTER the images are pinned, because they may give a service data.
func (r *reader) takeAutoUpdates(services []project.Service) error {
	for i, s := range services {
		settings, _ := r.project.Services[s.Name].Extensions[extension].(map[string]any) // takeSettings refuses another type
		value, isGiven := settings[autoUpdateKey]
		if !isGiven {
			continue
		}
		schedule := cron.Normalize(fmt.Sprint(value))
		if _, err := cron.Parse(schedule); err != nil {
			return fmt.Errorf("service %s: %s.%s: %w", s.Name, extension, autoUpdateKey, err)
		}
		if s.Tag() == "" && r.request.Group != project.ProxyGroup { // whose owner turns its updates off in this way
			return fmt.Errorf("service %s: %s.%s needs an image from a registry, with a tag and no digest", s.Name, extension, autoUpdateKey)
		}
		if reason := s.WhyNewImageIsIrreversible(r.request.Group, services); reason != "" {
			r.warnf("service %s: %s only reports a new image, because %s", s.Name, autoUpdateKey, reason)
		}
		services[i] = s.WithAutoUpdate(schedule)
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
			found, err := newPinner(r, io.Discard).lookUp(ctx, tag)
			lookup := project.Lookup{Image: found}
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

// lookUp begins with a HEAD request, which Docker Hub does not count as a pull.
func (p *pinner) lookUp(ctx context.Context, tag string) (project.Image, error) {
	ref, err := image.Parse(tag)
	if err != nil {
		return project.Image{}, err
	}
	login, err := p.login(ref)
	if err != nil {
		return project.Image{}, err
	}
	before := p.request.Pinned[tag]
	brief, cancel := context.WithTimeout(ctx, p.request.LookUpWithin/2)
	defer cancel()
	head, err := remote.Head(ref, remote.WithContext(brief), remote.WithAuth(authenticator(login)), remote.WithTransport(onlyTLS{}))
	var digest string
	if err == nil {
		digest = head.Digest.String()
	} else {
		digest, err = p.digestOf(ctx, ref, refreshTimeout)
	}
	pinned := image.Full(ref.Context()) + ":" + ref.Identifier() + "@" + digest
	switch {
	case err != nil:
		return project.Image{}, err
	case strings.HasSuffix(before.Pinned, "@"+digest):
		return before, nil
	case p.request.OnlyDigests:
		return project.Image{Name: tag, Pinned: pinned}, nil
	}
	return p.describe(ctx, tag, pinned)
}

// onlyTLS keeps a login from the plain HTTP that the library tries for private addresses.
type onlyTLS struct{}

func (onlyTLS) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.URL.Scheme != "https" {
		return nil, http.ErrSchemeMismatch
	}
	return remote.DefaultTransport.RoundTrip(request)
}
