package composefile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/containerd/errdefs"
	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// resolveTimeout bounds each request to a registry or to the engine.
const resolveTimeout = time.Minute

// refreshTimeout takes its place when the deploy can go on without a response.
const refreshTimeout = 20 * time.Second

func directClient() *registry.Client {
	return &registry.Client{Certs: "/etc/docker/certs.d", Attempts: 2}
}

// resolve finds the content that a name stands for now.
func (p *pinner) resolve(ctx context.Context, written, policy string) (project.Image, error) {
	ref, err := image.Parse(written)
	if err != nil {
		return project.Image{}, fmt.Errorf("image %q: %w", written, err)
	}
	before, wasPinned := p.request.Pinned[written]
	wasPinned = wasPinned && !p.request.Pull
	kept, isKept := p.request.Kept[written]
	switch _, hasDigest := ref.(name.Digest); {
	case policy == types.PullPolicyNever:
		return p.export(ctx, written)
	case hasDigest:
		return p.resolveDigest(ctx, ref, written)
	case isKept && len(kept.Blobs) == 0 && policy != types.PullPolicyAlways:
		return kept, nil
	case p.keepsTags(policy) && wasPinned:
		return before, nil
	}
	if wasPinned && policy != types.PullPolicyAlways {
		return p.refresh(ctx, ref, written)
	}
	digest, err := p.digestOf(ctx, ref, resolveTimeout)
	if err == nil {
		return p.describe(ctx, written, withDigest(ref, p.digestToPin(ctx, ref, written, digest)))
	}
	_, runs := p.request.Pinned[written]
	takesOwnCopy := policy != types.PullPolicyAlways && p.isInEngine(ctx, written)
	if runs && !takesOwnCopy && p.isGone(ref, err) {
		return p.keepRefused(written, err), nil
	}
	return p.withoutRegistry(ctx, written, policy, err)
}

// keepRefused lets a tag stand for the image that runs. A node that lacks that gets it from another node, or from the backups.
func (p *pinner) keepRefused(written string, cause error) project.Image {
	p.warnf("the image %s stays as it is, because its registry refuses it: %v", written, cause)
	return p.request.Pinned[written]
}

// isGone reports whether a registry has deleted a tag. Docker Hub asks for a login if the whole repository is gone.
// A login that it refuses is another matter, which the owner can fix.
func (p *pinner) isGone(ref name.Reference, err error) bool {
	response, responded := errors.AsType[*transport.Error](err)
	if !responded {
		return errdefs.IsNotFound(err)
	}
	login, loginErr := p.login(ref)
	isAnonymous := loginErr == nil && login == project.Login{}
	return response.StatusCode == http.StatusNotFound || response.StatusCode == http.StatusUnauthorized && isAnonymous
}

func withDigest(tag name.Reference, digest string) string {
	return image.Full(tag.Context()) + ":" + tag.Identifier() + "@" + digest
}

// keepsTags reports whether a tag goes on standing for the image that it has.
func (p *pinner) keepsTags(policy string) bool {
	return p.request.KeepsImages || policy == types.PullPolicyMissing || policy == types.PullPolicyIfNotPresent
}

// resolveDigest takes a name with a digest. It leaves a registry that this host cannot ask to the nodes, which may reach it.
func (p *pinner) resolveDigest(ctx context.Context, ref name.Reference, written string) (project.Image, error) {
	pinned := image.Full(ref.Context()) + "@" + ref.Identifier()
	for _, earlier := range append(slices.Collect(maps.Values(p.request.Earlier)), p.request.Pinned[written]) {
		if earlier.Name == written && earlier.Pinned == pinned { // the nodes have it
			return earlier, nil
		}
	}
	_, err := p.digestOf(ctx, ref, refreshTimeout)
	if response, responded := errors.AsType[*transport.Error](err); responded && response.StatusCode == http.StatusNotFound {
		return p.withoutRegistry(ctx, written, "", err)
	}
	if isRefusal(err) {
		p.warnf("the registry refuses this host the image %s, and the deploy fails if it refuses the nodes too: %v", written, err)
	}
	return p.describe(ctx, written, pinned)
}

// withoutRegistry takes the reason why no registry gives an image.
func (p *pinner) withoutRegistry(ctx context.Context, written, policy string, err error) (project.Image, error) {
	needsRegistry := policy == types.PullPolicyAlways
	if needsRegistry || !p.isInEngine(ctx, written) {
		return project.Image{}, fmt.Errorf("cannot resolve the image %s: %w", written, err)
	}
	p.warnf("no registry gives the image %s, so the nodes get this host's copy", written)
	return p.export(ctx, written)
}

