package release

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

const maxReason = 500

// Channels lists the channels that every repository has.
func Channels() []string { return []string{"alpha", "beta", "stable"} }

// A Schedule puts a release on channels.
type Schedule struct {
	Channels   []string
	Start      time.Time       // zero for now
	Waves      []manifest.Wave // none for every node at once
	NewChannel bool            // an unknown channel is not a misspelling

	StartNow         bool // the zero Start is a choice and not an omission
	AllowDevelopment bool // in a Guarded repository
	// AllowDropping names what a release in a Guarded repository may lack although the one before it
	// on a channel has it: signature, signer, kernel-argument, extra, extension or repository.
	AllowDropping []string
	// Source has the rollouts of the release that this one is a copy of. It keeps their pauses
	// and, unless a start or waves are given, their schedules.
	Source map[string]manifest.Rollout
}

// Promote offers a release on channels, or replaces its schedule there. A paused rollout
// stays paused. In a Guarded repository, so does a paused release on a further channel.
func (r *Repository) Promote(version string, s Schedule) error {
	if r.Guarded {
		if err := r.checkPromotion(context.Background(), version, s); err != nil {
			return err
		}
	}
	return r.edit(func(m *manifest.Manifest) error {
		found, err := findOffered(m, r.Platform, version)
		if err != nil {
			return err
		}
		if err := r.checkSchedule(m, s); err != nil {
			return err
		}
		for _, release := range found {
			if err := r.promote(release, s); err != nil {
				return err
			}
		}
		return nil
	})
}

// checkSchedule makes the checks that are the same for every release.
func (r *Repository) checkSchedule(m *manifest.Manifest, s Schedule) error {
	known := Channels()
	for _, release := range m.All() {
		known = slices.AppendSeq(known, maps.Keys(release.Channels))
	}
	for _, channel := range s.Channels {
		if err := manifest.ValidChannel(channel); err != nil {
			return err
		}
		if !s.NewChannel && !slices.Contains(known, channel) {
			return fmt.Errorf("cannot find the channel %s: use alpha, beta or stable, or create it with --new-channel", channel)
		}
	}
	if r.Guarded {
		return cmp.Or(s.checkDroppable(), s.checkIntent(r.now()))
	}
	return nil
}

func (r *Repository) promote(release listing, s Schedule) error {
	if r.Guarded && release.Development && !s.AllowDevelopment {
		return errDevelopment(release.name())
	}
	now := r.now()
	pausedOn := pausedChannel(release.Channels)
	for _, channel := range slices.Compact(slices.Sorted(slices.Values(s.Channels))) {
		if err := checkPredecessors(release, channel); err != nil {
			return err
		}
		old, replaces := release.Channels[channel]
		if r.Guarded && replaces {
			if err := s.checkReplaces(old, now); err != nil {
				return fmt.Errorf("cannot change the rollout of %s on %s: %w", release.name(), channel, err)
			}
		}
		if r.Guarded && !replaces && pausedOn != "" {
			old.Paused = true
			r.logf("warning: %s is paused on %s, so it starts paused on %s too; 'updatectl release resume %s %[3]s' opens it there", release.name(), pausedOn, channel, release.Image.Version)
		}
		if !replaces && pausedFor(s.Source, channel) {
			old.Paused = true
			r.logf("warning: %s is paused in its source, so it starts paused on %s; 'updatectl release resume %s' opens it", release.name(), channel, release.Image.Version)
		}
		if release.Channels == nil {
			release.Channels = map[string]manifest.Rollout{}
		}
		original, copies := s.Source[channel]
		if copies && !replaces && !s.timed() && original.Paused == old.Paused {
			release.Channels[channel] = original
			continue
		}
		rollout := s.rollout(old, replaces, now)
		if replaces && rollout.Percent(now) < old.Percent(now) {
			r.logf("warning: %s had reached %.1f%% of the nodes on %s, and is now offered to only %.1f%%", release.name(), old.Percent(now), channel, rollout.Percent(now))
		}
		release.Channels[channel] = rollout
	}
	return nil
}

// timed reports whether a schedule has a start or waves of its own.
func (s Schedule) timed() bool { return len(s.Waves) > 0 || !s.Start.IsZero() || s.StartNow }

