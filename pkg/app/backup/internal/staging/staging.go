// Package staging makes space beside a service's data for what arrives from another node or from a backup, and swaps the two.
package staging

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/docker/go-units"
	"github.com/moby/sys/mountinfo"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/disk/quota"
)

// Data from another node or from a backup is first staged beside its place, where no service uses it.
// This file makes that space, and then swaps the two.

// An Arrival is data that is being staged.
type Arrival struct {
	locate.Location
	Staged string // no service that runs can write to its directory, until operation.reopen
	// IsEmpty says that no files come for it, although a server may get its data directory there.
	IsEmpty bool
	// Prevails says that it has a loaded dump, or was copied in a stop. Another service's copy of these files may be of no use.
	Prevails bool
}

// Expect returns an arrival for each mount that is copied, if all of them fit.
func Expect(ctx context.Context, o *operation.Operation, facts *state.Facts, mounts []transfer.Mount) (arrivals []Arrival, err error) {
	var inReach []spec.MountedPlace
	for _, m := range mounts {
		if err := checkRemote(facts, m); err != nil {
			return nil, err
		}
		l, err := Destination(ctx, o, facts, m.Service, m.Target)
		switch {
		case err != nil:
			return nil, err
		case m.IsRemote && l.IsRemote:
			continue
		case m.IsRemote || l.IsRemote:
			return nil, fmt.Errorf("%s is on a network file system on only one of the nodes", l.Name)
		}
		if err := CheckReplaceable(facts, l); err != nil {
			return nil, err
		}
		if treecopy.IsMountPoint(l.Place.Path) {
			if err := diskspace.Require(map[string]int64{l.Place.Path: m.Bytes}); err != nil { // BEFORE a service is stopped for nothing
				return nil, err
			}
			inReach = append(inReach, l.Place)
		} else if l.IsExposed {
			inReach = append(inReach, l.Place)
		}
		l.Bytes, l.IsOfProject, l.StartsEmpty = m.Bytes, m.IsOfProject, m.StartsEmpty
		arrivals = append(arrivals, Arrival{Location: l})
	}
	if err := operation.Obstacle(decide.Install(facts, RecordsOf(arrivals, 0), nil)); err != nil {
		return nil, err
	}
	if err := o.Vacate(ctx, inReach); err != nil {
		return nil, err
	}
	return arrivals, makeSpace(o, facts, arrivals)
}

// makeSpace gives each arrival its staged path.
func makeSpace(o *operation.Operation, facts *state.Facts, arrivals []Arrival) error {
	needed := map[string]int64{}
	for i, a := range arrivals {
		dir, err := o.Stage(locate.RoomFor(a.Place.Path))
		if err == nil {
			err = limitLike(facts, a.Location, dir, a.Bytes)
		}
		if err != nil {
			return fmt.Errorf("cannot make space for %s: %w", a.Name, err)
		}
		arrivals[i].Staged = filepath.Join(dir, locate.StagedName(a.Target))
		needed[filepath.Dir(dir)] += a.Bytes
	}
	return diskspace.Require(needed)
}

// StageEmpty gives the directory the owner and the mode of its place, which an image or a service may have chosen.
func (a Arrival) StageEmpty() error {
	if err := os.Mkdir(a.Staged, 0o755); err != nil {
		return err
	}
	info, err := os.Stat(a.Place.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	stat := info.Sys().(*syscall.Stat_t)
	if err := os.Chown(a.Staged, int(stat.Uid), int(stat.Gid)); err != nil {
		return err
	}
	return os.Chmod(a.Staged, info.Mode())
}

func RecordsOf(arrivals []Arrival, revision int) (all []state.Arrival) {
	for _, a := range arrivals {
		all = append(all, state.Arrival{Service: a.Service, Place: a.Place, Location: a.Place.Location, Revision: revision, IsOfProject: a.IsOfProject})
	}
	return all
}

// CheckReplaceable refuses what cannot be renamed, and a path of the node that may be somebody else's.
func CheckReplaceable(facts *state.Facts, l locate.Location) error {
	if !observe.Exists(l.Place.Path) {
		return nil
	}
	mounts, err := mountinfo.GetMounts(mountinfo.PrefixFilter(l.Place.Path))
	if err != nil {
		return err
	}
	for _, m := range mounts {
		if m.Mountpoint != l.Place.Path || locate.IsOtherThanDir(m.Mountpoint) {
			return fmt.Errorf("%s cannot be replaced, because %s is a mount point; mount that elsewhere on the node", l.Name, m.Mountpoint)
		}
	}
	isKnown := l.Place.Shipped != "" || l.Place.Volume != ""
	for _, d := range facts.Record.Data {
		isKnown = isKnown || d.Has(l.Place.Location)
	}
	entries, err := os.ReadDir(l.Place.Path)
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return e.Name() == treecopy.LostAndFound })
	if !isKnown && (err != nil || len(entries) > 0) {
		return fmt.Errorf("%s exists here, and the group has not used it; rename it first", l.Place.Path)
	}
	return nil
}

