package release

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
)

// nextRootFile holds a signed root until it is published. It is kept beside the keys: a
// root that a crash abandons must never become public, or the chain would fork.
const nextRootFile = "next-root.json"

// RotateWith replaces the keys of roles and revokes the old ones. It takes a threshold of root
// keys, and the snapshot and timestamp keys unless it replaces them.
// The Ceremony may be nil.
func (r *Repository) RotateWith(roles []string, q Quorum, c *Ceremony) error {
	roles = slices.Compact(slices.Sorted(slices.Values(roles)))
	if len(roles) == 0 || slices.ContainsFunc(roles, func(role string) bool { return !slices.Contains(Roles(), role) }) {
		return fmt.Errorf("cannot rotate %q: the roles are root, targets, snapshot and timestamp", roles)
	}
	if q != (Quorum{}) && !slices.Contains(roles, metadata.ROOT) {
		return errors.New("cannot change the number or threshold of root keys without rotating root")
	}
	if err := c.check(roles, 0); err != nil {
		return err
	}
	return r.locked(func(s *state) error {
		rootRole := s.root.Signed.Roles[metadata.ROOT]
		quorum, err := c.quorum(q, Quorum{Keys: len(rootRole.KeyIDs), Threshold: rootRole.Threshold})
		if err != nil {
			return err
		}
		var keys signers
		if !c.requests() {
			keys, err = r.outgoingKeys(s.root, roles, append(onlineRoles(), metadata.ROOT))
			if err != nil {
				return err
			}
		}
		if err := r.Keys.replace(s.root, roles, quorum.Keys, c.publicKeys()); err != nil {
			return err
		}
		rootRole.Threshold = quorum.Threshold
		s.root.Signed.Version++
		if c.requests() {
			return r.writeRequest(s.root, c.Request)
		}
		if err := r.addIncomingKeys(keys, s.root, roles); err != nil {
			return err
		}
		return r.publishRoot(s, keys, 0)
	})
}

// outgoingKeys unlocks the current keys of the roles that are rotated or needed. A key that is
// being replaced signs once more, unless it is lost, so that the new metadata is valid under
// both roots. Nothing can stand in for the root keys.
func (r *Repository) outgoingKeys(root *rootMetadata, rotated, needed []string) (keys signers, err error) {
	keys = signers{}
	for _, role := range Roles() {
		replaced := slices.Contains(rotated, role)
		if !replaced && !slices.Contains(needed, role) {
			continue
		}
		keys[role], err = r.Keys.signers(root, role)
		switch {
		case err == nil:
		case role == metadata.ROOT || !replaced:
			return nil, err
		case !errors.Is(err, errMissingKey):
			return nil, fmt.Errorf("%w; move the file away to rotate without it", err)
		}
	}
	return keys, nil
}

// publishRoot publishes s.root, AFTER the other metadata that is valid under it.
func (r *Repository) publishRoot(s *state, keys signers, lifetime time.Duration) error {
	s.root.Signed.Expires = r.now().Add(rootLifetime)
	data, err := sign(s.root, keys[metadata.ROOT])
	if err != nil {
		return err
	}
	return r.publishSignedRoot(s, data, keys, lifetime)
}

func (r *Repository) publishSignedRoot(s *state, data []byte, keys signers, lifetime time.Duration) error {
	if err := atomicfile.Write(r.besideKeys(nextRootFile), data, 0o644); err != nil {
		return err
	}
	err := r.publish(s, keys, lifetime, rootFiles(s.root.Signed.Version, data)...)
	if err == nil {
		err = r.trustNextRoot()
	}
	if err != nil {
		return fmt.Errorf("%w; keep every file in %s until 'updatectl release refresh' has shown which keys are in use", err, r.Keys.Dirs[0])
	}
	return nil
}

func rootFiles(version int64, data []byte) []file {
	return []file{{tufclient.MetadataFile(metadata.ROOT, version), data}, {RootFile, data}}
}

func (r *Repository) trustNextRoot() error {
	if err := os.Rename(r.besideKeys(nextRootFile), r.besideKeys(RootFile)); err != nil {
		return fmt.Errorf("cannot update the trusted root: %w", err)
	}
	return atomicfile.SyncDir(r.Keys.Dirs[0])
}

// recoverRoot completes an interrupted publishRoot if there is no way back: the root is
// public, or the metadata is valid only under it. Otherwise the old keys stay in use, because
// whoever saw the rotation fail has no reason to keep the new ones.
func (r *Repository) recoverRoot() error {
	data, err := os.ReadFile(r.besideKeys(nextRootFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return fmt.Errorf("cannot complete an interrupted rotation: %w", err)
	}
	s, err := load(r.Dir, data)
	if err != nil || !slices.Equal(s.rootData, data) {
		return nil // the next rotation overwrites the file
	}
	version := s.root.Signed.Version
	published, err := os.ReadFile(filepath.Join(r.Dir, tufclient.MetadataFile(metadata.ROOT, version)))
	if !errors.Is(err, fs.ErrNotExist) && !slices.Equal(published, data) {
		return err
	}
	if published == nil {
		if _, err := r.loadTrusted(); err == nil {
			r.logf("abandoning the interrupted publication of root %d; no key was replaced", version)
			return os.Remove(r.besideKeys(nextRootFile))
		}
	}
	r.logf("completing the interrupted publication of root %d", version)
	if _, err := r.commit(change{files: rootFiles(version, data)}); err != nil {
		return err
	}
	return r.trustNextRoot()
}
