package savepoint

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/frozen"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file makes a savepoint, in one pass while the services run and one after they have stopped.

// largeFile is the size from which one file matters for the free space, and for the downtime.
const largeFile = 32 << 20

// Prepare begins a new savepoint while the services run. The places may overlap, and need not exist. It changes no data.
// Its error is diskspace.ErrNoSpace if the savepoint does not fit.
func (s *Savepoint) Prepare(ctx context.Context, places []spec.MountedPlace) error {
	if err := s.clear(); err != nil {
		return err
	}
	if err := os.MkdirAll(s.path(""), 0o700); err != nil {
		return err
	}
	m := manifest{Boot: s.boot}
	var shared []string
	for _, path := range outermost(places) {
		isShared := slices.ContainsFunc(places, func(p spec.MountedPlace) bool { return p.Path == path && isOfNode(p) })
		m.Places = append(m.Places, place{Path: path, Source: loadSource(s.local, path), IsShared: isShared})
		if isShared {
			shared = append(shared, path)
		}
	}
	if err := s.pass(ctx, &m); err != nil {
		return errors.Join(err, s.clear())
	}
	if len(shared) > 0 {
		s.warnUnobserved(s.observer.Start(ctx, shared))
	}
	return atomicfile.SyncDir(s.local.Path())
}

// isOfNode reports whether a place is a path that its owner has chosen on the node, directly or as the device of a volume.
func isOfNode(p spec.MountedPlace) bool {
	isBound := p.Volume == "" || observe.RealPath(filepath.Join(p.Source, p.Subpath)) != p.Path
	return p.Source != "" && p.Shipped == "" && isBound && observe.Exists(p.Path)
}

// warnUnobserved takes an error that must not fail an upgrade, or nil.
func (s *Savepoint) warnUnobserved(err error) {
	if err != nil {
		s.notef("cannot observe who writes to the application's directories: %v", err)
	}
}

// Seal completes the savepoint while NO container of the application writes to its places. It needs no network. It must not be repeated once
// the new version may have started.
func (s *Savepoint) Seal(ctx context.Context) error {
	var m manifest
	if err := load(s.path(manifestFile), &m); err != nil {
		return fmt.Errorf("cannot keep the data: %w", err)
	}
	m.IsSealed = true
	if slices.ContainsFunc(m.Places, func(p place) bool { return p.IsShared }) {
		s.warnUnobserved(s.observer.Reset())
	}
	if err := s.pass(ctx, &m); err != nil {
		return err
	}
	return s.reserve(m.Places)
}

// outermost leaves out a volume that does not exist yet, which has no path.
func outermost(places []spec.MountedPlace) (paths []string) {
	all := lists.Map(places, func(p spec.MountedPlace) string { return p.Path })
	slices.Sort(all)
	for _, path := range all {
		if filepath.IsAbs(path) && !slices.ContainsFunc(paths, func(outer string) bool { return spec.IsBelow(outer, path) }) {
			paths = append(paths, path)
		}
	}
	return paths
}

// pass renews a manifest, and stores it AFTER its blocks.
func (s *Savepoint) pass(ctx context.Context, m *manifest) error {
	if m.Blocks == nil {
		m.Blocks = map[sum]extent{}
	}
	blocks, err := openBlocks(s.path(blocksFile), m.Blocks)
	if err != nil {
		return err
	}
	defer blocks.close()
	for i := range m.Places {
		p := &m.Places[i]
		k := keeper{place: p, blocks: blocks, isInUse: !m.IsSealed}
		err := diskspace.WhileItLasts(ctx, []string{s.path("")}, func(ctx context.Context) error {
			return k.keep(ctx, loadBaseline(s.local, p.Path, p.Source))
		})
		if err != nil {
			return fmt.Errorf("cannot keep what has changed in %s since its backup: %w", p.Path, err)
		}
	}
	if err := blocks.file.Sync(); err != nil {
		return err
	}
	return store(s.path(manifestFile), m)
}

// A keeper makes one pass over one place.
type keeper struct {
	place   *place
	blocks  *blockStore
	isInUse bool

	now    listing
	summer *summer
}

