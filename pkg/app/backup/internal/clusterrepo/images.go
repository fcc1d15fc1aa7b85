package clusterrepo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// This file stores the copies of registries' images, and loads them back. They have a directory of their own in a snapshot,
// because the daily trial would otherwise download them all.

// stageImages links the blobs, and writes the file by which LoadImage finds an image.
func stageImages(root, dir string, cluster savedcluster.Cluster) error {
	dir = filepath.Join(dir, savedcluster.ImagesPath)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	for group, g := range cluster.Groups {
		for _, image := range g.Images {
			for _, digest := range image.Digests() {
				err := os.Link(blobFile(root, group, digest), filepath.Join(dir, digest))
				if err != nil && !errors.Is(err, os.ErrExist) { // images may share it
					return fmt.Errorf("cannot save an image of %s: %w", group, err)
				}
			}
			if err := os.WriteFile(filepath.Join(dir, image.Key+savedcluster.ImageSuffix), image.Encode(), 0o600); err != nil {
				return err
			}
		}
	}
	return nil
}

// LoadImage puts the copy of an image into the blob store, from any snapshot that has it. It does nothing if none has.
// It takes no lock at the destination.
func LoadImage(ctx context.Context, r *repository.Repository, group, key string) (failure error) {
	const attempts = 3
	file := path.Join(savedcluster.ImagesPath, key+savedcluster.ImageSuffix)
	found, err := repository.Decode[[]struct{ Snapshot string }](ctx, r, repository.Run{Args: []string{"find", file}})
	if err != nil {
		return err
	}
	for _, one := range found[:min(len(found), attempts)] {
		err := loadImageFrom(ctx, r, one.Snapshot, file, group, key)
		if err == nil {
			return nil
		}
		failure = cmp.Or(failure, err)
	}
	return failure
}

func loadImageFrom(ctx context.Context, r *repository.Repository, snapshot, file, group, key string) error {
	var image savedcluster.Image
	err := r.ReadFrom(ctx, snapshot, file, func(content io.Reader) error {
		text, err := io.ReadAll(io.LimitReader(content, savedcluster.MaxImageBytes))
		if err == nil {
			image, err = savedcluster.DecodeImage(text, key)
		}
		return err
	})
	if err != nil {
		return err
	}
	if missing := MissingBlobs(r.Op.Node.Root, map[string][]string{group: image.Digests()}); len(missing) > 0 {
		if err := LoadBlobs(ctx, r, snapshot, savedcluster.ImagesPath, missing); err != nil {
			return err
		}
	}
	return blobstore.Store{Root: local.Root(r.Op.Node.Root)}.AddImage(group, image)
}
