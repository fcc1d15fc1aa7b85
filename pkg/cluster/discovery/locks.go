//go:build !client

package discovery

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/dirwatch"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/fence"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/standby"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
	"github.com/corebox-os/corebox/pkg/model/service"
	"github.com/corebox-os/corebox/pkg/model/settings"
)

func (d *daemon) newLocks() *standby.Locks {
	bootID, _ := os.ReadFile(d.Root.Path("/proc/sys/kernel/random/boot_id")) // without it, a reboot keeps its place
	changed := func() {
		d.board.touch()
		d.drains.touch()
	}
	hasContainer := func(lock string) bool {
		return slices.ContainsFunc(d.engine.List(), func(c service.Container) bool { return c.Labels[lockfile.Label] == lock })
	}
	return &standby.Locks{
		Root: string(d.Root), Node: d.Node, BootID: strings.TrimSpace(string(bootID)),
		System: fence.ThisSystem(string(d.Root)), Store: d.Store, Log: d.Log, HasContainer: hasContainer, IsBarred: d.isBarred, Changed: changed,
	}
}

// scanLocks queues for the locks of services.d until ctx ends. A file that becomes invalid keeps
// its last valid content. The caller has the mutex of d.files.
func (d *daemon) scanLocks(ctx context.Context, invalid problems) {
	entries, err := os.ReadDir(d.Root.Path(lockfile.Dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return // the scan of the services reports it
	}
	pathOf := func(name string) string { return d.Root.Path(filepath.Join(lockfile.Dir, name)) }
	now := map[string]lockfile.Lock{}
	var locks []lockfile.Lock
	for _, entry := range entries {
		if !lockfile.Is(filepath.Join(lockfile.Dir, entry.Name())) {
			continue
		}
		path := pathOf(entry.Name())
		lock, err := readLock(path)
		if err != nil {
			invalid[path], lock = err, d.files.locks[path]
		}
		if rehearsal.IsOn(string(d.Root)) { // the original may have them
			lock.Addresses = nil
		}
		if lock.Name != "" {
			now[path], locks = lock, append(locks, lock)
		}
	}
	d.files.locks = now
	for name, err := range d.locks.Set(ctx, locks) {
		invalid[pathOf(name+lockfile.Extension)] = err
	}
}

func readLock(path string) (lockfile.Lock, error) {
	text, err := dirwatch.Read(path, settings.MaxSize)
	if err != nil {
		return lockfile.Lock{}, err
	}
	return lockfile.Parse(path, text)
}

// lockOfUnit takes a service's UNIT, which may lack the suffix.
func lockOfUnit(locks []standby.State, unit string) (standby.State, bool) {
	return lists.Find(locks, func(s standby.State) bool {
		guarded := s.Lock.Guarded()
		return slices.Contains(guarded, unit) || slices.Contains(guarded, unit+".service")
	})
}

// withoutStandbys leaves out the services of units that run on another node: they are not failing.
func (d *daemon) withoutStandbys(definitions []service.Definition) []service.Definition {
	locks := d.locks.States()
	return slices.DeleteFunc(definitions, func(definition service.Definition) bool {
		s, locked := lockOfUnit(locks, definition.Unit)
		return locked && !s.Holds
	})
}

// lockOfService returns the name of the lock that a service moves with, or "".
func (d *daemon) lockOfService(definition service.Definition) string {
	if s, locked := lockOfUnit(d.locks.States(), definition.Unit); locked {
		return s.Lock.Name
	}
	return d.labelsOf(definition.Container.ID)[lockfile.Label]
}

func (d *daemon) checkLocks(ctx context.Context) (results []drainer.Result) {
	for _, s := range d.locks.CheckNow(ctx) {
		result := drainer.Result{Kind: drainer.Lock, ID: "lock " + s.Lock.Name, Version: fingerprint(fmt.Sprint(s.Lock)), Unit: s.Lock.Units[0], Standby: !s.Holds}
		if rest, isCompose := strings.CutPrefix(result.Unit, "compose-"); isCompose {
			result.Group, _, _ = strings.Cut(rest, ".")
		}
		if s.Problem != nil {
			result.Problem = s.Problem.Error()
		}
		results = append(results, result)
	}
	return results
}

// handingOver reports whether a lock of this node is still on its way to another.
func (d *daemon) handingOver() bool {
	return slices.ContainsFunc(d.locks.States(), func(s standby.State) bool { return s.Moving })
}

// drainOfLocks takes what the holds cover. The caller has the mutex of d.drains.
func (d *daemon) drainOfLocks(held drainer.Scope) standby.Drain {
	switch {
	case d.drains.ordered, held.Locks:
		return standby.Drained
	case d.drains.known:
		return standby.InService
	}
	return standby.Unknown
}