func (k *keeper) keep(ctx context.Context, base baseline) (err error) {
	k.place.Key = cmp.Or(k.place.Key, base.Key)
	if k.place.Key == (key{}) {
		k.place.Key = newKey()
	}
	k.summer, err = newSummer(k.place.Key)
	if err != nil {
		return err
	}
	k.now, err = scan(ctx, k.place.Path, k.isInUse || k.place.IsShared)
	if err != nil {
		return err
	}
	defer k.now.close()
	if err := checkRenamable(k.place.Path, k.now.files); err != nil {
		return err
	}
	saved := byName(base.Files)
	unread := inherit(k.now.files, byName(k.place.Files), saved)
	if err := k.checkSpace(unread, saved); err != nil {
		return err
	}
	for _, f := range unread {
		err := k.keepBlocks(ctx, f, saved[f.Name])
		if frozen.IsChange(err) && (k.isInUse || k.place.IsShared) { // the blocks stay, so that the last pass has less to write
			f.IsSettled = false
			continue
		}
		if err != nil {
			return fmt.Errorf("cannot read %q: %w", f.Name, err)
		}
	}
	k.place.Files = k.now.files
	if !k.isInUse {
		k.place.Files = withoutTruncated(k.now.files, unread)
	}
	return nil
}

// withoutTruncated leaves out the files that others have deleted or cut short while they were read, with their further names.
func withoutTruncated(files []file, read []*file) []file {
	isTruncated := map[string]bool{}
	for _, f := range read {
		if int64(len(f.Sums))*blockSize < f.Size {
			isTruncated[f.Name] = true
		}
	}
	return slices.DeleteFunc(files, func(f file) bool { return isTruncated[f.firstName()] })
}

// inherit completes the files that are unchanged since the pass before, or since the baseline. It returns the other
// regular files, which have to be read.
func inherit(files []file, before, saved map[string]*file) (unread []*file) {
	for i := range files {
		f := &files[i]
		switch had := before[f.Name]; {
		case !f.isRegular() || f.First != "":
		case had.isUnchangedIn(f) && had.First == "":
			f.Sums, f.IsSettled = had.Sums, true
		case saved[f.Name].isUnchangedIn(f):
			f.Sums, f.IsSettled = saved[f.Name].Sums, true
		default:
			unread = append(unread, f)
		}
	}
	return unread
}

// checkSpace refuses at once if the files that are kept whole do not fit.
func (k *keeper) checkSpace(unread []*file, saved map[string]*file) error {
	var whole int64
	for _, f := range unread {
		if had := saved[f.Name]; had == nil || !had.hasSums() {
			whole += f.Usage
		}
	}
	if !k.isInUse || whole < largeFile { // the last pass may find most of their blocks in the store
		return nil
	}
	return diskspace.Require(map[string]int64{filepath.Dir(k.blocks.file.Name()): whole})
}

// keepBlocks stores each block of a file that the snapshot does not have at the same offset. saved may be nil.
func (k *keeper) keepBlocks(ctx context.Context, f, saved *file) (err error) {
	f.Sums, err = k.summer.sumsOf(ctx, k.now, f.Name, func(number int, block []byte, its sum) error {
		if saved != nil && number < len(saved.Sums) && saved.Sums[number] == its {
			return nil
		}
		return k.blocks.add(block, its)
	})
	return err
}

// checkRenamable refuses a place with a part that a rollback could not rename.
func checkRenamable(path string, files []file) error {
	for _, f := range files {
		name := filepath.Join(path, f.Name)
		mayBeMounted := f.isDir() != (f.Name == top) // an inner directory, or a single file
		if f.FileSystem != files[0].FileSystem || mayBeMounted && treecopy.IsMountPoint(name) {
			return fmt.Errorf("%s is a mount point or a subvolume, whose files could not be put back; move it out of that directory, and give the service a mount for it", name)
		}
	}
	info, err := os.Lstat(locate.RoomFor(path))
	if err == nil && !info.IsDir() {
		return fmt.Errorf("%s is no directory; remove it", locate.RoomFor(path))
	}
	return nil
}

// isLargeDatabase guesses whether a stop or a migration will write to a large file. A new one shows that only in its header.
func isLargeDatabase(l listing, f *file) bool {
	if !f.isRegular() || f.Usage < largeFile {
		return false
	}
	if f.IsRewritten {
		return true
	}
	header := make([]byte, 16)
	_ = l.read(f.Name, func(content *os.File, _ int64) error { // a change meanwhile does not matter
		_, err := content.ReadAt(header, 0)
		return err
	})
	return slices.ContainsFunc([]string{"SQLite format 3\x00", "REDIS", "VALKEY"}, func(magic string) bool { return bytes.HasPrefix(header, []byte(magic)) })
}
