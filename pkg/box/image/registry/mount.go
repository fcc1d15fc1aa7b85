//go:build !client

package registry

import (
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/corebox-os/corebox/pkg/box/image"
)

// maxMountSources limits the repositories that a push asks for access to, besides its own.
const maxMountSources = 8

// mountSources finds layers of an image that other repositories of the same registry are known to
// have, because an image with them was pulled from there or pushed there. The registry can link
// those instead of receiving them again.
func (c *Client) mountSources(i *image.Image, as name.Tag, to name.Repository) map[v1.Hash]name.Reference {
	wanted := map[v1.Hash]bool{}
	layers, _ := c.Store.Layers(i) // without sources, the push uploads everything
	for _, l := range layers {
		wanted[l.Digest] = true
	}
	sources, repositories := map[v1.Hash]name.Reference{}, 0
	others, _ := c.Store.List()
	for _, other := range others {
		source := knownIn(other, as.Context())
		if source == nil || repositories == maxMountSources {
			continue
		}
		layers, _ := c.Store.Layers(other)
		before := len(sources)
		for _, l := range layers {
			if wanted[l.Digest] && sources[l.Digest] == nil {
				sources[l.Digest] = to.Repo(source.Context().RepositoryStr()).Digest(source.Identifier())
			}
		}
		if len(sources) > before {
			repositories++
		}
	}
	return sources
}

// knownIn returns an image's digest in another repository of the same registry, or nil.
func knownIn(i *image.Image, beside name.Repository) name.Reference {
	for _, text := range i.Digests {
		ref, err := image.Parse(text)
		if err != nil {
			continue
		}
		if r := ref.Context(); r.RegistryStr() == beside.RegistryStr() && r.RepositoryStr() != beside.RepositoryStr() {
			return ref
		}
	}
	return nil
}

// mountable is an image whose layers say where the registry has them.
type mountable struct {
	v1.Image
	sources map[v1.Hash]name.Reference
}

func (m mountable) Layers() ([]v1.Layer, error) {
	layers, err := m.Image.Layers()
	if err != nil {
		return nil, err
	}
	for i, l := range layers {
		digest, err := l.Digest()
		if err != nil {
			return nil, err
		}
		if source := m.sources[digest]; source != nil {
			layers[i] = &remote.MountableLayer{Layer: l, Reference: source}
		}
	}
	return layers, nil
}
