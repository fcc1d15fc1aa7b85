//go:build !client

package blobserver

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func (d *Server) blobs() blobstore.Store {
	return blobstore.Store{Root: d.Root, Transfers: &d.transfers}
}

// KeepImages runs until ctx ends. It copies the images that this replica lacks from the others, and
// deletes the images that have left the groups' histories.
func (d *Server) KeepImages(ctx context.Context) {
	reported := ""
	clock.Retry(ctx, func() error {
		groups, revision, err := keys.Specs.Entries(ctx, d.Store)
		if err != nil {
			return err
		}
		used, err := d.usedBlobs(ctx, keyspace.Values(groups))
		if err != nil {
			return err
		}
		d.blobs().Sweep(used)
		waiting := ctx
		if err := d.blobs().Copy(ctx, used); err != nil {
			if err.Error() != reported {
				d.Log.WithError(err).Warn("cannot copy an image of a group; retrying")
			}
			reported = err.Error()
			var cancel context.CancelFunc
			waiting, cancel = context.WithTimeout(ctx, time.Minute)
			defer cancel()
		}
		return mirror.AwaitBelow(waiting, d.Store, revision, layout.Specs)
	}, func(error) {}) // the session reports an unreachable store
}

// usedBlobs returns the files that the revisions need.
func (d *Server) usedBlobs(ctx context.Context, groups map[string]rollout.Group) (map[string]bool, error) {
	used := map[string]bool{}
	for name, group := range groups {
		_, noBlobs := os.Stat(d.blobs().File(name, ""))
		for _, r := range group.Revisions {
			if len(r.Services) == 0 && noBlobs != nil { // a stored revision may lack its services
				continue
			}
			text, err := keys.Document(name, r.Digest).Get(ctx, d.Store)
			if err != nil {
				return nil, err
			}
			m, err := project.ParseManifest(text)
			if err != nil && project.IsManifest(text) { // it may use any of them, and must not hold up other groups
				files, _ := filepath.Glob(d.blobs().File(name, "*")) // the pattern is valid
				for _, file := range files {
					used[file] = true
				}
			}
			for _, e := range m.Services {
				for _, digest := range e.Blobs {
					if rollout.IsHex(digest, 64) {
						used[d.blobs().File(name, digest)] = true
					}
				}
			}
		}
	}
	return used, nil
}
