package composefile

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/image/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Docker Hub gives a tag a new index whenever it has built one architecture. This file tells whether the nodes' own images
// have changed with that. See docs/adr/0213-transactions.md.

// digestToPin takes the digest that a tag has now. It returns the digest of the revision in effect if that has the same
// images for the nodes, and the registry still has it.
func (p *pinner) digestToPin(ctx context.Context, ref name.Reference, written, digest string) string {
	before := project.Service{Images: []project.Image{p.request.Pinned[written]}}
	old := "sha256:" + before.ImageDigest()
	if before.ImageDigest() == "" || old == digest {
		return digest
	}
	if content := p.contentOf(ctx, ref, written, old); content != "" && content == p.contentOf(ctx, ref, written, digest) {
		return old
	}
	return digest
}

// contentOf returns project.Lookup.Content for a digest, or "" if the registry does not give that.
func (p *pinner) contentOf(ctx context.Context, ref name.Reference, written, digest string) string {
	login, err := p.login(ref)
	if err != nil || p.onlyByEngine[ref.Context().RegistryStr()] != nil || len(p.request.Architectures.InUse) == 0 {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	exact := ref.Context().Digest(digest)
	found, err := directClient().Head(ctx, exact, authenticator(login))
	if err != nil {
		return ""
	}
	if !found.MediaType.IsIndex() {
		return digest
	}
	text, err := throughCache(p.request.Cache, found.Digest, func() ([]byte, error) { return directClient().Manifest(ctx, exact, authenticator(login)) })
	if err != nil {
		return ""
	}
	index, err := v1.ParseIndexManifest(bytes.NewReader(text))
	if err != nil {
		return ""
	}
	return contentOfIndex(index, p.platformsInUse(written), p.request.Architectures.Others)
}

// platformsInUse returns the platforms of the application's nodes, and those that its services ask for.
func (p *pinner) platformsInUse(written string) []string {
	all := lists.Map(p.request.Architectures.InUse, func(architecture string) string { return "linux/" + architecture })
	all = append(all, p.request.Pinned[written].Platform)
	if p.project != nil {
		for _, s := range p.project.Services {
			all = append(all, s.Platform)
		}
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(platform string) bool { return platform == "" })
}

// contentOfIndex changes with the image for each of some platforms. For other architectures, to which the application may
// move, only the presence of an image counts.
func contentOfIndex(index *v1.IndexManifest, platforms, others []string) string {
	var identities []string
	for _, written := range platforms {
		platform, err := v1.ParsePlatform(written)
		if err != nil {
			return ""
		}
		if entry, exists := registry.EntryFor(index, *platform); exists {
			identities = append(identities, entry.Digest.String())
		}
	}
	for _, architecture := range others {
		if _, exists := registry.EntryFor(index, v1.Platform{OS: "linux", Architecture: architecture}); exists {
			identities = append(identities, architecture)
		}
	}
	identities = slices.Compact(identities)
	if len(identities) <= 1 {
		return cmp.Or(identities...)
	}
	return fmt.Sprintf("sha256:%x", sha256.Sum256(fmt.Append(nil, identities)))
}

// throughCache gets the content of a digest only once, unless dir is empty or cannot be written.
func throughCache(dir string, digest v1.Hash, get func() ([]byte, error)) ([]byte, error) {
	if dir == "" {
		return get()
	}
	file := filepath.Join(dir, "indexes", digest.Hex)
	text, _ := os.ReadFile(file) // the comparison fails then
	if fmt.Sprintf("%x", sha256.Sum256(text)) == digest.Hex {
		return text, nil
	}
	text, err := get()
	if err == nil && os.MkdirAll(filepath.Dir(file), 0o700) == nil {
		_ = atomicfile.Write(file, text, 0o600) // without it, the next deploy asks again
	}
	return text, err
}
