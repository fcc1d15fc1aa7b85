//go:build !client

package blobstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/size"
)

// This file keeps a replica's copies of registries' images. The file with the savedcluster.Image is written AFTER its blobs, and keeps
// Sweep from them.

// Image returns a copy if the replica has all of it.
func (s Store) Image(group, key string) (i savedcluster.Image, isWhole bool) {
	text, err := os.ReadFile(s.File(group, key+savedcluster.ImageSuffix))
	if err != nil {
		return i, false
	}
	i, err = savedcluster.DecodeImage(text, key)
	if err != nil {
		return savedcluster.Image{}, false
	}
	for _, digest := range i.Digests() {
		if _, err := os.Stat(s.File(group, digest)); err != nil {
			return savedcluster.Image{}, false
		}
	}
	return i, true
}

// AddImage comes after the blobs.
func (s Store) AddImage(group string, i savedcluster.Image) error {
	return atomicfile.Write(s.File(group, i.Key+savedcluster.ImageSuffix), i.Encode(), 0o600)
}

// CopyImage takes an image from an engine. What this node has already is linked, and takes no space.
func (s Store) CopyImage(ctx context.Context, group string, i savedcluster.Image, from Engine) error {
	ctx, cancel := context.WithTimeout(ctx, transferTime)
	defer cancel()
	missing := s.Gather(ctx, group, i.Digests(), Sources{Local: true}).Missing
	if len(missing) > 0 {
		if err := s.requireSpace(savedcluster.SizeOf([]savedcluster.Image{i})); err != nil {
			return err
		}
	}
	if gathered := s.Gather(ctx, group, missing, Sources{Builder: &from}); len(gathered.Missing) > 0 {
		return errors.New(cmp.Or(gathered.Problem, "the engine of "+from.Node.Name+" lacks a layer"))
	}
	return s.AddImage(group, i)
}

// requireSpace leaves more than Write does, because the replica's own work does not need these copies.
func (s Store) requireSpace(bytes int64) error {
	var disk unix.Statfs_t
	if err := unix.Statfs(s.Root.Path("/var/lib"), &disk); err != nil {
		return err
	}
	free, whole := disk.Bavail*uint64(disk.Bsize), disk.Blocks*uint64(disk.Bsize)
	if spare := min(whole/5, 5<<30); free < uint64(bytes)+spare {
		return fmt.Errorf("a copy of %s would leave the replica less than %s of free space", size.Human(uint64(bytes)), size.Human(spare))
	}
	return nil
}

// eachImage calls use with the group and the key of each copy.
func (s Store) eachImage(use func(group, key string)) {
	files, _ := filepath.Glob(s.File("*", "*"+savedcluster.ImageSuffix)) // the pattern is valid
	for _, file := range files {
		use(filepath.Base(filepath.Dir(file)), strings.TrimSuffix(filepath.Base(file), savedcluster.ImageSuffix))
	}
}

// DropImages leaves the copies with other keys to Sweep, after their Grace.
func (s Store) DropImages(isWanted map[string]bool) {
	s.eachImage(func(group, key string) {
		file := s.File(group, key+savedcluster.ImageSuffix)
		if info, err := os.Stat(file); err == nil && !isWanted[key] && time.Since(info.ModTime()) > Grace {
			_ = os.Remove(file) // the next call tries again
		}
	})
}

// imageFiles returns the files of all whole copies.
func (s Store) imageFiles() map[string]bool {
	files := map[string]bool{}
	s.eachImage(func(group, key string) {
		i, isWhole := s.Image(group, key)
		files[s.File(group, key+savedcluster.ImageSuffix)] = isWhole
		for _, digest := range i.Digests() {
			files[s.File(group, digest)] = true
		}
	})
	return files
}
