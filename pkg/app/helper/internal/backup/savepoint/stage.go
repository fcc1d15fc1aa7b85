package savepoint

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/frozen"
)

// This file finds the files that the failed version has changed, and builds their earlier content beside the place.
// It changes nothing in the place.

// batchBytes bounds what is downloaded before it is compared, so that files which turn out to be intact need no space.
const batchBytes = 1 << 30

// A stager works on one place.
type stager struct {
	*Savepoint
	place  place
	blocks *blockStore
	// hasRebooted says that a power cut may have kept a write, and lost its change time.
	hasRebooted bool
	dir         string // which gets a file for each inode that arrives: see stagedName

	summer  *summer
	now     listing
	present map[string]*file
	intact  map[string]string // see planChange
	taken   map[string]bool   // the values of intact
	origins map[string]string // the present file that each earlier file has probably become
}

func stagedName(f file) string { return fileNameOf(f.firstName()) }

func (s *stager) stage(ctx context.Context) (c change, err error) {
	s.summer, err = newSummer(s.place.Key)
	if err != nil {
		return c, err
	}
	s.now, err = scan(ctx, s.place.Path, false)
	if err != nil {
		return c, err
	}
	defer s.now.close()
	changed, err := s.compare(ctx)
	if err != nil {
		return c, err
	}
	if err := s.build(ctx, changed); err != nil {
		return c, err
	}
	return planChange(s.place.Files, s.now.files, s.intact), nil
}

// compare fills intact, and returns the regular files that have changed, or may have.
func (s *stager) compare(ctx context.Context) (changed []file, err error) {
	s.present, s.intact, s.taken, s.origins = byName(s.now.files), map[string]string{}, map[string]bool{}, map[string]string{}
	byNumber := map[uint64]*file{}
	if frozen.Suits(s.place.Path) {
		for i, f := range s.now.files {
			if f.isRegular() && f.First == "" {
				byNumber[f.Number] = &s.now.files[i]
			}
		}
	}
	for _, f := range s.place.Files {
		if f.isDir() || f.First != "" {
			continue
		}
		there := s.present[f.Name]
		renamed := byNumber[f.Number]
		if f.isRegular() && renamed != nil && (there == nil || renamed.Size == f.Size) {
			there = renamed
		}
		if there != nil && there.isRegular() {
			s.origins[f.Name] = there.firstName()
		}
		isIntact, err := s.hasContentOf(ctx, there, f)
		switch {
		case err != nil:
			return nil, fmt.Errorf("cannot read %q: %w", there.Name, err)
		case isIntact:
			s.take(f, there.firstName())
		case f.isRegular():
			changed = append(changed, f)
		}
	}
	return changed, nil
}

func (s *stager) take(f file, present string) { s.intact[f.Name], s.taken[present] = present, true }

// mayBe reports whether a present file can serve as an earlier one if their content is equal. there may be nil.
func (s *stager) mayBe(there *file, f file) bool {
	return there != nil && !s.taken[there.firstName()] && there.Kind() == f.Kind() && there.Size == f.Size && there.isSparse() == f.isSparse()
}

// hasContentOf is false in doubt.
func (s *stager) hasContentOf(ctx context.Context, there *file, f file) (bool, error) {
	switch {
	case !s.mayBe(there, f):
		return false, nil
	case !f.isRegular():
		return there.Target == f.Target && there.Device == f.Device, nil
	case !f.hasSums():
		return f.isUnchangedIn(there), nil
	case f.isUnchangedIn(there) && !s.hasRebooted:
		return true, nil
	}
	errDiffers := errors.New("it differs")
	_, err := s.summer.sumsOf(ctx, s.now, there.Name, func(number int, _ []byte, its sum) error {
		if its != f.Sums[number] {
			return errDiffers
		}
		return nil
	})
	if errors.Is(err, errDiffers) {
		return false, nil
	}
	return err == nil, err
}

