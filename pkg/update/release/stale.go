package release

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// lastSignedFile is beside the keys. An old copy of a repository is validly signed, so only
// the signer's own memory can tell it from the current one.
const lastSignedFile = "last-signed.json"

// lastSigned is the state of the repository when a key directory last signed it.
type lastSigned struct {
	Timestamp int64             `json:"timestamp"` // versions of the metadata
	Targets   int64             `json:"targets"`
	Manifest  manifest.Manifest `json:"manifest"`
}

// readLastSigned returns the zero value for keys that have no record yet.
func (r *Repository) readLastSigned() (lastSigned, error) {
	var last lastSigned
	err := jsonfile.Read(r.besideKeys(lastSignedFile), &last)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return last, fmt.Errorf("cannot read %s: %w; if this copy of the repository is the current one, delete that file", r.besideKeys(lastSignedFile), err)
	}
	return last, nil
}

// remember only warns of a failure: the change is published by now, and the keys of a
// scheduled refresh are often mounted read-only.
func (r *Repository) remember(last lastSigned) {
	if !r.Guarded {
		return
	}
	if err := jsonfile.Write(r.besideKeys(lastSignedFile), last, 0o644); err != nil {
		r.logf("warning: these keys cannot recognize a stale copy of the repository: %v", err)
	}
}

// checkCurrent refuses a state that lacks something which was signed before.
func (last lastSigned) checkCurrent(s *state) error {
	// A fork that other keys signed later has the higher version, so the content counts too.
	for platform, signed := range last.Manifest.All() {
		found, _ := s.manifest.For(platform).Find(signed.Image.Version)
		if signed.Withdrawn != "" && found.Withdrawn == "" {
			return fmt.Errorf("it lacks the withdrawal of %s", Name(platform, signed.Image.Version))
		}
		if signed.Rollback != nil && found.Rollback == nil {
			return fmt.Errorf("it lacks the rollback of %s", Name(platform, signed.Image.Version))
		}
		_, pruned := s.manifest.FindPruned(platform, signed.Image.Version)
		if found.Image != signed.Image && !pruned {
			return fmt.Errorf("it lacks the release %s", Name(platform, signed.Image.Version))
		}
	}
	if s.targets.Version < last.Targets {
		return fmt.Errorf("it lacks the change of %s", time.Unix(last.Targets, 0).UTC().Format(time.RFC3339))
	}
	return nil
}

// loadUnlessStale is loadPublic for a bundle, whose node may never learn of a later withdrawal.
// It can recognize a stale copy only where the key directory of this repository is at hand.
func (r *Repository) loadUnlessStale() (*state, error) {
	if !r.Guarded || r.checkKeyDirs() != nil {
		return loadPublic(r.Dir)
	}
	root, err := os.ReadFile(r.besideKeys(RootFile))
	if err != nil {
		return loadPublic(r.Dir)
	}
	last, errLast := r.readLastSigned() // BEFORE the repository, which may be signed meanwhile
	s, err := loadPublic(r.Dir)
	if err != nil || !s.hasRoot(root) {
		return s, err
	}
	if errLast != nil {
		return nil, errLast
	}
	if err := last.checkCurrent(s); err != nil {
		return nil, fmt.Errorf("cannot bundle from %s: it is a stale copy; %w; use the current copy", r.Dir, err)
	}
	return s, nil
}

// restore repeats in the manifest of a backup what was decided later, and returns the names of
// the releases that are lost. Those count as pruned, so only the same image can be added again.
func (last lastSigned) restore(m *manifest.Manifest) (lost []string) {
	for platform, signed := range last.Manifest.All() {
		version := signed.Image.Version
		found, err := find(m, platform, version)
		if err == nil && found[0].Image == signed.Image {
			repeatDecisions(found[0].Release, *signed)
			continue
		}
		if err == nil { // a fork gave the version to another image
			found[0].Withdrawn = "two images were published under this version"
			continue
		}
		if signed.Withdrawn != "" {
			setReleases(m, platform, insertSorted(m.For(platform).Releases, withoutDeltas(*signed)))
		}
		if _, pruned := m.FindPruned(platform, version); !pruned {
			m.Pruned = append(m.Pruned, manifest.Pruned{Platform: platform, Version: version, RootHash: signed.Image.RootHash})
			lost = append(lost, Name(platform, version))
		}
	}
	for _, p := range last.Manifest.Pruned {
		release, listed := m.For(p.Platform).Find(p.Version)
		if listed && release.Withdrawn == "" { // the backup's schedule for it is out of date
			releases := slices.DeleteFunc(m.For(p.Platform).Releases, func(r manifest.Release) bool { return r.Image.Version == p.Version })
			setReleases(m, p.Platform, releases)
		}
		m.Pruned = lists.AppendNew(m.Pruned, p)
	}
	return lost
}

// repeatDecisions never lifts a withdrawal, whichever side has it.
func repeatDecisions(release *manifest.Release, signed manifest.Release) {
	release.Channels = signed.Channels
	release.Required = release.Required || signed.Required
	if signed.Withdrawn != "" {
		release.Withdrawn = signed.Withdrawn
	}
	if signed.Rollback != nil {
		release.Rollback = signed.Rollback
	}
}

// Restore makes a copy of the repository from a backup the current one. It repeats the
// schedules, pauses, withdrawals and rollbacks that the keys have signed since.
func (r *Repository) Restore() error {
	return r.lockedEvenIfStale(func(s *state) error {
		last, err := r.readLastSigned()
		if err != nil {
			return err
		}
		if last.Targets == 0 {
			return fmt.Errorf("cannot restore without %s, which records the later changes; repeat them by hand, and run 'updatectl release refresh --targets'", r.besideKeys(lastSignedFile))
		}
		if last.checkCurrent(s) == nil {
			return fmt.Errorf("cannot restore %s: it is not stale", r.Dir)
		}
		lost := last.restore(&s.manifest)
		s.lastVersion = last.Timestamp
		if err := r.publishManifest(s); err != nil {
			return err
		}
		for _, name := range lost {
			r.logf("this copy has no payloads of %s; unless it is withdrawn, add its image again", name)
		}
		return nil
	})
}
