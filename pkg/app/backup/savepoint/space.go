package savepoint

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/size"
)

// This file builds the earlier files of all places on one disk. If they fit, nothing in a place changes meanwhile. Otherwise:
//
//  1. It builds as many as fit, and renames each over the failed version's file. That frees the space for the next ones.
//  2. The rest has no such file, or does not fit beside it. When it has read all of that from the backup and found it whole,
//     it deletes files of the failed version, the largest first, until the rest fits.
//
// It deletes no file that others have written, or may have.

// A space is an amount of both things that a disk can run out of.
type space struct{ bytes, inodes int64 }

func (s space) plus(other space) space  { return space{s.bytes + other.bytes, s.inodes + other.inodes} }
func (s space) minus(other space) space { return space{s.bytes - other.bytes, s.inodes - other.inodes} }
func (s space) holds(other space) bool  { return s.bytes >= other.bytes && s.inodes >= other.inodes }

// usable leaves some free space to directories, to the journal, and to whatever else writes to the disk.
func (s space) usable() space {
	return s.minus(space{min(s.bytes/8, 256<<20), min(s.inodes/8, 10_000)})
}

// freeSpace includes what a file system keeps for root.
func freeSpace(dir string) (space, error) {
	var system unix.Statfs_t
	if err := unix.Statfs(dir, &system); err != nil {
		return space{}, fmt.Errorf("cannot tell the free space of %s: %w", dir, err)
	}
	free := space{int64(system.Bfree) * system.Bsize, int64(min(system.Ffree, math.MaxInt32))}
	if system.Files == 0 { // it has no limit
		free.inodes = math.MaxInt32
	}
	return free, nil
}

// A diskID is the same for directories that share their free space.
type diskID struct{ device, blocksOfBtrfs uint64 }

func diskOf(dir string) (diskID, error) {
	var system unix.Statfs_t
	if err := unix.Statfs(dir, &system); err != nil {
		return diskID{}, err
	}
	if uint32(system.Type) == unix.BTRFS_SUPER_MAGIC { // each subvolume has a device number of its own
		return diskID{blocksOfBtrfs: system.Blocks}, nil
	}
	var info unix.Stat_t
	err := unix.Stat(dir, &info)
	return diskID{device: info.Dev}, err
}

// A placedFile is an earlier or a present file, with the stager of its place.
type placedFile struct {
	*stager
	file *file
}

func (p placedFile) space() space {
	const entry = 512 // in a directory, and in the journal
	return space{p.file.Usage + entry, 1}
}

func spaceOf(files []placedFile) (total space) {
	for _, f := range files {
		total = total.plus(f.space())
	}
	return total
}

// A disk builds files. beforeDeletion must return BEFORE anything of the failed version is deleted.
type disk struct {
	stagers        []*stager
	rest           []placedFile // to be built
	beforeDeletion func() error
}

func (d *disk) dir() string { return d.stagers[0].plan.Staging }

func (d *disk) buildAll(ctx context.Context) error {
	for len(d.rest) > 0 {
		free, err := freeSpace(d.dir())
		if err != nil {
			return err
		}
		if free.usable().holds(spaceOf(d.rest)) {
			break
		}
		batch, rest := replacements(d.rest, free.usable())
		if len(batch) == 0 {
			if err := d.makeSpace(ctx); err != nil {
				return err
			}
			break
		}
		if err := d.replace(ctx, batch); err != nil {
			return err
		}
		d.rest = rest
	}
	return d.byPlace(ctx, d.rest, (*stager).build)
}

func (d *disk) byPlace(ctx context.Context, all []placedFile, work func(*stager, context.Context, []file) error) error {
	for _, s := range d.stagers {
		var own []file
		for _, f := range all {
			if f.stager == s {
				own = append(own, *f.file)
			}
		}
		if err := work(s, ctx, own); err != nil {
			return s.explain(err)
		}
	}
	return nil
}

func (s *stager) explain(err error) error {
	return fmt.Errorf("%w (for %s)", err, s.place.Path) // a status may cut off the end
}

// replacements returns the files that fit, and that can then be renamed over files of the failed version.
func replacements(all []placedFile, free space) (batch, rest []placedFile) {
	for _, f := range all {
		if f.canReplace(*f.file) && free.holds(f.space()) {
			batch, free = append(batch, f), free.minus(f.space())
		} else {
			rest = append(rest, f)
		}
	}
	return batch, rest
}

// canReplace is false if the present file has further names, because nothing would be freed.
func (s *stager) canReplace(f file) bool {
	origin := s.originOf(f)
	return origin != nil && f.isRegular() && len(s.links[origin.Name]) == 0 && s.mayDelete(origin)
}

