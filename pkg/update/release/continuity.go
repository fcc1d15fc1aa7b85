package release

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// A step is a release that is about to follow another on some channels.
type step struct {
	name     string
	previous origin
	channels []string
}

// steps returns what a release would follow on those of the channels that lack it.
func steps(m manifest.Manifest, release listing, channels []string) []step {
	byVersion := map[string]step{}
	for _, channel := range channels {
		if _, offered := release.Channels[channel]; offered {
			continue
		}
		for _, r := range slices.Backward(release.siblings.Releases) {
			version := r.Image.Version
			_, offered := r.Channels[channel]
			_, pruned := m.FindPruned(release.platform, version)
			if offered && !pruned && r.Withdrawn == "" && esp.CompareVersions(version, release.Image.Version) < 0 {
				byVersion[version] = step{release.name(), publishedOrigin(r), append(byVersion[version].channels, channel)}
				break
			}
		}
	}
	return lists.InKeyOrder(byVersion)
}

// checkSteps refuses a release that drops a trait of one that it follows, unless allowed names it.
func (w *workshop) checkSteps(ctx context.Context, next origin, all []step, allowed []string) error {
	if len(all) == 0 {
		return nil
	}
	now, err := w.traitsOf(ctx, next)
	if err != nil {
		return err
	}
	for _, s := range all {
		old, err := w.traitsOf(ctx, s.previous)
		if err != nil {
			return err
		}
		if err := s.checkAges(old.age, now.age); err != nil {
			return err
		}
		if now.rotatedFrom(old) {
			w.repository.logf("warning: %s has another signer than %s; nodes with Secure Boot install it once they have enrolled db-transition.auth", s.name, s.previous.image.Version)
		}
		if err := s.judge(now.losses(old), allowed); err != nil {
			return err
		}
	}
	return nil
}

func (s step) judge(losses []loss, allowed []string) error {
	var names, effects []string
	for _, l := range losses {
		if !slices.Contains(allowed, l.name) {
			names, effects = append(names, l.name), append(effects, l.effect)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return fmt.Errorf("cannot offer %s after %s on %s: %s; if that is intended, pass --allow-dropping %s",
		s.name, s.previous.image.Version, strings.Join(s.channels, " and "), strings.Join(effects, "; "), strings.Join(names, ","))
}

func (w *workshop) traitsOf(ctx context.Context, from origin) (traits, error) {
	if from.image == w.previous.image && w.previous.dir != "" {
		from = w.previous
	}
	if from.dir == "" {
		if err := w.extract(ctx, &from, "compared"); err != nil {
			return traits{}, err
		}
		defer func() { _ = os.RemoveAll(from.dir) }()
	}
	t, err := readTraits(from.dir)
	if err != nil {
		return t, fmt.Errorf("cannot compare %s with other releases: %w", from.image.Version, err)
	}
	return t, nil
}

// lacksTwin reports whether a version is unsigned only, although the one before it is also listed as
// signed: the one before it in the list, or on one of some channels.
func lacksTwin(m manifest.Manifest, platform manifest.Platform, version string, channels []string) bool {
	signed := m.For(platform.Signed())
	if _, found := signed.Find(version); found {
		return false
	}
	return slices.ContainsFunc(append([]string{""}, channels...), func(channel string) bool {
		for _, r := range slices.Backward(m.For(platform).Releases) {
			_, offered := r.Channels[channel]
			counts := offered || channel == ""
			if counts && r.Withdrawn == "" && esp.CompareVersions(r.Image.Version, version) < 0 {
				_, found := signed.Find(r.Image.Version)
				return found
			}
		}
		return false
	})
}

// checkPromotion is checkSteps for published releases. It unpacks them, and so takes no lock.
func (r *Repository) checkPromotion(ctx context.Context, version string, s Schedule) error {
	published, err := loadPublic(r.Dir)
	if err != nil {
		return err
	}
	if err := r.checkSchedule(&published.manifest, s); err != nil {
		return err
	}
	found, err := findOffered(&published.manifest, r.Platform, version)
	if err != nil {
		return err
	}
	w := workshop{repository: r}
	w.dir, err = os.MkdirTemp("", "corebox-release-")
	if err != nil {
		return fmt.Errorf("cannot create a temporary directory: %w", err)
	}
	defer func() { _ = os.RemoveAll(w.dir) }()
	for _, release := range found {
		if lacksTwin(published.manifest, release.platform, version, s.Channels) && !slices.Contains(s.AllowDropping, dropSignature) {
			return fmt.Errorf("cannot promote %s: nodes with Secure Boot would stay behind; run 'updatectl secure-boot sign' on it, or pass --allow-dropping %s", release.name(), dropSignature)
		}
		if err := w.checkSteps(ctx, publishedOrigin(*release.Release), steps(published.manifest, release, s.Channels), s.AllowDropping); err != nil {
			return err
		}
	}
	return nil
}
