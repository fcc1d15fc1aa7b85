package release

import (
	"fmt"
	"slices"
	"strings"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// Repair signs a repository anew, from what it still holds and what the keys have signed last. It
// believes only metadata that the trusted keys have signed, and keeps every withdrawal in any of it.
// Deltas and downloads that are lost are no longer listed. It fails, after doing what it can, if a
// release that nodes are offered has lost its full payload or an extension.
func (r *Repository) Repair() error {
	if err := r.checkKeyDirs(); err != nil {
		return err
	}
	if !exists(r.Dir) {
		return isRepository(r.Dir)
	}
	return r.lockedEvenIfDamaged(func() error {
		if err := r.findLost(); err != nil {
			return err
		}
		s, err := r.salvage()
		if err != nil {
			return fmt.Errorf("cannot repair %s: %w", r.Dir, err)
		}
		keys, err := r.unlock(s.root, metadata.TARGETS, metadata.SNAPSHOT, metadata.TIMESTAMP)
		if err != nil {
			return err
		}
		if err := r.repairRoots(s); err != nil {
			return fmt.Errorf("cannot repair %s: %w", r.Dir, err)
		}
		lost, err := r.dropLost(&s.manifest)
		if err != nil {
			return err
		}
		if err := r.publish(s, keys, 0); err != nil {
			return err
		}
		if len(lost) > 0 {
			return fmt.Errorf("cannot repair %s: add the same image again, or withdraw the release and run 'updatectl release repair' once more", strings.Join(lost, ", "))
		}
		return nil
	})
}

// dropLost takes the lost deltas and downloads out of a manifest. It returns what else releases have
// lost, unless they are withdrawn: those count as pruned.
func (r *Repository) dropLost(m *manifest.Manifest) (lost []string, err error) {
	for platform, release := range m.All() {
		version := release.Image.Version
		if _, pruned := m.FindPruned(platform, version); pruned {
			continue
		}
		essentials := r.lostEssentials(*release)
		if len(essentials) > 0 && release.Withdrawn != "" {
			m.Pruned = append(m.Pruned, manifest.Pruned{Platform: platform, Version: version, RootHash: release.Image.RootHash, Offered: release.FirstOffered()})
			*release = withoutDeltas(*release)
			continue
		}
		for _, essential := range essentials {
			lost = append(lost, essential+" of "+Name(platform, version))
		}
		release.Payloads = slices.DeleteFunc(release.Payloads, func(p manifest.Payload) bool {
			isLost := p.From != "" && !r.hasPayload(p)
			if isLost {
				r.logf("%s is lost, so nodes take the full payload", p.Path)
			}
			return isLost
		})
		if err := r.dropLostFiles(release); err != nil {
			return nil, err
		}
	}
	return lost, nil
}

// lostEssentials names what nodes cannot do without. An extension stays listed, since the root names it.
func (r *Repository) lostEssentials(release manifest.Release) (lost []string) {
	if full, _ := release.Payload(""); !r.hasPayload(full) {
		lost = append(lost, "the full payload")
	}
	for _, f := range release.Files {
		if f.IsExtension() && !r.has(f.Path(), f.Size, f.SHA256) {
			lost = append(lost, f.Name)
		}
	}
	return lost
}

// dropLostFiles writes the checksums of the files that remain. publish signs them.
func (r *Repository) dropLostFiles(release *manifest.Release) error {
	isLost := func(f manifest.File) bool { return !f.IsExtension() && !r.has(f.Path(), f.Size, f.SHA256) }
	if !slices.ContainsFunc(release.Files, isLost) {
		return nil
	}
	release.Files = slices.DeleteFunc(release.Files, func(f manifest.File) bool {
		if f.Name == checksumsFile || f.Name == signatureFile {
			return true
		}
		lost := isLost(f)
		if lost {
			r.logf("%s of %s is lost, and no longer offered", f.Name, release.Image.Version)
		}
		return lost
	})
	if !hasDownloads(*release) {
		return nil
	}
	sums := checksums(release.Files)
	f := describeBytes(checksumsFile, sums)
	release.Files = append(release.Files, f)
	return r.write(f.Path(), sums)
}
