package data

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/application/internal/observe"
	"github.com/corebox-os/corebox/pkg/application/internal/plan"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
	"github.com/corebox-os/corebox/pkg/size"
)

// Data from another node or from a backup is first staged beside its place, where no service sees it.
// This file makes that space, and then swaps the two.

// headroom is what a file system must have left after a copy.
const headroom = 64 << 20

// An arrival is data that is being staged.
type arrival struct {
	location
	staged string // nobody else can write to its directory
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
	needed := map[string]int64{}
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
		dir, err := o.stage(filepath.Dir(l.place.Path))
		if err != nil {
			return nil, fmt.Errorf("cannot make space for %s: %w", l.Name, err)
		}
		arrivals, needed[dir] = append(arrivals, arrival{l, filepath.Join(dir, stagedName(m.Target))}), m.Bytes
	}
	if err := obstacle(plan.Install(facts, recordsOf(arrivals, 0), nil)); err != nil {
		return nil, err
	}
	return arrivals, requireSpace(needed)
}

func recordsOf(arrivals []arrival, revision int) (all []state.Arrival) {
	for _, a := range arrivals {
		all = append(all, state.Arrival{Service: a.Service, Place: a.place, Location: a.place.Location, Revision: revision})
	}
	return all
}

// checkReplaceable refuses what cannot be renamed, and a path of the node that may be somebody else's.
func checkReplaceable(facts *state.Facts, l location) error {
	var info unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, l.place.Path, 0, 0, &info) != nil { // it is absent, or staging reports it
		return nil
	}
	if info.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 {
		return fmt.Errorf("%s is a mount point here, which cannot be replaced; keep the data in a directory below it", l.place.Path)
	}
	isKnown := l.place.Shipped != "" || l.place.Volume != ""
	for _, d := range facts.Record.Data {
		isKnown = isKnown || d.Has(l.place.Location)
	}
	if entries, err := os.ReadDir(l.place.Path); !isKnown && (err != nil || len(entries) > 0) {
		return fmt.Errorf("%s exists here, and the group has not used it; rename it first", l.place.Path)
	}
	return nil
}

// requireSpace takes the bytes that some directories will get.
func requireSpace(needed map[string]int64) error {
	byDevice := map[uint64]int64{}
	for dir, bytes := range needed {
		var file unix.Stat_t
		var system unix.Statfs_t
		if err := unix.Stat(dir, &file); err != nil {
			return err
		}
		if err := unix.Statfs(dir, &system); err != nil {
			return err
		}
		byDevice[file.Dev] += bytes
		want, free := uint64(byDevice[file.Dev]+headroom), system.Bavail*uint64(system.Bsize)
		if want > free {
			return fmt.Errorf("not enough free space: the data needs %s, and %s has %s", size.Human(want), filepath.Dir(dir), size.Human(free))
		}
	}
	return nil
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
		return o.carryOut(ctx, nil, func(f *state.Facts) (plan.Plan, error) { return plan.Install(f, recordsOf(arrivals, revision), swaps) })
	})
	for _, s := range swaps {
		if observe.Exists(s.Aside) {
			o.notef("kept the data that was there as %s", s.Aside)
		}
	}
	return err
}

func asideOf(name string) string {
	for now := time.Now().Unix(); ; now++ {
		aside := fmt.Sprintf("%s.%d.replaced", name, now)
		if _, err := os.Lstat(aside); err != nil {
			return aside
		}
	}
}
