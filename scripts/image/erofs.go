package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/scripts/image/root"
)

// erofs writes a tree as an EROFS image. It returns a hash of the tree, from which the
// image's UUID and other identifiers are derived. The image begins with the contents of first.
func (s *base) erofs(tree *root.Tree, image string, first ...string) (seed []byte, err error) {
	// Nothing compressed, and files in whole blocks of their own: a change of one file
	// changes its blocks and few others, which keeps updates small.
	return s.mkfs(tree, image, root.Epoch, first, "-Enoinline_data", "--sort=none")
}

// mkfs is erofs with a time for all files, and with options for mkfs.erofs.
func (s *base) mkfs(tree *root.Tree, image string, modified time.Time, first []string, options ...string) (seed []byte, err error) {
	archive, err := os.Create(image + ".tar")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.Remove(archive.Name()) }()
	defer func() { _ = archive.Close() }()
	sum := sha256.New()
	if err := tree.WriteOrdered(io.MultiWriter(archive, sum), first); err != nil {
		return nil, err
	}
	seed = sum.Sum(nil)
	common := []string{"--quiet", "-b4096", "-x-1", "-U" + layout.ID(seed, "root").String(), fmt.Sprintf("-T%d", modified.Unix()), "--tar=f"}
	_, err = s.tool("usr/bin/mkfs.erofs", "mkfs.erofs", slices.Concat(common, options, []string{image, archive.Name()})...)
	return seed, err
}
