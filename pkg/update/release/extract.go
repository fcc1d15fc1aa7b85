package release

import (
	"context"
	"fmt"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload"
)

// Extract is the function Extract, also for a bucket or a registry.
func (r *Repository) Extract(ctx context.Context, release manifest.Release, slotDir string) error {
	full, _ := release.Payload("")
	file, err := r.localFile(tufclient.TargetFile(full.Path, full.Info.SHA256))
	if err != nil {
		return err
	}
	return payload.Extract(ctx, file, full.Info, release.Image, slotDir)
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
