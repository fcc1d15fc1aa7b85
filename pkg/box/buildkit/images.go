package buildkit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/buildkit/cache/remotecache"
	"github.com/moby/buildkit/client/llb/sourceresolver"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/session/auth"
	"github.com/moby/buildkit/solver/pb"
	"github.com/moby/buildkit/source/containerimage"
	"github.com/moby/buildkit/util/progress"
	"github.com/moby/moby/api/types/events"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/registry"
)

// images is BuildKit's only way to an image: the engine's store, filled by the engine's registry
// client. So mirrors, certificates and the signature policy apply as they do to a pull.
type images struct {
	engine   *engine.Engine
	registry *registry.Client
	sessions *session.Manager
}

// get returns an image for a platform, nil meaning the host's. It pulls one that the store
// lacks; with pull set, it also asks the registry what a tag stands for now.
func (s *images) get(ctx context.Context, what string, platform *ocispec.Platform, pull bool, g session.Group) (*image.Image, error) {
	ref, err := image.Parse(what)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	wanted := image.Platform()
	if platform != nil {
		wanted = v1.Platform{OS: platform.OS, Architecture: platform.Architecture}
		if platform.Architecture == "arm" { // indexes often omit the variant of the others
			wanted.Variant = platform.Variant
		}
	}
	names := []string{image.Familiar(ref)}
	pinned, isPinned := ref.(name.Digest)
	if isPinned {
		names = append(names, pinned.DigestStr()) // an ID: see pin
	}
	if isPinned || !pull {
		for _, n := range names {
			if found, err := s.engine.Images.Find(n); err == nil && suits(found, wanted) {
				return found, nil
			}
		}
	}
	return s.pull(ctx, ref, wanted, g)
}

func suits(i *image.Image, p v1.Platform) bool {
	return image.Runs(p, i.Config) && (p.Variant == "" || i.Config.Variant == "" || p.Variant == i.Config.Variant)
}

func (s *images) pull(ctx context.Context, ref name.Reference, platform v1.Platform, g session.Group) (*image.Image, error) {
	who, err := s.credentials(ctx, ref, g)
	if err != nil {
		return nil, err
	}
	// A name stands for one image in the store, also the digest of an index. An image for another
	// platform must not take it from the one that containers and other stages use.
	pull := s.registry.PullUnnamed
	if image.Fits(platform) {
		pull = s.registry.Pull
	}
	w, _, ctx := progress.NewFromContext(ctx)
	defer func() { _ = w.Close() }()
	pulled, err := pull(ctx, ref, who, platform, reporter(w))
	if err != nil {
		return nil, err
	}
	s.engine.Events.Tell(events.ImageEventType, events.ActionPull, image.Familiar(ref), map[string]string{"name": image.Repository(ref)})
	return pulled, nil
}

// reporter shows transfers in a build's progress.
func reporter(w progress.Writer) func(registry.Progress) {
	started := time.Now()
	return func(p registry.Progress) {
		if p.Total == 0 {
			return
		}
		status := progress.Status{Action: strings.ToLower(p.Status), Current: int(p.Current), Total: int(p.Total), Started: &started}
		if p.Current >= p.Total {
			status.Completed = new(time.Now())
		}
		_ = w.Write(strings.TrimSpace(status.Action+" "+p.ID), status) // fails when the build has ended
	}
}

// credentials asks the build's client who it is at a registry. Without a session it is nobody.
func (s *images) credentials(ctx context.Context, ref name.Reference, g session.Group) (authn.Authenticator, error) {
	host := ref.Context().RegistryStr()
	if host == name.DefaultRegistry {
		host = "registry-1.docker.io" // as clients expect it
	}
	_, user, secret, err := auth.CredentialsFunc(ctx, s.sessions, g)(host)
	switch {
	case errors.Is(err, session.ErrNoActiveSessions), err == nil && secret == "":
		return authn.Anonymous, nil
	case err != nil:
		return nil, fmt.Errorf("cannot get credentials for %s: %w", host, err)
	case user == "":
		return authn.FromConfig(authn.AuthConfig{IdentityToken: secret}), nil
	}
	return authn.FromConfig(authn.AuthConfig{Username: user, Password: secret}), nil
}

// describe returns the configuration of an image, and the digest by which the frontend then asks
// for its layers.
func (s *images) describe(ctx context.Context, id *containerimage.ImageIdentifier, opt *sourceresolver.ResolveImageOpt, g session.Group) (*sourceresolver.ResolveImageResponse, error) {
	opt = cmp.Or(opt, &sourceresolver.ResolveImageOpt{})
	if opt.AttestationChain || len(opt.ResolveAttestations) > 0 {
		return nil, errors.New("the image store keeps no attestations")
	}
	found, err := s.get(ctx, id.Reference.String(), opt.Platform, opt.ResolveMode == pb.AttrImageResolveModeForcePull, g)
	if err != nil {
		return nil, err
	}
	config, err := s.engine.Images.Blobs.Read(found.ID)
	if err != nil {
		return nil, err
	}
	return &sourceresolver.ResolveImageResponse{Digest: pin(id, found), Config: config}, nil
}

// pin returns a digest that names an image for good: the one that was asked for, the one that
// its repository knows it by, or else its ID.
func pin(id *containerimage.ImageIdentifier, i *image.Image) digest.Digest {
	if asked := id.Reference.Digest(); asked != "" {
		return asked
	}
	if ref, err := image.Parse(id.Reference.String()); err == nil {
		for _, known := range i.Digests {
			if sum, ok := strings.CutPrefix(known, image.Repository(ref)+"@"); ok {
				return digest.Digest(sum)
			}
		}
	}
	return digest.Digest(i.ID.String())
}

// importCache implements --cache-from IMAGE, for images with inline cache metadata.
func (s *images) importCache(ctx context.Context, g session.Group, attrs map[string]string) (remotecache.Importer, ocispec.Descriptor, error) {
	found, err := s.engine.Images.Find(attrs["ref"])
	if err != nil {
		if found, err = s.get(ctx, attrs["ref"], nil, false, g); err != nil {
			return nil, ocispec.Descriptor{}, err
		}
	}
	size, err := s.engine.Images.Blobs.Size(found.Manifest)
	return remotecache.NewImporter(s), ocispec.Descriptor{MediaType: ocispec.MediaTypeImageManifest, Digest: digest.Digest(found.Manifest.String()), Size: size}, err
}

// ReaderAt makes the store's blobs a content.Provider.
func (s *images) ReaderAt(_ context.Context, d ocispec.Descriptor) (content.ReaderAt, error) {
	hash, err := v1.NewHash(d.Digest.String())
	if err != nil {
		return nil, err
	}
	size, err := s.engine.Images.Blobs.Size(hash)
	if err != nil {
		return nil, err
	}
	file, err := s.engine.Images.Blobs.Open(hash)
	if err != nil {
		return nil, err
	}
	return blob{file, size}, nil
}

type blob struct {
	*os.File
	size int64
}

func (b blob) Size() int64 { return b.size }
