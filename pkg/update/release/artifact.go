package release

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/pkg/update/internal/registry"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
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
	current, err := a.currentMetadata(ctx, c)
	if err != nil {
		return nil, err
	}
	rank := func(name string) registry.Rank { return rankOf(name, current) }
	return func(ctx context.Context, _ []byte) (int, error) {
		if err := a.Commit(ctx, added, c.deletes, rank); err != nil {
			return 0, err
		}
		return len(added), nil
	}, nil
}

// currentMetadata returns the timestamp and the files that it leads to after a change.
func (a artifact) currentMetadata(ctx context.Context, c change) (names []string, err error) {
	for name := tufclient.TimestampFile; name != ""; {
		var data []byte
		if i := slices.IndexFunc(c.files, func(f file) bool { return f.name == name }); i >= 0 {
			data = c.files[i].data
		} else {
			data, err = readSmall(a.Get(ctx, name))
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		names = append(names, name)
		name = referredFile(data, len(names)-1)
	}
	return names, nil
}

// rankOf puts first what a node needs that reads only the artifact's own manifest. Without a
// delta, such a node takes the full payload.
func rankOf(name string, currentMetadata []string) registry.Rank {
	isPayload := strings.HasPrefix(name, "targets/") && strings.HasSuffix(name, ".payload")
	switch {
	case slices.Contains(currentMetadata, name), strings.HasSuffix(name, ".root.json"), !strings.Contains(name, "/"):
		return registry.Metadata
	case isPayload && strings.HasSuffix(name, ".full.payload"), manifest.File{Name: path.Base(name)}.IsExtension():
		return registry.Required
	case isPayload:
		return registry.Useful
	}
	return registry.Other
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
