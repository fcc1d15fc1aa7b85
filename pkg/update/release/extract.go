package release

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/update/internal/fetch"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload"
)

// Extract rebuilds the slot directory of a release that Read has listed for a repository.
func Extract(ctx context.Context, repository string, r manifest.Release, slotDir string) error {
	full, _ := r.Payload("")
	return payload.Extract(ctx, filepath.Join(repository, fetch.TargetFile(full.Path, full.Info.SHA256)), full.Info, r.Image, slotDir)
}

// ChangesSince compares a slot directory with that of an older version, as Add does.
func ChangesSince(version, oldSlotDir, newSlotDir string) (manifest.Changes, error) {
	old, err := readComponents(oldSlotDir)
	if err != nil {
		return manifest.Changes{}, fmt.Errorf("cannot list the components of %s: %w", version, err)
	}
	current, err := readComponents(newSlotDir)
	if err != nil {
		return manifest.Changes{}, fmt.Errorf("cannot list the components of %s: %w", newSlotDir, err)
	}
	return *current.since(version, old), nil
}