// refresh resolves a tag that the revision in effect has too. While the registry is down, the tag stands for what
// it did then, and never for this host's copy.
func (p *pinner) refresh(ctx context.Context, ref name.Reference, written string) (project.Image, error) {
	if _, err := p.login(ref); err != nil {
		return project.Image{}, err
	}
	host := ref.Context().RegistryStr()
	if p.down[host] == nil {
		digest, err := p.digestOf(ctx, ref, refreshTimeout)
		if err == nil {
			return p.describe(ctx, written, withDigest(ref, p.digestToPin(ctx, ref, written, digest)))
		}
		if p.isGone(ref, err) || isRefusal(err) && p.request.KeepsGone {
			return p.keepRefused(written, err), nil
		}
		if isRefusal(err) {
			return project.Image{}, fmt.Errorf("cannot resolve the image %s: %w; 'pull_policy: missing' keeps the one that runs", written, err)
		}
		p.down[host] = err
	}
	p.warnf("the image %s stays as it is, because its registry cannot say whether the tag has moved: %v", written, p.down[host])
	return p.request.Pinned[written], nil
}

// isRefusal tells a wrong login or a deleted tag from an outage, which passes by itself.
func isRefusal(err error) bool {
	if response, responded := errors.AsType[*transport.Error](err); responded {
		return slices.Contains([]int{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound}, response.StatusCode)
	}
	return errdefs.IsUnauthorized(err) || errdefs.IsPermissionDenied(err) || errdefs.IsNotFound(err)
}

// digestOf asks the registry, and then this host's engine, which may know a mirror, a proxy or an exception for it.
func (p *pinner) digestOf(ctx context.Context, ref name.Reference, timeout time.Duration) (string, error) {
	login, err := p.login(ref)
	if err != nil {
		return "", err
	}
	host := ref.Context().RegistryStr()
	if p.onlyByEngine[host] == nil {
		limited, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		found, directErr := directClient().Head(limited, ref, authenticator(login))
		if directErr == nil {
			return found.Digest.String(), nil
		}
		err = directErr
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	viaEngine, engineErr := p.docker.Client().DistributionInspect(limited, ref.String(), client.DistributionInspectOptions{EncodedRegistryAuth: login.Header()})
	if engineErr != nil {
		return "", cmp.Or(err, engineErr)
	}
	p.onlyByEngine[host] = cmp.Or(err, p.onlyByEngine[host])
	return viaEngine.Descriptor.Digest.String(), nil
}

// describe adds what the config of a pinned image says.
func (p *pinner) describe(ctx context.Context, written, pinned string) (project.Image, error) {
	if before := p.request.Pinned[written]; before.Pinned == pinned {
		return before, nil
	}
	ref, err := image.Parse(pinned)
	if err != nil {
		return project.Image{}, fmt.Errorf("image %q: %w", written, err)
	}
	config, err := p.configInRegistry(ctx, ref)
	if err != nil {
		config, err = p.configInEngine(ctx, pinned)
	}
	if err != nil {
		p.warnf("cannot read the config of the image %s from this host; if the image declares a VOLUME, mount a volume there, so that its service stays with its data", written)
	}
	return withConfig(project.Image{Name: written, Pinned: pinned}, config), nil
}

// withConfig takes nil for a config that is not known.
func withConfig(i project.Image, config *v1.Config) project.Image {
	if config != nil {
		i.Volumes, i.Postgres = slices.Sorted(maps.Keys(config.Volumes)), project.PostgresOf(config.Env)
	}
	return i
}

func (p *pinner) configInRegistry(ctx context.Context, ref name.Reference) (*v1.Config, error) {
	if err := p.onlyByEngine[ref.Context().RegistryStr()]; err != nil {
		return nil, err
	}
	login, err := p.login(ref)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	return directClient().Config(ctx, ref, authenticator(login))
}

func (p *pinner) configInEngine(ctx context.Context, name string) (*v1.Config, error) {
	found, err := p.docker.Client().ImageInspect(ctx, name)
	if err != nil || found.Config == nil {
		return nil, err
	}
	return &v1.Config{Volumes: found.Config.Volumes, Env: found.Config.Env}, nil
}

func authenticator(login project.Login) authn.Authenticator {
	if login == (project.Login{}) {
		return authn.Anonymous
	}
	return authn.FromConfig(authn.AuthConfig{Username: login.Username, Password: login.Password, IdentityToken: login.IdentityToken})
}

// login prefers the credentials that the nodes will use to the credentials of `docker login`.
func (p *pinner) login(ref name.Reference) (project.Login, error) {
	if p.request.Auth != nil {
		login, err := project.FindLogin(p.request.Auth, image.Full(ref.Context()))
		if err != nil {
			return login, fmt.Errorf("secret %s: %w", p.settings.RegistryAuth, err)
		}
		if login != (project.Login{}) {
			return login, nil
		}
	}
	host := ref.Context().RegistryStr()
	if host == name.DefaultRegistry {
		host = authn.DefaultAuthKey
	}
	own, _ := p.docker.ConfigFile().GetAuthConfig(host) // a public image needs no credentials
	return project.Login{Username: own.Username, Password: own.Password, IdentityToken: own.IdentityToken}, nil
}
