package facts

import (
	"context"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

// describeByHistory is for a snapshot of release 0.5.0, which has no definition.
func (r *restoration) describeByHistory(ctx context.Context, from source) (*transfer.Definition, error) {
	for _, old := range slices.Backward(r.Catalog.Groups[r.group].Revisions) {
		if r.Catalog.WasDone(r.group, old) && old.Time.Before(from.Time) && !from.isForeign && from.Group == r.group {
			m, err := r.Catalog.Manifest(ctx, r.group, old)
			return &transfer.Definition{Revision: old.Number, Manifest: m, Services: r.Catalog.ServicesAt(ctx, r.group, old)}, err
		}
	}
	return nil, nil
}
