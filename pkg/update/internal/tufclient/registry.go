package tufclient

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"sync"

	"github.com/corebox-os/corebox/pkg/update/internal/registry"
)

// An artifact is a repository in an OCI registry. Each file is read as from a mirror, under its digest.
type artifact struct {
	*registry.Registry
	settings mirror // without base and client

	mu    sync.Mutex
	index registry.Index
}

func (a *artifact) metadata(ctx context.Context, name string) (io.ReadCloser, error) {
	blobs, digest, err := a.find(ctx, name)
	if err != nil {
		return nil, err
	}
	return blobs.metadata(ctx, digest)
}

func (a *artifact) payload(ctx context.Context, name string, offset, size int64) (io.ReadCloser, error) {
	blobs, digest, err := a.find(ctx, name)
	if err != nil {
		return nil, err
	}
	return blobs.payload(ctx, digest, offset, size)
}

// find reads the index again if it lacks the name. Every check begins with such a name, that of
// the next root, so the timestamp that follows is current and the registry is asked only once.
func (a *artifact) find(ctx context.Context, name string) (*mirror, string, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, known := a.index.Files[name]; !known {
		ctx, cancel := context.WithTimeout(ctx, a.settings.stall)
		defer cancel()
		index, err := a.Read(ctx, a.index)
		if err != nil {
			return nil, "", err
		}
		a.index = index
	}
	file, found := a.index.Files[name]
	if !found {
		return nil, "", fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	}
	blobs := a.settings
	blobs.base, blobs.client = a.index.Blobs, a.index.Client
	return &blobs, file.Digest.String(), nil
}
