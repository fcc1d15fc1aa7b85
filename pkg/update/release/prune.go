package release

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// metadataGrace is how long superseded metadata stays, for nodes and caches that are reading it.
const metadataGrace = day

// PruneOptions say what Prune keeps.
type PruneOptions struct {
	Keep   int  // the newest releases of each platform and of each channel; at least 1
	DryRun bool // change nothing
	// Awaiting is a channel. The releases after its newest one stay, because they may yet be promoted.
	Awaiting string
	// Extensions also deletes the extensions of pruned releases. A new node from such a release's image
	// then lacks them until it has updated.
	Extensions bool
}

// Removed is what was deleted, or would be.
type Removed struct {
	Releases []string // their names
	Files    int
	Bytes    int64
}

// Prune deletes old releases, and the files that the repository no longer refers to. Beyond
// o.Keep it keeps what a node may still need: required releases, the targets of rollbacks, and
// on each channel the newest release that reaches every node.
func (r *Repository) Prune(o PruneOptions) (removed Removed, err error) {
	if o.Keep < 1 {
		return removed, errors.New("cannot keep fewer than one release")
	}
	var pruned []string
	err = r.locked(func(s *state) error {
		names := prune(&s.manifest, o, r.now())
		if len(names) > 0 && !o.DryRun {
			if err := r.publishManifest(s); err != nil {
				return err
			}
			// Files go only AFTER the manifest that lacks them is published and has been read back.
			published, err := r.loadTrusted()
			if err != nil {
				return err
			}
			published.unpublished = s.unpublished
			s = published
		}
		pruned = append(pruned, names...)
		removed, err = r.sweep(s, o)
		return err
	})
	removed.Releases = pruned
	return removed, err
}

// prune changes the manifest, and returns the names of the releases that it has pruned.
func prune(m *manifest.Manifest, o PruneOptions, now time.Time) (names []string) {
	for _, platform := range m.Platforms() {
		releases := m.For(platform).Releases
		needed := neededVersions(releases, o.Keep, now)
		for _, r := range slices.Backward(releases) {
			if _, arrived := r.Channels[o.Awaiting]; arrived || o.Awaiting == "" {
				break
			}
			needed[r.Image.Version] = true
		}
		var remaining []manifest.Release
		for _, r := range releases {
			version := r.Image.Version
			if _, pruned := m.FindPruned(platform, version); pruned || needed[version] {
				remaining = append(remaining, r)
				continue
			}
			m.Pruned = append(m.Pruned, manifest.Pruned{Platform: platform, Version: version, RootHash: r.Image.RootHash, Offered: r.FirstOffered()})
			names = append(names, Name(platform, version))
			if r.Withdrawn != "" {
				remaining = append(remaining, withoutDeltas(r))
			}
		}
		setReleases(m, platform, remaining)
	}
	return names
}

func neededVersions(releases []manifest.Release, keep int, now time.Time) map[string]bool {
	needed := map[string]bool{}
	newer, newerOnChannel, settled := 0, map[string]int{}, map[string]bool{}
	for _, r := range slices.Backward(releases) {
		version := r.Image.Version
		if r.Rollback != nil {
			for _, target := range r.Rollback.To {
				needed[target] = true
			}
		}
		if r.Withdrawn != "" {
			needed[version] = newer < keep // a source of deltas for the nodes that run it
			continue
		}
		if newer < keep || r.Required {
			needed[version] = true
		}
		newer++
		for channel, rollout := range r.Channels {
			if newerOnChannel[channel] < keep || !settled[channel] {
				needed[version] = true
			}
			newerOnChannel[channel]++
			settled[channel] = settled[channel] || reachesAll(rollout, now)
		}
	}
	return needed
}

// withoutDeltas keeps the entry of the full payload, without which nodes refuse the manifest.
func withoutDeltas(r manifest.Release) manifest.Release {
	full, _ := r.Payload("")
	r.Payloads, r.Files = []manifest.Payload{full}, nil
	return r
}

// sweep deletes the payloads and superseded metadata that s does not refer to. It leaves alone
// the roots, and every file that is not named as these are. The caller holds the lock.
func (r *Repository) sweep(s *state, o PruneOptions) (removed Removed, err error) {
	used := contents(s.manifest)
	maps.Copy(used, contents(s.unpublished.Manifest))
	for _, f := range s.files {
		used[f.name] = int64(len(f.data))
	}
	all, err := r.stored("metadata", "targets", "files")
	if err != nil {
		return removed, fmt.Errorf("cannot list the files of %s: %w", r.Dir, err)
	}
	var names []string
	recent := 0
	for _, info := range all {
		age := r.now().Sub(info.Modified)
		servesOldImages := !o.Extensions && manifest.File{Name: path.Base(info.Name)}.IsExtension()
		if _, isUsed := used[info.Name]; isUsed || servesOldImages || !isGarbage(info.Name, age) {
			continue
		}
		// A bucket shows the uploads of another publisher before that commits them.
		if r.inBucket() && age < metadataGrace {
			recent++
			continue
		}
		removed.Files++
		removed.Bytes += info.Size
		names = append(names, info.Name)
	}
	if recent > 0 {
		r.logf("%d unused files stay until they are a day old, because another publisher may be adding them", recent)
	}
	if o.DryRun {
		return removed, nil
	}
	if err := r.removeAll(names); err != nil {
		return removed, fmt.Errorf("cannot delete unused files in %s: %w", r.Dir, err)
	}
	return removed, nil
}

func (r *Repository) removeAll(names []string) error {
	if to, ok := r.inRegistry(); ok {
		return r.removeFromRegistry(to, names)
	}
	for some := range slices.Chunk(names, deletionsAtOnce) {
		if _, err := r.commit(change{deletes: some}); err != nil {
			return err
		}
	}
	return nil
}

// isGarbage says whether an unused file of some age is ours to delete.
func isGarbage(name string, age time.Duration) bool {
	if rest, isDownload := strings.CutPrefix(name, "files/"); isDownload {
		hash, _, _ := strings.Cut(rest, "/")
		return len(hash) == 16 && strings.Trim(hash, "0123456789abcdef") == ""
	}
	prefix, kind, _ := strings.Cut(path.Base(name), ".")
	hashed := len(prefix) == 64 && strings.Trim(prefix, "0123456789abcdef") == ""
	numbered := prefix != "" && strings.Trim(prefix, "0123456789") == ""
	switch kind {
	case manifest.Target:
		return hashed && age > metadataGrace
	case snapshotEntry, targetsEntry:
		return numbered && age > metadataGrace
	}
	return hashed && strings.HasSuffix(kind, ".payload")
}

// remove deletes a file, and the directories of a release that this leaves empty.
func (r *Repository) remove(name string) error {
	if err := os.Remove(filepath.Join(r.Dir, name)); err != nil {
		return err
	}
	for dir := path.Dir(name); strings.Contains(dir, "/"); dir = path.Dir(dir) {
		_ = os.Remove(filepath.Join(r.Dir, dir)) // fails while it has other files
	}
	return nil
}
