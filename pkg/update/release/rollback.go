package release

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// DefaultReason is what nodes show for a withdrawal that has no reason of its own.
const DefaultReason = "withdrawn by the publisher"

// RollbackOptions may be zero.
type RollbackOptions struct {
	// To is the version to return to, on the channels that offer it. For "" each channel
	// returns to its newest older release that has reached every node.
	To     string
	Reason string // "" to keep that of an earlier withdrawal, or for DefaultReason
}

// Rollback withdraws a release, and tells the nodes that run it to return to an older one. It
// replaces an earlier decision. Nodes on a channel that has no such release stay where they are.
func (r *Repository) Rollback(version string, o RollbackOptions) error {
	reason, err := cleanReason(cmp.Or(o.Reason, DefaultReason))
	if err != nil {
		return err
	}
	return r.edit(func(m *manifest.Manifest) error {
		found, err := find(m, r.Platform, version)
		if err != nil {
			return err
		}
		for _, bad := range found {
			targets, err := rollbackTargets(bad, o.To, r.now())
			if err != nil {
				return fmt.Errorf("cannot roll back %s: %w", bad.name(), err)
			}
			bad.Rollback = &manifest.Rollback{Decided: r.now(), To: targets}
			if o.Reason != "" || bad.Withdrawn == "" {
				bad.Withdrawn = reason
			}
			r.warnOfChannelsLeftBehind(bad)
			r.warnOfRollbacksTo(bad)
		}
		return nil
	})
}

// warnOfRollbacksTo names the rollbacks that a withdrawal leaves without a target.
func (r *Repository) warnOfRollbacksTo(withdrawn listing) {
	for _, later := range withdrawn.siblings.Releases {
		if later.Rollback == nil {
			continue
		}
		for _, channel := range slices.Sorted(maps.Keys(later.Rollback.To)) {
			_, goesFurther := withdrawn.siblings.RollbackTarget(later.Image.Version, channel)
			if later.Rollback.To[channel] == withdrawn.Image.Version && !goesFurther {
				r.logf("warning: nodes that run %s can no longer return to %s on %s; roll back either release to give them another target", later.Image.Version, withdrawn.name(), channel)
			}
		}
	}
}

// warnOfChannelsLeftBehind names the channels of a rolled back release that have no target.
func (r *Repository) warnOfChannelsLeftBehind(bad listing) {
	for _, channel := range slices.Sorted(maps.Keys(bad.Channels)) {
		if bad.Rollback.To[channel] == "" {
			r.logf("warning: nodes on %s stay on %s; promote the release to return to on %[1]s, and roll back again", channel, bad.name())
		}
	}
}

// rollbackTargets returns the version that each channel returns to.
func rollbackTargets(bad listing, named string, now time.Time) (map[string]string, error) {
	targets := map[string]string{}
	for _, older := range bad.siblings.Releases { // oldest first, so the newest one remains
		version := older.Image.Version
		if older.Withdrawn != "" || esp.CompareVersions(version, bad.Image.Version) >= 0 {
			continue
		}
		for channel, rollout := range older.Channels {
			chosen := version == named && !rollout.Paused
			lastGood := named == "" && reachesAll(rollout, now)
			if chosen || lastGood {
				targets[channel] = version
			}
		}
	}
	hasTarget := func(channel string) bool { return targets[channel] != "" }
	missesItsChannels := len(bad.Channels) > 0 && !slices.ContainsFunc(slices.Collect(maps.Keys(bad.Channels)), hasTarget)
	if len(targets) == 0 || missesItsChannels {
		return nil, errNoTarget(named)
	}
	for channel, target := range targets {
		err := checkRequiredBetween(bad, target, named != "")
		_, offered := bad.Channels[channel]
		affected := offered || len(bad.Channels) == 0 // on no channel, it was applied by hand anywhere
		if err != nil && affected {
			return nil, err
		}
		if err != nil {
			delete(targets, channel)
		}
		if named == "" || !affected {
			continue
		}
		if err := checkOfferedBetween(bad, target, channel); err != nil {
			return nil, err
		}
	}
	return targets, nil
}

func reachesAll(rollout manifest.Rollout, now time.Time) bool {
	return !rollout.Paused && rollout.Percent(now) == 100
}

func errNoTarget(named string) error {
	if named == "" {
		return errors.New("no older release has reached every node of its channels; name one with --to, or only withdraw it")
	}
	return fmt.Errorf("%q is not an older release on its channels, or is withdrawn or paused; see 'updatectl release list'", named)
}

// checkRequiredBetween refuses to undo a required release, which may have migrated data, unless
// it is withdrawn too and the publisher has named the target.
func checkRequiredBetween(bad listing, target string, named bool) error {
	for _, r := range bad.siblings.Releases {
		version := r.Image.Version
		undone := esp.CompareVersions(target, version) < 0 && esp.CompareVersions(version, bad.Image.Version) <= 0
		if !r.Required || !undone {
			continue
		}
		if r.Withdrawn == "" && version != bad.Image.Version {
			return fmt.Errorf("%s is older than the required release %s, which nodes would install again", target, version)
		}
		if !named {
			return fmt.Errorf("%s is required, so it may have migrated data; if %s can still read that data, pass --to %[2]s", version, target)
		}
	}
	return nil
}

// checkOfferedBetween refuses a target that the nodes of a channel would leave again at once.
func checkOfferedBetween(bad listing, target, channel string) error {
	for _, r := range bad.siblings.Releases {
		version := r.Image.Version
		between := esp.CompareVersions(target, version) < 0 && esp.CompareVersions(version, bad.Image.Version) < 0
		rollout, promoted := r.Channels[channel]
		offered := promoted && !rollout.Paused && r.Withdrawn == ""
		if between && offered {
			return fmt.Errorf("nodes would go on from %s to %s, which %s still offers; withdraw or pause %[2]s first", target, version, channel)
		}
	}
	return nil
}
