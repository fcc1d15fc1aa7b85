package bundle

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/room"
)

// Import makes an image of one layer from the archive of a file system, compressed or not.
// comment is what the history says of it.
func Import(ctx context.Context, store *image.Store, r io.Reader, run v1.Config, comment string, names ...name.Reference) (made *image.Image, err error) {
	return ImportFor(ctx, store, r, image.Platform(), run, comment, names...)
}

// ImportFor is Import for any platform.
func ImportFor(ctx context.Context, store *image.Store, r io.Reader, platform v1.Platform, run v1.Config, comment string, names ...name.Reference) (made *image.Image, err error) {
	defer store.Attempt()(&err)
	content, err := room.Open(r)
	if err != nil {
		return nil, fmt.Errorf("cannot read the archive: %w", err)
	}
	defer content.Close()
	digest, size, err := store.Blobs.Add(content)
	if err != nil {
		return nil, fmt.Errorf("cannot store the archive: %w", err)
	}
	now := v1.Time{Time: time.Now().UTC()}
	config := &v1.ConfigFile{
		OS: platform.OS, Architecture: platform.Architecture, Variant: platform.Variant, Created: now, Config: run,
		RootFS:  v1.RootFS{Type: "layers", DiffIDs: []v1.Hash{digest}},
		History: []v1.History{{Created: now, Comment: comment}},
	}
	return store.Compose(ctx, config, []v1.Descriptor{{MediaType: types.OCIUncompressedLayer, Digest: digest, Size: size}}, "", names...)
}
