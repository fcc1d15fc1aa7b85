//go:build !client

package gateway

import (
	"reflect"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/rollout"
)

// restoreDropped gives next the fields back that a client of release 0.5.0 does not know. It takes them
// only from the stored history, and must come BEFORE the checks, which then hold for what is written.
func restoreDropped(old, next rollout.Group, state rollout.Rollout) error {
	hasDropped := false
	for i, r := range next.Revisions {
		stored, exists := old.Find(r.Number)
		if exists && !reflect.DeepEqual(r, stored) && reflect.DeepEqual(r, withLaterFields(stored, rollout.Revision{})) {
			next.Revisions[i] = stored
			hasDropped = true
		}
	}
	added := next.Latest()
	if !hasDropped || added.Digest == "" {
		return nil
	}
	for _, stored := range slices.Backward(old.Revisions) {
		if stored.Digest == added.Digest { // a rollback
			next.Revisions[len(next.Revisions)-1] = withLaterFields(added, stored)
			return nil
		}
	}
	if len(Routes(old, state)) > 0 {
		return Denial("the group has names for HTTPS, which this release of nodectl would take offline; update nodectl")
	}
	return nil
}

func withLaterFields(r, from rollout.Revision) rollout.Revision {
	r.Stopped, r.Jobs, r.Locks, r.Routes = from.Stopped, from.Jobs, from.Locks, from.Routes
	return r
}
