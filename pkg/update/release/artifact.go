package release

import (
	"context"
	"errors"
	"fmt"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/pkg/update/internal/registry"
)

// An artifact is a repository in a registry, where a change appears all at once.
type artifact struct{ *registry.Writer }

func (r *Repository) inRegistry() (artifact, bool) {
	if r.remote == nil {
		return artifact{}, false
	}
	to, ok := r.remote.destination.(artifact)
	return to, ok
}

func (a artifact) prepare(ctx context.Context, c change) (applier, error) {
	if len(c.files) == 0 && len(c.deletes) == 0 && !a.HasUploads() {
		return nil, nil
	}
	var added []v1.Descriptor
	for _, f := range c.files {
		described, err := a.Upload(ctx, f.name, f.data)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.name, err)
		}
		added = append(added, described)
	}
	return func(ctx context.Context, _ []byte) (int, error) {
		if err := a.Commit(ctx, added, c.deletes); err != nil {
			return 0, err
		}
		return len(added), nil
	}, nil
}

// removeFromRegistry deletes the earlier manifests twice: BEFORE the commit, so that this takes them
// off the artifact's list, and after it for the one that has just been superseded.
func (r *Repository) removeFromRegistry(to artifact, names []string) error {
	if err := to.DeleteSuperseded(r.remote.ctx); err != nil && !errors.Is(err, registry.ErrNoDeletion) {
		return err
	}
	if _, err := r.commit(change{deletes: names}); err != nil {
		return err
	}
	err := to.DeleteSuperseded(r.remote.ctx)
	if errors.Is(err, registry.ErrNoDeletion) {
		r.logf("warning: no space is freed, because %v; allow that, or let it delete untagged manifests by itself", err)
		return nil
	}
	return err
}

// findLost keeps a registry's list of files from vouching for blobs that are gone.
func (r *Repository) findLost() error {
	to, ok := r.inRegistry()
	if !ok {
		return nil
	}
	if err := to.ForgetLost(r.remote.ctx); err != nil {
		return fmt.Errorf("cannot read %s: %w", r.Dir, err)
	}
	return r.remote.list(r.remote.ctx)
}
