package data

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/docker/go-units"
	"github.com/moby/sys/mountinfo"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/disk/quota"
)

// Data from another node or from a backup is first staged beside its place, where no service uses it.
// This file makes that space, and then swaps the two.

// An arrival is data that is being staged.
type arrival struct {
	location
	staged string // no service that runs can write to its directory, until operation.reopen
	// isEmpty says that no files come for it, although a server may get its data directory there.
	isEmpty bool
	// prevails says that it has a loaded dump, or was copied in a stop. Another service's copy of these files may be of no use.
	prevails bool
}

// stagedName is a file name for a mount's target. restic takes it literally as a pattern.
func stagedName(target string) string {
	var name strings.Builder
	for _, b := range []byte(strings.TrimPrefix(target, "/")) {
		isPlain := b >= 'a' && b <= 'z' || b >= 'A' && b <= 'Z' || b >= '0' && b <= '9' || b == '.' || b == '_'
		switch {
		case b == '/':
			name.WriteByte('-')
		case isPlain:
			name.WriteByte(b)
		default:
			_, _ = fmt.Fprintf(&name, "%%%02X", b) // a Builder does not fail
		}
	}
	return name.String()
}

// expect returns an arrival for each mount that is copied, if all of them fit.
func (o *operation) expect(ctx context.Context, facts *state.Facts, mounts []transfer.Mount) (arrivals []arrival, err error) {
	var inReach []spec.Place
	for _, m := range mounts {
		l, err := o.destination(ctx, facts, m.Service, m.Target)
		switch {
		case err != nil:
			return nil, err
		case m.IsRemote && l.IsRemote:
			continue
		case m.IsRemote || l.IsRemote:
			return nil, fmt.Errorf("%s is on a network file system on only one of the nodes", l.Name)
		}
		if err := checkReplaceable(facts, l); err != nil {
			return nil, err
		}
		if treecopy.IsMountPoint(l.place.Path) {
			if err := requireSpace(map[string]int64{l.place.Path: m.Bytes}); err != nil { // BEFORE a service is stopped for nothing
				return nil, err
			}
			inReach = append(inReach, l.place)
		} else if l.isExposed {
			inReach = append(inReach, l.place)
		}
		l.Bytes, l.IsOfProject, l.StartsEmpty = m.Bytes, m.IsOfProject, m.StartsEmpty
		arrivals = append(arrivals, arrival{location: l})
	}
	if err := obstacle(decide.Install(facts, recordsOf(arrivals, 0), nil)); err != nil {
		return nil, err
	}
	if err := o.vacate(ctx, inReach); err != nil {
		return nil, err
	}
	return arrivals, o.makeSpace(facts, arrivals)
}

// makeSpace gives each arrival its staged path.
func (o *operation) makeSpace(facts *state.Facts, arrivals []arrival) error {
	needed := map[string]int64{}
	for i, a := range arrivals {
		dir, err := o.stage(roomFor(a.place.Path))
		if err == nil {
			err = limitLike(facts, a.location, dir, a.Bytes)
		}
		if err != nil {
			return fmt.Errorf("cannot make space for %s: %w", a.Name, err)
		}
		arrivals[i].staged = filepath.Join(dir, stagedName(a.Target))
		needed[filepath.Dir(dir)] += a.Bytes
	}
	return requireSpace(needed)
}

// stageEmpty gives the directory the owner and the mode of its place, which an image or a service may have chosen.
func (a arrival) stageEmpty() error {
	if err := os.Mkdir(a.staged, 0o755); err != nil {
		return err
	}
	info, err := os.Stat(a.place.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	stat := info.Sys().(*syscall.Stat_t)
	if err := os.Chown(a.staged, int(stat.Uid), int(stat.Gid)); err != nil {
		return err
	}
	return os.Chmod(a.staged, info.Mode())
}

func recordsOf(arrivals []arrival, revision int) (all []state.Arrival) {
	for _, a := range arrivals {
		all = append(all, state.Arrival{Service: a.Service, Place: a.place, Location: a.place.Location, Revision: revision, IsOfProject: a.IsOfProject})
	}
	return all
}

// checkReplaceable refuses what cannot be renamed, and a path of the node that may be somebody else's.
func checkReplaceable(facts *state.Facts, l location) error {
	if !observe.Exists(l.place.Path) {
		return nil
	}
	mounts, err := mountinfo.GetMounts(mountinfo.PrefixFilter(l.place.Path))
	if err != nil {
		return err
	}
	for _, m := range mounts {
		if m.Mountpoint != l.place.Path || isOtherThanDir(m.Mountpoint) {
			return fmt.Errorf("%s cannot be replaced, because %s is a mount point; mount that elsewhere on the node", l.Name, m.Mountpoint)
		}
	}
	isKnown := l.place.Shipped != "" || l.place.Volume != ""
	for _, d := range facts.Record.Data {
		isKnown = isKnown || d.Has(l.place.Location)
	}
	entries, err := os.ReadDir(l.place.Path)
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return e.Name() == treecopy.LostAndFound })
	if !isKnown && (err != nil || len(entries) > 0) {
		return fmt.Errorf("%s exists here, and the group has not used it; rename it first", l.place.Path)
	}
	return nil
}

// roomFor returns the directory in which data is staged for a path, and in which what it replaces is kept.
func roomFor(name string) string {
	if treecopy.IsMountPoint(name) {
		return filepath.Join(name, treecopy.LostAndFound)
	}
	return filepath.Dir(name)
}

// limitLike gives what is staged for a volume that volume's size. It gets a quota of its own, so that it takes nothing
// from the data that is in use, and so that each keeps its limit through any swap.
func limitLike(facts *state.Facts, l location, dir string, bytes int64) error {
	option := facts.Volumes[l.place.Volume].Options["size"]
	if option == "" || l.place.Subpath != "" {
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

// install puts the staged data in its places.
func (o *operation) install(ctx context.Context, arrivals []arrival, revision int) error {
	var swaps []state.Swap
	for _, a := range arrivals {
		swaps = append(swaps, state.Swap{Staged: a.staged, Path: a.place.Path, Aside: asideOf(a.place.Path)})
	}
	err := o.inTurn(ctx, func() error {
		for _, a := range arrivals { // a swap would take that for done
			if _, err := os.Lstat(a.staged); err != nil {
				return fmt.Errorf("the copy of %s has disappeared: %w", a.Name, err)
			}
		}
		return o.carryOut(ctx, nil, func(f *state.Facts) (decide.Plan, error) {
			return decide.Install(f, recordsOf(arrivals, revision), swaps)
		})
	})
	for _, s := range swaps {
		if observe.Exists(s.Aside) {
			o.notef("kept the data that was there as %s", s.Aside)
		}
	}
	return err
}

func asideOf(name string) string { return unusedName(name, "replaced") }

func unusedName(name, suffix string) string {
	name = filepath.Join(roomFor(name), filepath.Base(name))
	for now := time.Now().Unix(); ; now++ {
		aside := fmt.Sprintf("%s.%d.%s", name, now, suffix)
		if _, err := os.Lstat(aside); err != nil {
			return aside
		}
	}
}
