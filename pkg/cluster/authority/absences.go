package authority

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// absences has, by name, since when a node has been seen without a status. One look cannot tell a
// node that is off from one whose noded restarts, or whose replica has just gone.
type absences map[string]time.Time

// observe returns the nodes that have been absent for less than limit.
func (since absences) observe(entries []registry.Entry, now time.Time, limit time.Duration) (recent []string) {
	for _, e := range entries {
		if e.Status != nil {
			delete(since, e.Name)
			continue
		}
		if since[e.Name].IsZero() {
			since[e.Name] = now
		}
		if now.Sub(since[e.Name]) < limit {
			recent = append(recent, e.Name)
		}
	}
	return recent
}

// awaitWatcher waits until a demoted node has given up its replica, or turns out to be down.
func (a Authority) awaitWatcher(ctx context.Context, name string) error {
	s, err := a.read(ctx)
	if err != nil {
		return err
	}
	absent := absences{}
	err = a.await(ctx, func(_ context.Context, entries []registry.Entry) bool {
		entries = slices.DeleteFunc(entries, func(e registry.Entry) bool { return e.Name != name })
		restarting := absent.observe(entries, time.Now(), a.restartTime)
		behind := func(e registry.Entry) bool {
			return e.Status != nil && e.Status.Trust < s.trust.Seats[e.SeatKey()].Serial
		}
		return len(restarting) == 0 && !slices.ContainsFunc(entries, behind)
	})
	if err != nil {
		return fmt.Errorf("%s is demoted, but does not run as a watcher yet; see 'nodectl cluster' there", name)
	}
	return nil
}