// pausedChannel returns the first channel whose rollout is paused, or "".
func pausedChannel(rollouts map[string]manifest.Rollout) string {
	return lists.First(slices.Sorted(maps.Keys(rollouts)), func(channel string) bool { return rollouts[channel].Paused })
}

// rollout returns the successor of old.
func (s Schedule) rollout(old manifest.Rollout, replaces bool, now time.Time) manifest.Rollout {
	rollout := manifest.Rollout{Start: s.Start.UTC(), Waves: s.Waves}
	if s.Start.IsZero() {
		rollout.Start = now
	}
	beginsWithRamp := len(s.Waves) > 0 && s.Waves[0].Seconds > 0
	if s.Start.IsZero() && replaces && beginsWithRamp { // widen from where it stands
		rollout.Waves = slices.Concat([]manifest.Wave{{Percent: min(old.Percent(now), s.Waves[0].Percent)}}, s.Waves)
	}
	if old.Paused {
		rollout.Paused, rollout.PausedAt = true, now
	}
	return rollout
}

func checkPredecessors(release listing, channel string) error {
	for _, r := range release.siblings.Releases {
		_, onChannel := r.Channels[channel]
		mustPass := r.Required && r.Withdrawn == "" && esp.CompareVersions(r.Image.Version, release.Image.Version) < 0
		if mustPass && !onChannel {
			return fmt.Errorf("cannot promote %s to %s: nodes must pass through %s, so promote that first", release.name(), channel, r.Image.Version)
		}
	}
	return nil
}

// Pause stops a release's rollout on channels, or on all of its channels if none is named.
func (r *Repository) Pause(version string, channels ...string) error {
	return r.editRollouts(version, channels, func(rollout *manifest.Rollout) {
		if !rollout.Paused {
			rollout.Paused, rollout.PausedAt = true, r.now()
		}
	})
}

// Resume undoes Pause. The waves continue from where they stopped.
func (r *Repository) Resume(version string, channels ...string) error {
	return r.editRollouts(version, channels, func(rollout *manifest.Rollout) {
		elapsed := max(0, rollout.PausedAt.Sub(rollout.Start))
		if start := r.now().Add(-elapsed); rollout.Paused && start.After(rollout.Start) {
			rollout.Start = start
		}
		rollout.Paused, rollout.PausedAt = false, time.Time{}
	})
}

// editRollouts fails only if NO platform has a channel: a pause must not wait for the others.
func (r *Repository) editRollouts(version string, channels []string, change func(*manifest.Rollout)) error {
	return r.edit(func(m *manifest.Manifest) error {
		found, err := findOffered(m, r.Platform, version)
		if err != nil {
			return err
		}
		changed := map[string]bool{}
		for _, release := range found {
			for channel, rollout := range release.Channels {
				if len(channels) == 0 || slices.Contains(channels, channel) {
					change(&rollout)
					release.Channels[channel], changed[channel] = rollout, true
				}
			}
		}
		for _, channel := range channels {
			if !changed[channel] {
				return fmt.Errorf("cannot find a rollout of %s on the channel %q", version, channel)
			}
		}
		if len(changed) == 0 {
			return fmt.Errorf("cannot find a rollout of %s: it is on no channel", version)
		}
		return nil
	})
}

// Withdraw stops nodes from installing a release, permanently. They show the reason.
func (r *Repository) Withdraw(version, reason string) error {
	reason, err := cleanReason(reason)
	if err != nil {
		return err
	}
	return r.edit(func(m *manifest.Manifest) error {
		found, err := find(m, r.Platform, version)
		for _, release := range found {
			release.Withdrawn = reason
			r.warnOfRollbacksTo(release)
		}
		return err
	})
}

func cleanReason(reason string) (string, error) {
	reason = strings.Join(strings.Fields(reason), " ")
	if reason == "" {
		return "", errors.New("cannot withdraw a release without a reason")
	}
	if len(reason) > maxReason || strings.ContainsFunc(reason, unicode.IsControl) {
		return "", fmt.Errorf("cannot use the reason: write at most %d bytes, without control characters", maxReason)
	}
	return reason, nil
}