func (s *stager) namesOf(present *file) []string {
	return append([]string{present.Name}, s.links[present.Name]...)
}

func (s *stager) mayDelete(present *file) bool {
	isLeftover := present.isRegular() && present.First == "" && !s.taken[present.Name] && !s.deleted[present.Name]
	return isLeftover && !slices.ContainsFunc(s.namesOf(present), func(name string) bool { return !s.authors.isOwn(name) })
}

func (d *disk) askAuthors() {
	for _, s := range d.stagers {
		s.askAuthors()
	}
}

// replace syncs the built files BEFORE they take the names of others.
func (d *disk) replace(ctx context.Context, batch []placedFile) error {
	if err := d.byPlace(ctx, batch, (*stager).build); err != nil {
		return err
	}
	if err := atomicfile.SyncAll(d.dir()); err != nil {
		return err
	}
	d.askAuthors()
	for _, f := range batch {
		if f.intact[f.file.Name] != "" || !f.canReplace(*f.file) { // it has turned out to be intact, or another file was first
			continue
		}
		if err := d.beforeDeletion(); err != nil {
			return err
		}
		origin := f.originOf(*f.file).Name
		if err := f.plan.replace(*f.file, origin); err != nil {
			return f.explain(err)
		}
		f.take(*f.file, origin)
		f.deleted[origin] = true
	}
	return atomicfile.SyncAll(d.dir()) // some file systems free the space only then
}

// expendable returns the files of the failed version in the order in which they are given up. Those that have blocks of
// earlier files come last.
func (d *disk) expendable() []placedFile {
	isOrigin := map[*file]bool{}
	for _, f := range d.rest {
		isOrigin[f.originOf(*f.file)] = true
	}
	var all []placedFile
	for _, s := range d.stagers {
		for i := range s.now.files {
			if f := &s.now.files[i]; s.mayDelete(f) {
				all = append(all, placedFile{s, f})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b placedFile) int { return cmp.Compare(b.file.Usage, a.file.Usage) })
	others := state.Without(all, func(f placedFile) bool { return isOrigin[f.file] })
	return append(others, state.Without(all, func(f placedFile) bool { return !isOrigin[f.file] })...)
}

// budget fails if the expendable files would not suffice.
func (d *disk) budget() (free space, expendable []placedFile, err error) {
	d.askAuthors()
	free, err = freeSpace(d.dir())
	if err != nil {
		return free, nil, err
	}
	expendable = d.expendable()
	if most := free.plus(spaceOf(expendable)); !most.holds(spaceOf(d.rest)) {
		return free, nil, d.shortage(most)
	}
	return free, expendable, nil
}

// makeSpace deletes nothing if that would not suffice.
func (d *disk) makeSpace(ctx context.Context) error {
	if _, expendable, err := d.budget(); err != nil || len(expendable) == 0 {
		return err
	}
	if err := d.byPlace(ctx, d.rest, (*stager).prove); err != nil {
		return err
	}
	needed := spaceOf(d.rest)
	free, expendable, err := d.budget() // the proof may have taken hours
	if err != nil {
		return err
	}
	for len(expendable) > 0 && !free.usable().holds(needed) {
		expendable, err = d.deleteUntil(needed, free, expendable)
		if err != nil {
			return err
		}
		free, err = freeSpace(d.dir()) // a file may have had a link elsewhere
		if err != nil {
			return err
		}
	}
	if !free.holds(needed) {
		return d.shortage(free)
	}
	return nil
}

// deleteUntil returns the files that it has not deleted.
func (d *disk) deleteUntil(needed, free space, files []placedFile) ([]placedFile, error) {
	for ; len(files) > 0 && !free.usable().holds(needed); files = files[1:] {
		f := files[0]
		if err := d.beforeDeletion(); err != nil {
			return nil, err
		}
		if err := f.plan.remove(f.namesOf(f.file)); err != nil {
			return nil, f.explain(err)
		}
		f.deleted[f.file.Name] = true
		free = free.plus(f.space())
	}
	return files, atomicfile.SyncAll(d.dir())
}

func (d *disk) shortage(most space) error {
	needed, path := spaceOf(d.rest), d.rest[0].place.Path
	if most.inodes < needed.inodes {
		return fmt.Errorf("%w: the disk of %s lacks %d inodes for the earlier files; delete some other files", diskspace.ErrNoSpace, path, needed.inodes-most.inodes)
	}
	return fmt.Errorf("%w: the disk of %s lacks %s for the earlier files; free that much", diskspace.ErrNoSpace, path, size.Human(uint64(needed.bytes-most.bytes)))
}
