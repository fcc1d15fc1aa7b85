package savepoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// This file builds earlier files, and gets from the snapshot what the node lacks of them.
//
// restic compares each name that it is given with each file that it meets. So it gets only a few names, if need be those of
// directories, and finds a placeholder for each file below them that is not wanted. It overwrites no newer file.

const (
	maxNames = 32
	// chunkedSize is the size from which restic may find some of a file's chunks in what the node has of it.
	chunkedSize = 1 << 20
)

// The first and the last time that all file systems can store.
var (
	longAgo  = time.Unix(math.MinInt32, 0)
	farAhead = time.Unix(math.MaxInt32, 0)
)

// build asks the destination only for the files of which the node lacks some block.
func (s *stager) build(ctx context.Context, files []file) error {
	var lacking []file
	for _, f := range files {
		isComplete, err := s.buildLocally(ctx, f)
		if err != nil {
			return fmt.Errorf("cannot rebuild %q: %w", f.Name, err)
		}
		if !isComplete {
			lacking = append(lacking, f)
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	wrong, err := s.fetch(ctx, lacking)
	if len(lacking) <= maxNames || len(wrong) == 0 {
		return err
	}
	for some := range slices.Chunk(wrong, maxNames) { // restic may have made them hard links to placeholders
		if _, err := s.fetch(ctx, some); err != nil {
			return err
		}
	}
	return nil
}

// buildLocally leaves an incomplete file only if that saves a part of its download.
func (s *stager) buildLocally(ctx context.Context, f file) (isComplete bool, err error) {
	hasSource := f.Size == 0 || s.originOf(f) != nil || slices.ContainsFunc(f.Sums, s.blocks.has)
	if !f.hasSums() || !hasSource {
		return false, nil
	}
	isComplete, err = s.fill(ctx, f)
	if err != nil || isComplete || isWorthCompleting(f) {
		return isComplete, err
	}
	return false, os.Remove(s.stagedPath(f))
}

// isWorthCompleting is false for a sparse file, because restic fills the holes of a file that exists.
func isWorthCompleting(f file) bool { return f.hasSums() && f.Size >= chunkedSize && !f.isSparse() }

// fetch runs restic once. If that has given some files another content, it returns them with the error of the first.
func (s *stager) fetch(ctx context.Context, files []file) (wrong []file, err error) {
	if s.place.Source.Point == "" {
		return nil, fmt.Errorf("the kept blocks of %q are damaged", files[0].Name)
	}
	dir, err := os.MkdirTemp(s.plan.Staging, "download") // restic may have outlived an earlier attempt
	if err != nil {
		return nil, err
	}
	to, names := filepath.Join(dir, filepath.Base(s.place.Source.Path)), cover(files)
	if err := s.handOver(files, to); err != nil {
		return nil, err
	}
	if err := putPlaceholders(to, s.unwanted(files, names)); err != nil {
		return nil, err
	}
	if err := s.snapshots.download(ctx, s.place.Source, names, to); err != nil {
		return nil, fmt.Errorf("cannot download the earlier files from the backup: %w", err)
	}
	var first error
	for _, f := range files {
		err := s.accept(ctx, f, filepath.Join(to, f.Name))
		if err != nil {
			first = cmp.Or(first, fmt.Errorf("cannot rebuild %q from the backup: %w", f.Name, err))
			wrong = append(wrong, f)
		}
	}
	if err := os.RemoveAll(dir); err != nil {
		return nil, err
	}
	return wrong, first
}

// handOver gives restic what the node has of the large files, so that it downloads only the rest.
func (s *stager) handOver(files []file, to string) error {
	for _, f := range files {
		if !isWorthCompleting(f) {
			continue
		}
		err := os.Chtimes(s.stagedPath(f), longAgo, longAgo)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if err := os.MkdirAll(filepath.Dir(filepath.Join(to, f.Name)), 0o700); err != nil {
			return err
		}
		if err := os.Rename(s.stagedPath(f), filepath.Join(to, f.Name)); err != nil {
			return err
		}
	}
	return nil
}

// cover returns at most maxNames names, which are those of some files, or of the deepest directories above them that suffice.
func cover(files []file) []string {
	names := []string{top}
	for depth, isCut := 1, true; isCut; depth++ {
		found := map[string]bool{}
		isCut = false
		for _, f := range files {
			elements := strings.SplitN(f.Name, "/", depth+1)
			isCut = isCut || len(elements) > depth
			found[strings.Join(elements[:min(depth, len(elements))], "/")] = true
			if len(found) > maxNames {
				return names
			}
		}
		names = slices.Sorted(maps.Keys(found))
	}
	return names
}

// unwanted returns the other regular files that the snapshot has below some names.
func (s *stager) unwanted(wanted []file, names []string) (others []string) {
	isWanted := byName(wanted)
	dirs := state.Without(names, func(name string) bool { return isWanted[name] != nil })
	if len(dirs) == 0 {
		return nil
	}
	saved := loadBaseline(s.local, s.place.Path, s.place.Source).Files
	if len(saved) == 0 { // the savepoint has nearly the same
		saved = s.place.Files
	}
	for _, f := range saved {
		if f.isRegular() && isWanted[f.Name] == nil && (dirs[0] == top || isBelowAny(dirs, f.Name)) {
			others = append(others, f.Name)
		}
	}
	return others
}

// putPlaceholders makes hard links, which are quick and need no inodes, for as long as the file system takes them.
func putPlaceholders(to string, names []string) error {
	var model string
	exists := map[string]bool{}
	for _, name := range names {
		name = filepath.Join(to, name)
		if dir := filepath.Dir(name); !exists[dir] {
			exists[dir] = true
			if err := os.MkdirAll(dir, 0o700); err != nil {
				return err
			}
		}
		if model != "" && os.Link(model, name) == nil {
			continue
		}
		model = name
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			return err
		}
		if err := os.Chtimes(name, farAhead, farAhead); err != nil {
			return err
		}
	}
	return nil
}

// accept checks and completes a file that restic has written. A file without sums may turn out to be intact.
func (s *stager) accept(ctx context.Context, f file, downloaded string) error {
	staged := s.stagedPath(f)
	if err := detach(downloaded, staged); err != nil {
		return err
	}
	if f.hasSums() {
		isComplete, err := s.fill(ctx, f)
		if err == nil && !isComplete {
			return errOtherContent
		}
		return err
	}
	content, err := os.OpenFile(staged, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { _ = content.Close() }() // the file system is synced later
	info, err := content.Stat()
	if err != nil {
		return err
	}
	if info.Size() != f.Size {
		return errOtherSize
	}
	origin := s.originOf(f)
	if !s.mayBe(origin, f) {
		return allocate(content, f)
	}
	f.Sums, err = s.summer.sumsIn(ctx, content, f.Size, nil)
	if err != nil {
		return err
	}
	isIntact, err := s.hasContentOf(ctx, origin, f.unsettled())
	if err != nil {
		return err
	}
	if !isIntact {
		return allocate(content, f)
	}
	s.take(f, origin.Name)
	return os.Remove(staged)
}

var (
	errOtherContent = errors.New("the snapshot has another content")
	errOtherSize    = errors.New("the snapshot has another size")
)
