package release

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/update/internal/mutex"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// findUnpublished returns the newest signed manifest that is newer than the timestamp, or the zero
// value. Either a command was interrupted, or the timestamp is an old copy; nothing tells which.
func (r *Repository) findUnpublished(s *state) (newest lastSigned, err error) {
	names, err := r.metadataNames()
	if err != nil {
		return newest, err
	}
	for _, name := range names {
		number, isTargets := strings.CutSuffix(name, "."+targetsEntry)
		version, _ := strconv.ParseInt(number, 10, 64) // 0 for a foreign name
		if !isTargets || version <= s.timestamp.Version {
			continue
		}
		found, err := r.manifestOf(s, "metadata/"+name)
		if err != nil {
			return newest, err
		}
		if found.Manifest.Format != 0 && found.Targets > max(newest.Targets, s.timestamp.Version) {
			newest = found
		}
	}
	if newest.Targets == 0 || r.remote == nil {
		return newest, nil
	}
	// Another publisher may be about to write that timestamp, which makes this a conflict.
	to := r.remote
	return newest, mutex.Do(to.ctx, to, r.logWaiting, func(ctx context.Context) error { return to.checkApplies(ctx, change{}) })
}

// metadataNames sends no request.
func (r *Repository) metadataNames() (names []string, err error) {
	if r.remote != nil {
		for _, name := range slices.Sorted(maps.Keys(r.remote.listed)) {
			if path.Dir(name) == "metadata" {
				names = append(names, path.Base(name))
			}
		}
		return names, nil
	}
	entries, err := os.ReadDir(filepath.Join(r.Dir, "metadata"))
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names, err
}

// passOver is called before a new timestamp makes s.unpublished obsolete. It refuses that if nodes
// would then be offered a release which the owner has stopped.
func (r *Repository) passOver(s *state) error {
	if s.unpublished.Targets == 0 {
		return nil
	}
	signed := time.Unix(s.unpublished.Targets, 0).UTC().Format(time.RFC3339)
	published, err := manifest.Parse(s.manifestData)
	if err != nil {
		return err
	}
	const cause = "a command was interrupted, or timestamp.json is an old copy"
	if stop := lostStop(s.unpublished.Manifest, published, s.manifest); stop != "" {
		return fmt.Errorf("cannot sign %s without %s, which was signed on %s: %s; run 'updatectl release repair'", r.Dir, stop, signed, cause)
	}
	r.logf("warning: this replaces a change of %s that is not published: %s", signed, cause)
	return nil
}

// lostStop names a withdrawal or a pause that is in unpublished alone, or returns "".
func lostStop(unpublished, published, next manifest.Manifest) string {
	for platform, stopped := range unpublished.All() {
		version := stopped.Image.Version
		before, _ := published.For(platform).Find(version)
		after, isListed := next.For(platform).Find(version)
		if !isListed || after.Withdrawn != "" {
			continue
		}
		if stopped.Withdrawn != "" {
			return "the withdrawal of " + Name(platform, version)
		}
		for channel, rollout := range after.Channels {
			if stopped.Channels[channel].Paused && !before.Channels[channel].Paused && !rollout.Paused {
				return "the pause of " + Name(platform, version)
			}
		}
	}
	return ""
}