// build asks the destination only for the files of which the node lacks some block.
func (s *stager) build(ctx context.Context, changed []file) error {
	var needed int64
	for _, f := range changed {
		if f.hasSums() || !s.mayBe(s.present[s.origins[f.Name]], f) {
			needed += f.Usage
		}
	}
	if err := requireFree(s.dir, needed); err != nil {
		return err
	}
	var lacking []file
	for _, f := range changed {
		isComplete, err := s.fill(ctx, f)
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
	free, err := freeSpace(s.dir)
	if err != nil {
		return err
	}
	for _, b := range batchesOf(lacking, s.place.Files, min(batchBytes, free/4)) {
		if err := s.fetch(ctx, b); err != nil {
			return err
		}
	}
	return nil
}

// fetch gives restic what the node has of each file, so that it downloads only the rest.
func (s *stager) fetch(ctx context.Context, b batch) error {
	if s.place.Source.Point == "" {
		return fmt.Errorf("the kept blocks of %q are damaged", b.files[0].Name)
	}
	dir, err := os.MkdirTemp(s.dir, "download") // restic may have outlived an earlier attempt
	if err != nil {
		return err
	}
	to := filepath.Join(dir, filepath.Base(s.place.Source.Path))
	for _, f := range b.files {
		if !f.hasSums() || f.isSparse() { // restic would fill the holes of a file that exists
			continue
		}
		if err := os.MkdirAll(filepath.Dir(filepath.Join(to, f.Name)), 0o700); err != nil {
			return err
		}
		if err := os.Rename(filepath.Join(s.dir, stagedName(f)), filepath.Join(to, f.Name)); err != nil {
			return err
		}
	}
	if err := s.download(ctx, s.place.Source, b.names, to); err != nil {
		return fmt.Errorf("cannot download the earlier files from the backup: %w", err)
	}
	for _, f := range b.files {
		if err := s.accept(ctx, f, filepath.Join(to, f.Name)); err != nil {
			return fmt.Errorf("cannot rebuild %q from the backup: %w", f.Name, err)
		}
	}
	return os.RemoveAll(dir)
}

// accept checks and completes a file that restic has written.
func (s *stager) accept(ctx context.Context, f file, downloaded string) error {
	staged := filepath.Join(s.dir, stagedName(f))
	if err := detach(downloaded, staged); err != nil {
		return err
	}
	if f.hasSums() {
		isComplete, err := s.fill(ctx, f)
		if err == nil && !isComplete {
			return errors.New("the snapshot has another content")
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
		return errors.New("the snapshot has another size")
	}
	origin := s.origins[f.Name]
	if !s.mayBe(s.present[origin], f) {
		return allocate(content, f)
	}
	isEqual := false
	err = s.now.read(origin, func(present *io.SectionReader) (err error) {
		isEqual, err = areEqual(content, present)
		return err
	})
	if err != nil {
		return err
	}
	if !isEqual {
		return allocate(content, f)
	}
	s.take(f, origin)
	return os.Remove(staged)
}

func areEqual(a, b io.Reader) (bool, error) {
	blocks := [2][]byte{make([]byte, blockSize), make([]byte, blockSize)}
	for {
		var sizes [2]int
		for i, r := range []io.Reader{a, b} {
			size, err := io.ReadFull(r, blocks[i])
			if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
				return false, err
			}
			sizes[i] = size
		}
		if !bytes.Equal(blocks[0][:sizes[0]], blocks[1][:sizes[1]]) {
			return false, nil
		}
		if sizes[0] == 0 {
			return true, nil
		}
	}
}

// A batch is one download. Its names are those of its files, or of directories above them.
type batch struct {
	names []string
	files []file
}

// batchesOf names a directory in the place of its files if most of them are wanted, because restic compares each name
// with each file that it meets.
func batchesOf(wanted, all []file, limit int64) (batches []batch) {
	const maxNames = 500
	wantedIn, allIn := weigh(wanted), weigh(all)
	byUnit := map[string][]file{}
	for _, f := range wanted {
		unit := f.Name
		for dir := unit; dir != top; {
			dir = filepath.Dir(dir)
			isMostlyWanted := allIn[dir].bytes <= wantedIn[dir].bytes*2 && allIn[dir].files <= wantedIn[dir].files*2
			if isMostlyWanted && allIn[dir].bytes <= limit && wantedIn[dir].files > maxNames/10 {
				unit = dir
			}
		}
		byUnit[unit] = append(byUnit[unit], f)
	}
	var filled int64
	for _, unit := range slices.Sorted(maps.Keys(byUnit)) {
		if len(batches) == 0 || filled >= limit || len(batches[len(batches)-1].names) == maxNames {
			batches, filled = append(batches, batch{}), 0
		}
		last := &batches[len(batches)-1]
		last.names, last.files = append(last.names, unit), append(last.files, byUnit[unit]...)
		filled += allIn[unit].bytes
	}
	return batches
}

type weight struct {
	bytes int64
	files int
}

// weigh returns what is at or below each name.
func weigh(files []file) map[string]weight {
	all := map[string]weight{}
	for _, f := range files {
		for name := f.Name; f.isRegular(); name = filepath.Dir(name) {
			all[name] = weight{all[name].bytes + f.Usage, all[name].files + 1}
			if name == top {
				break
			}
		}
	}
	return all
}