// limitLike gives what is staged for a volume that volume's size. It gets a quota of its own, so that it takes nothing
// from the data that is in use, and so that each keeps its limit through any swap.
func limitLike(facts *state.Facts, l locate.Location, dir string, bytes int64) error {
	option := facts.Volumes[l.Place.Volume].Options["size"]
	if option == "" || l.Place.Subpath != "" {
		return nil
	}
	limit, err := units.RAMInBytes(option)
	if err != nil {
		return err
	}
	if bytes > limit {
		return fmt.Errorf("the data needs %s, and %s has the size %s", size.Human(uint64(bytes)), l.Name, option)
	}
	return quota.Limit(max(1, crc32.ChecksumIEEE([]byte(dir))), limit, dir)
}

// Install puts the staged data in its places.
func Install(ctx context.Context, o *operation.Operation, arrivals []Arrival, revision int) error {
	swaps := lists.Map(arrivals, func(a Arrival) state.Swap {
		return state.Swap{Staged: a.Staged, Path: a.Place.Path, Aside: AsideOf(a.Place.Path)}
	})
	err := o.InTurn(ctx, func() error {
		for _, a := range arrivals { // a swap would take that for done
			if _, err := os.Lstat(a.Staged); err != nil {
				return fmt.Errorf("the copy of %s has disappeared: %w", a.Name, err)
			}
		}
		return o.CarryOut(ctx, nil, func(f *state.Facts) (decide.Plan, error) {
			return decide.Install(f, RecordsOf(arrivals, revision), swaps)
		})
	})
	for _, s := range swaps {
		if observe.Exists(s.Aside) {
			o.Notef("kept the data that was there as %s", s.Aside)
		}
	}
	return err
}

func AsideOf(name string) string { return UnusedName(name, "replaced") }

func UnusedName(name, suffix string) string {
	name = filepath.Join(locate.RoomFor(name), filepath.Base(name))
	for now := time.Now().Unix(); ; now++ {
		aside := fmt.Sprintf("%s.%d.%s", name, now, suffix)
		if _, err := os.Lstat(aside); err != nil {
			return aside
		}
	}
}

// WithArrival keeps one copy of data that the snapshots of several services have.
func WithArrival(ctx context.Context, all []Arrival, a Arrival) (kept []Arrival, err error) {
	for _, other := range all {
		switch {
		case spec.IsBelow(other.Place.Path, a.Place.Path):
			return all, graft(ctx, other, a)
		case spec.IsBelow(a.Place.Path, other.Place.Path):
			err = errors.Join(err, graft(ctx, a, other))
		default:
			kept = append(kept, other)
		}
	}
	return append(kept, a), err
}

// graft puts an arrival that prevails in the place of its files in another service's copy.
func graft(ctx context.Context, outer, inner Arrival) error {
	rest, _ := spec.Below(outer.Place.Path, inner.Place.Path)
	if !inner.Prevails || outer.Prevails && rest == "" {
		return nil
	}
	to := filepath.Join(observe.RealPath(filepath.Dir(outer.Staged)), filepath.Base(outer.Staged), rest)
	if observe.RealPath(to) != to {
		return fmt.Errorf("%s leads through a symbolic link in the snapshot of service %s", inner.Name, outer.Service)
	}
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	return Relocate(ctx, inner.Staged, to)
}

func RoomsFor(arrivals []Arrival) (dirs []string) {
	return lists.Map(arrivals, func(a Arrival) string { return locate.RoomFor(a.Place.Path) })
}
