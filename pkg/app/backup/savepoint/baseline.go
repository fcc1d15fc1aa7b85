package savepoint

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/frozen"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file records what a snapshot has of a place.

const (
	// baselinesDir is in the group's directory. A baseline stays, so that the next one reads only what has changed.
	baselinesDir = "baselines"
	// readingTime is how long a backup reads files that are unlikely to change, for their sums.
	readingTime = 15 * time.Second
	// maxAge is well below the week for which retention keeps the backup of a deploy.
	maxAge = 24 * time.Hour
)

// A baseline has the regular files of a place as a snapshot has them.
type baseline struct {
	Key   key
	Point string // of the snapshot
	Files []file
}

// Saved is a place that a new snapshot has.
type Saved struct {
	Place string
	// View is what restic has read. If it is nil, restic has read the whole copy at the path Copy.
	View *frozen.View
	Copy string
	// Point is the snapshot's transfer.PointTag, and Path is where the snapshot has the place.
	Point, Path string
}

func fileNameOf(place string) string { return fmt.Sprintf("%.16x", sha256.Sum256([]byte(place))) }

// sourcesDir is in memory, because a source has credentials, and because a power cut may have lost a change time.
func sourcesDir(l projectdir.Local) string {
	return filepath.Join(l.Root, filepath.Dir(project.RunDir), "baselines", l.Group)
}

// LeaveBaseline must come AFTER the snapshot is complete, and before its view is closed.
func LeaveBaseline(ctx context.Context, r *repository.Repository, saved Saved) error {
	from := source{
		Service: r.Service.Name, Settings: *r.Settings, Image: r.Service.Restic(), Hidden: r.Service.Hidden,
		Point: saved.Point, Path: saved.Path, Time: time.Now(),
	}
	return leaveBaseline(ctx, r.Op.Local, saved, from, readingTime)
}

func leaveBaseline(ctx context.Context, l projectdir.Local, saved Saved, from source, patience time.Duration) error {
	name := fileNameOf(saved.Place)
	var last baseline
	if load(l.Path(baselinesDir, name), &last) != nil {
		last = baseline{Key: newKey()}
	}
	shown, err := saved.list(ctx)
	if err != nil {
		return err
	}
	if saved.View == nil {
		defer shown.close()
	}
	next := baseline{Key: last.Key, Point: from.Point}
	next.Files, err = sumFiles(ctx, shown, last, patience)
	if err != nil {
		return err
	}
	if err := store(l.Path(baselinesDir, name), &next); err != nil {
		return err
	}
	if err := os.MkdirAll(sourcesDir(l), 0o700); err != nil {
		return err
	}
	return jsonfile.Write(filepath.Join(sourcesDir(l), name), from, 0o600)
}

// list finds no settled file in a whole copy, whose inodes say nothing about the place.
func (s Saved) list(ctx context.Context) (listing, error) {
	if s.View != nil {
		return list(s.View, ""), nil
	}
	dir, err := filepath.EvalSymlinks(filepath.Dir(s.Copy))
	if err != nil {
		return listing{}, err
	}
	return scan(ctx, filepath.Join(dir, filepath.Base(s.Copy)), false)
}

// sumFiles reads all files that are likely to change, and of the others the newest, for as long as its patience lasts.
// Without sums, a file counts as in the snapshot only while it is unchanged.
func sumFiles(ctx context.Context, shown listing, last baseline, patience time.Duration) ([]file, error) {
	s, err := newSummer(last.Key)
	if err != nil {
		return nil, err
	}
	files := slices.DeleteFunc(shown.files, func(f file) bool { return !f.isRegular() })
	slices.SortStableFunc(files, func(a, b file) int { return cmp.Compare(b.Changed, a.Changed) })
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	known := byName(last.Files)
	for i := range files {
		f := &files[i]
		had := known[f.Name]
		switch {
		case f.First != "":
		case f.IsSettled && had.isUnchangedIn(f) && had.Sums != nil:
			f.Sums = had.Sums
		case !f.IsSettled || f.IsCopied || isLargeDatabase(shown, f):
			f.Sums, err = s.sumsOf(ctx, shown, f.Name, nil)
		case limited.Err() == nil:
			f.Sums, err = s.sumsOf(limited, shown, f.Name, nil)
		}
		isLate := errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil
		if err != nil && !frozen.IsChange(err) && !isLate {
			return nil, fmt.Errorf("cannot read %q: %w", f.Name, err)
		}
		if err != nil {
			f.Sums, err = nil, nil
		}
	}
	return files, nil
}

// loadBaseline returns a baseline without files unless the source is recent, and is of the same snapshot.
func loadBaseline(l projectdir.Local, place string, from source) (b baseline) {
	err := load(l.Path(baselinesDir, fileNameOf(place)), &b)
	if err != nil || from.Point == "" || b.Point != from.Point {
		return baseline{}
	}
	return b
}

// loadSource returns the zero value for a place that no recent backup has saved.
func loadSource(l projectdir.Local, place string) (from source) {
	err := jsonfile.Read(filepath.Join(sourcesDir(l), fileNameOf(place)), &from)
	if err != nil || time.Since(from.Time).Abs() > maxAge {
		return source{}
	}
	return from
}
