package data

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

	"github.com/corebox-os/corebox/pkg/app/saved"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file brings the blobs of a saved cluster back into a replica's blob store.

func (n Node) blobFile(group, digest string) string {
	return filepath.Join(n.Root, project.BlobDir, group, digest)
}

// loadBlobs takes the digests by group. It takes no lock at the destination.
func (s *session) loadBlobs(ctx context.Context, snapshot string, blobs map[string][]string) error {
	r, err := s.clusterRepository()
	if err != nil {
		return err
	}
	if err := saved.CheckBlobs(blobs); err != nil {
		return err
	}
	missing := map[string][]string{} // the files of each digest
	for group, digests := range blobs {
		for _, digest := range digests {
			if file := s.blobFile(group, digest); os.Chtimes(file, time.Time{}, time.Now()) != nil { // by which the store sweeps
				missing[digest] = append(missing[digest], file)
			}
		}
	}
	if len(missing) == 0 {
		return nil
	}
	if err := s.getImages(ctx); err != nil {
		return err
	}
	if err := r.inStaging(ctx, func(dir string) error { return r.restoreBlobs(ctx, snapshot, dir, missing) }); err != nil {
		return fmt.Errorf("cannot load the saved images and files: %w", err)
	}
	return nil
}

func (r *repository) restoreBlobs(ctx context.Context, snapshot, dir string, files map[string][]string) error {
	const target = "/restored"
	args := []string{"restore", "--no-lock", "--target", target}
	for digest := range files {
		args = append(args, "--include", path.Join(saved.BlobsPath, digest))
	}
	one := run{args: append(args, "--", snapshot), mounts: []mount.Mount{bind(dir, target, false)}}
	if err := whileSpaceLasts(ctx, []string{dir}, func(ctx context.Context) error { return r.restic(ctx, one) }); err != nil {
		return err
	}
	for digest, names := range files {
		staged := filepath.Join(dir, saved.BlobsPath, digest)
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
