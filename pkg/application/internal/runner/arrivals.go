package runner

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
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
func (o *operation) expect(ctx context.Context, v *survey, mounts []transfer.Mount) (arrivals []arrival, err error) {
	needed := map[string]int64{}
	for _, m := range mounts {
		l, err := v.destination(ctx, m.Service, m.Target)
		switch {
		case err != nil:
			return nil, err
		case m.IsRemote && l.IsRemote:
			continue
		case m.IsRemote || l.IsRemote:
			return nil, fmt.Errorf("%s is on a network file system on only one of the nodes", l.Name)
		}
		if err := v.checkReplaceable(l); err != nil {
			return nil, err
		}
		dir, err := o.stage(filepath.Dir(l.path))
		if err != nil {
			return nil, fmt.Errorf("cannot make space for %s: %w", l.Name, err)
		}
		arrivals, needed[dir] = append(arrivals, arrival{l, filepath.Join(dir, stagedName(m.Target))}), m.Bytes
	}
	if err := o.requireNoUser(ctx, o.local, locationsOf(arrivals), func(u user) bool { return isStranger(u) && !u.isOneOff }); err != nil {
		return nil, err
	}
	return arrivals, requireSpace(needed)
}

func isStranger(u user) bool { return u.service == "" }

func locationsOf(arrivals []arrival) (all []location) {
	for _, a := range arrivals {
		all = append(all, a.location)
	}
	return all
}

// checkReplaceable refuses what cannot be renamed, and a path of the node that may be somebody else's.
func (v *survey) checkReplaceable(l location) error {
	var info unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, l.path, 0, 0, &info) != nil { // it is absent, or staging reports it
		return nil
	}
	if info.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 {
		return fmt.Errorf("%s is a mount point here, which cannot be replaced; keep the data in a directory below it", l.path)
	}
	_, isShipped := v.shipped(l.place)
	isKnown := isShipped || l.place.Volume != ""
	for _, r := range v.records {
		isKnown = isKnown || slices.ContainsFunc(r.Places, func(p place) bool { return p.location() == l.path })
	}
	if entries, err := os.ReadDir(l.path); !isKnown && (err != nil || len(entries) > 0) {
		return fmt.Errorf("%s exists here, and the group has not used it; rename it first", l.path)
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

// install replaces all of the data or, after a power cut too, none. The services that use it are started by the next turn or repair.
func (o *operation) install(ctx context.Context, arrivals []arrival, revision int) error {
	unlock, err := o.lockBetweenJobs(ctx, locationsOf(arrivals), always)
	if err != nil {
		return err
	}
	defer unlock()
	if err := o.evictUsers(ctx, locationsOf(arrivals)); err != nil {
		return err
	}
	var swaps []swap
	for _, a := range arrivals {
		if _, err := os.Lstat(a.staged); err != nil {
			return fmt.Errorf("the copy of %s has disappeared: %w", a.Name, err)
		}
		swaps = append(swaps, swap{a.staged, a.path, asideOf(a.path)})
	}
	o.journal.Swaps = swaps
	if err := o.saveJournal(); err != nil {
		return err
	}
	if err := o.release(ctx); err != nil {
		return err
	}
	for _, s := range swaps {
		if exists(s.Aside) {
			o.notef("kept the data that was there as %s", s.Aside)
		}
	}
	return o.recordArrivals(ctx, arrivals, revision)
}

func (o *operation) evictUsers(ctx context.Context, data []location) error {
	if err := o.requireNoUser(ctx, o.local, data, isStranger); err != nil {
		return err
	}
	users, err := o.usersOf(ctx, o.local, data)
	if err != nil {
		return err
	}
	var h project.Hold
	for _, l := range data {
		h.Services = append(h.Services, l.Service)
	}
	for _, u := range slices.DeleteFunc(users, isStranger) {
		h.Services = append(h.Services, u.service)
	}
	return o.evict(ctx, o.local, h)
}

func asideOf(name string) string {
	for now := time.Now().Unix(); ; now++ {
		aside := fmt.Sprintf("%s.%d.replaced", name, now)
		if _, err := os.Lstat(aside); err != nil {
			return aside
		}
	}
}

// recordArrivals keeps a service from being taken back to another place that it once had here, and from starting
// empty if a prune removes the volume first.
func (o *operation) recordArrivals(ctx context.Context, arrivals []arrival, revision int) error {
	v, err := o.survey(ctx, o.local, "", nil)
	if err != nil {
		return err
	}
	for _, a := range arrivals {
		r := v.records[a.Service]
		r.Places = append(slices.DeleteFunc(r.Places, func(p place) bool { return p.Target == a.Target }), a.place)
		r.Deleted = slices.DeleteFunc(r.Deleted, func(volume string) bool { return volume == a.place.Volume })
		r.ArrivedFor = revision
		v.records[a.Service] = r
	}
	return v.save()
}
