package release

import (
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// Follow repeats the pauses, withdrawals and rollbacks of a source for the copies of its releases.
// source has the releases of one platform. Follow lifts no pause, which may be the owner's own.
func (r *Repository) Follow(platform manifest.Platform, source manifest.Manifest) error {
	return r.locked(func(s *state) error {
		changed := false
		for _, p := range []manifest.Platform{platform, platform.Signed()} {
			copies := s.manifest.For(p)
			for i, copied := range copies.Releases {
				original, _ := source.Find(copied.Image.Version)
				if original.Image.RootHash == copied.Image.RootHash {
					changed = r.follow(listing{&copies.Releases[i], p, copies}, original) || changed
				}
			}
		}
		if !changed {
			return nil
		}
		return r.publishManifest(s)
	})
}

func (r *Repository) follow(copied listing, original manifest.Release) (changed bool) {
	if original.Withdrawn != "" && copied.Withdrawn == "" {
		copied.Withdrawn, changed = original.Withdrawn, true
		r.logf("withdrawing %s, as its source has", copied.name())
	}
	if original.Rollback != nil && copied.Rollback == nil && hasTargets(copied.siblings, *original.Rollback) {
		copied.Rollback, changed = original.Rollback, true
		r.logf("rolling back %s, as its source has", copied.name())
	}
	for channel, rollout := range copied.Channels {
		if rollout.Paused || !pausedFor(original.Channels, channel) {
			continue
		}
		rollout.Paused, rollout.PausedAt = true, r.now()
		copied.Channels[channel], changed = rollout, true
		r.logf("pausing %s on %s, as its source has; only 'updatectl release resume' lifts that", copied.name(), channel)
	}
	return changed
}

func hasTargets(m manifest.Manifest, rollback manifest.Rollback) bool {
	return !slices.ContainsFunc(slices.Collect(maps.Values(rollback.To)), func(version string) bool {
		_, found := m.Find(version)
		return !found
	})
}

// pausedFor says whether a copy on a channel is to be paused. Where the source lacks that
// channel, a pause on any other counts.
func pausedFor(source map[string]manifest.Rollout, channel string) bool {
	if rollout, offered := source[channel]; offered {
		return rollout.Paused
	}
	return pausedChannel(source) != ""
}
