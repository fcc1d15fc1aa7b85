package savepoint

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/frozen"
	"github.com/corebox-os/corebox/pkg/app/backup/writers"
)

// This file finds the files that the failed version has changed. It changes nothing.

// A stager builds the earlier files of one place in its staging directory, with one file for each inode that arrives.
type stager struct {
	*Savepoint
	place  *place
	plan   *rollback // in the journal
	blocks *blockStore
	// hasRebooted says that a power cut may have kept a write, and lost its change time.
	hasRebooted bool
	except      []string // see RollBack

	summer  *summer
	now     listing
	authors authorship
	present map[string]*file
	links   map[string][]string // the further names of each present file, by its first
	intact  map[string]string   // see planChange
	taken   map[string]bool     // the values of intact
	origins map[string]string   // the present file that each earlier file has probably become
	deleted map[string]bool     // the present files that were given up for their space
}

func stagedName(f file) string { return fileNameOf(f.firstName()) }

func (s *stager) stagedPath(f file) string { return filepath.Join(s.plan.Staging, stagedName(f)) }

// look lists the place, and THEN asks who has changed it. The caller closes s.now.
func (s *stager) look(ctx context.Context) (err error) {
	s.now.close()
	s.now, err = scan(ctx, s.place.Path, s.place.IsShared)
	if err != nil {
		return err
	}
	s.askAuthors()
	return nil
}

// askAuthors comes again BEFORE each deletion, because others may have written during a download.
func (s *stager) askAuthors() {
	var log writers.Log
	if s.place.IsShared {
		var err error
		log, err = s.observer.Log()
		if err != nil {
			s.notef("cannot tell who has written to %s: %v", s.place.Path, err)
		}
	}
	s.authors = findAuthors(s.place, s.now.files, log, s.except)
}

// begin returns the regular files that have to be built.
func (s *stager) begin(ctx context.Context) (changed []file, err error) {
	s.summer, err = newSummer(s.place.Key)
	if err != nil {
		return nil, err
	}
	if err := s.look(ctx); err != nil {
		return nil, err
	}
	s.present, s.links = byName(s.now.files), map[string][]string{}
	s.intact, s.taken, s.origins, s.deleted = map[string]string{}, map[string]bool{}, map[string]string{}, map[string]bool{}
	for _, f := range s.now.files {
		if f.First != "" {
			s.links[f.First] = append(s.links[f.First], f.Name)
		}
	}
	return s.compare(ctx)
}

// finish plans the renames, AFTER all files are built. Others may have written during a long download.
func (s *stager) finish(ctx context.Context, named *foreign) error {
	if s.place.IsShared || len(s.deleted) > 0 {
		if err := s.look(ctx); err != nil {
			return err
		}
	}
	s.plan.Change = planChange(s.place.Files, s.now.files, s.intact, s.authors.kept)
	s.authors.addTo(named, s.plan.Change)
	return nil
}

// compare fills intact, and returns the regular files that have changed, or may have.
func (s *stager) compare(ctx context.Context) (changed []file, err error) {
	byNumber := map[uint64]*file{}
	if frozen.Suits(s.place.Path) {
		for i, f := range s.now.files {
			if f.isRegular() && f.First == "" {
				byNumber[f.Number] = &s.now.files[i]
			}
		}
	}
	isNeeded := map[string]bool{}
	for _, f := range s.place.Files {
		if !f.isDir() && !s.authors.kept[f.Name] {
			isNeeded[f.firstName()] = true
		}
	}
	for _, f := range s.place.Files {
		if !isNeeded[f.Name] {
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

// originOf returns the present file that an earlier file has probably become, or nil.
func (s *stager) originOf(f file) *file {
	if s.deleted[s.origins[f.Name]] {
		return nil
	}
	return s.present[s.origins[f.Name]]
}

// mayBe reports whether a present file can serve as an earlier one if their content is equal. there may be nil.
func (s *stager) mayBe(there *file, f file) bool {
	if there == nil || s.taken[there.firstName()] || s.authors.kept[there.firstName()] {
		return false
	}
	return there.Kind() == f.Kind() && there.Size == f.Size && there.isSparse() == f.isSparse()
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
	if errors.Is(err, errDiffers) || frozen.IsChange(err) {
		return false, nil
	}
	return err == nil, err
}
