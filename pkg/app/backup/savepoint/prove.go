package savepoint

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file checks that earlier files can be built, without any disk space.

// prove fails unless the kept blocks and the snapshot have all of some files.
func (s *stager) prove(ctx context.Context, files []file) error {
	lacking := lists.Filter(files, func(f file) bool { return !f.hasSums() || s.checkBlocks(ctx, f, nil) != nil })
	if len(lacking) == 0 {
		return nil
	}
	if s.place.Source.Point == "" {
		return fmt.Errorf("the kept blocks of %q are damaged", lacking[0].Name)
	}
	unproved := byName(lacking)
	for _, name := range spellable(cover(lacking)) {
		err := s.snapshots.dump(ctx, s.place.Source, name, func(content io.Reader) error {
			if unproved[name] != nil {
				return s.proveFile(ctx, name, content, unproved)
			}
			return s.proveArchive(ctx, tar.NewReader(content), unproved)
		})
		if err != nil {
			return fmt.Errorf("cannot read the earlier files from the backup: %w", err)
		}
	}
	for name := range unproved {
		return fmt.Errorf("the snapshot lacks %q", name)
	}
	return nil
}

// spellable replaces the names that the engine's API cannot carry by directories above them.
func spellable(names []string) []string {
	for i := range names {
		for !utf8.ValidString(names[i]) {
			names[i] = path.Dir(names[i])
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (s *stager) proveArchive(ctx context.Context, archive *tar.Reader, unproved map[string]*file) error {
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		name, _ := spec.Below(s.place.Source.Path, path.Join("/", header.Name))
		if unproved[name] == nil || header.Typeflag != tar.TypeReg {
			continue
		}
		if err := s.proveFile(ctx, name, archive, unproved); err != nil {
			return err
		}
	}
}

func (s *stager) proveFile(ctx context.Context, name string, content io.Reader, unproved map[string]*file) (err error) {
	f := *unproved[name]
	if f.hasSums() {
		err = s.checkBlocks(ctx, f, content)
	} else {
		err = checkSize(f, content)
	}
	if err != nil {
		return fmt.Errorf("cannot rebuild %q: %w", name, err)
	}
	delete(unproved, name)
	return nil
}

func checkSize(f file, content io.Reader) error {
	size, err := io.Copy(io.Discard, content)
	if err == nil && size != f.Size {
		return errOtherSize
	}
	return err
}

// checkBlocks takes the snapshot's version of a file, or nil.
func (s *stager) checkBlocks(ctx context.Context, f file, saved io.Reader) error {
	buffer := make([]byte, min(blockSize, f.Size))
	for number, wanted := range f.Sums {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		block := buffer[:f.sizeOfBlock(number)]
		if saved != nil {
			_, err := io.ReadFull(saved, block)
			if err == nil && s.summer.sum(block) == wanted {
				continue
			}
		}
		if wanted != s.summer.sumOfZeros(len(block)) && !s.readKept(block, wanted) {
			return errOtherContent
		}
	}
	return nil
}
