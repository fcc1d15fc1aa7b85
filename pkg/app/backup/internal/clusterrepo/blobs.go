package clusterrepo

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file brings the blobs of a saved cluster back into a replica's blob store.

func blobFile(root, group, digest string) string {
	return filepath.Join(root, project.BlobDir, group, digest)
}

// MissingBlobs takes digests by group, and returns the files that the blob store lacks, by digest.
func MissingBlobs(root string, blobs map[string][]string) map[string][]string {
	missing := map[string][]string{}
	for group, digests := range blobs {
		for _, digest := range digests {
			if file := blobFile(root, group, digest); os.Chtimes(file, time.Time{}, time.Now()) != nil { // by which the store sweeps
				missing[digest] = append(missing[digest], file)
			}
		}
	}
	return missing
}

// LoadBlobs takes the result of MissingBlobs, and the directory that has them in the snapshot. It takes no lock at the destination.
func LoadBlobs(ctx context.Context, r *repository.Repository, snapshot, from string, missing map[string][]string) error {
	if err := inStaging(ctx, r, func(dir string) error { return restoreBlobs(ctx, r, snapshot, from, dir, missing) }); err != nil {
		return fmt.Errorf("cannot load the saved images and files: %w", err)
	}
	return nil
}

func restoreBlobs(ctx context.Context, r *repository.Repository, snapshot, from, dir string, files map[string][]string) error {
	const target = "/restored"
	args := []string{"restore", "--no-lock", "--target", target}
	for digest := range files {
		args = append(args, "--include", path.Join(from, digest))
	}
	one := repository.Run{Args: append(args, "--", snapshot), Mounts: []mount.Mount{operation.Bind(dir, target, false)}}
	if err := diskspace.WhileItLasts(ctx, []string{dir}, func(ctx context.Context) error { return r.Run(ctx, one) }); err != nil {
		return err
	}
	for digest, names := range files {
		staged := filepath.Join(dir, from, digest)
		if err := sealBlob(staged, digest); err != nil {
			return fmt.Errorf("the snapshot %.8s has no intact file %.12s: %w", snapshot, digest, err)
		}
		for _, name := range names {
			if err := linkBlob(staged, name); err != nil {
				return err
			}
		}
	}
	return nil
}

// sealBlob checks a file, and syncs it.
func sealBlob(name, digest string) error {
	if info, err := os.Lstat(name); err != nil || !info.Mode().IsRegular() {
		return errors.New("it is missing")
	}
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it was only read
	found, err := digestOf(file)
	if err != nil {
		return err
	}
	if found != digest {
		return errors.New("the content does not have its digest")
	}
	if err := os.Chtimes(name, time.Time{}, time.Now()); err != nil {
		return err
	}
	return file.Sync()
}

func linkBlob(existing, name string) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	if err := os.Link(existing, name); err != nil && !errors.Is(err, os.ErrExist) { // the replica may have copied it meanwhile
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(name))
}

func digestOf(content io.Reader) (string, error) {
	sum := sha256.New()
	_, err := io.Copy(sum, content)
	return fmt.Sprintf("%x", sum.Sum(nil)), err
}
