package release

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/secure-systems-lab/go-securesystemslib/cjson"
	"github.com/sigstore/sigstore/pkg/signature"
	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// How the timestamp lists the snapshot, and the snapshot the targets.
const (
	snapshotEntry = "snapshot.json"
	targetsEntry  = "targets.json"
)

// signers are unlocked keys by role.
type signers map[string][]signature.Signer

func (r *Repository) unlock(root *rootMetadata, roles ...string) (signers, error) {
	keys := signers{}
	return keys, r.addIncomingKeys(keys, root, roles)
}

// addIncomingKeys unlocks the keys that a root gives to roles.
func (r *Repository) addIncomingKeys(keys signers, root *rootMetadata, roles []string) error {
	for _, role := range roles {
		unlocked, err := r.Keys.signers(root, role)
		if err != nil {
			return err
		}
		keys[role] = append(keys[role], unlocked...)
	}
	return nil
}

// publish signs a new snapshot and timestamp and, given its key, new targets metadata for
// s.manifest. A lifetime of 0 is that of the previous timestamp. roots follow the timestamp.
func (r *Repository) publish(s *state, keys signers, lifetime time.Duration, roots ...file) error {
	if err := r.passOver(s); err != nil {
		return err
	}
	metadataFiles, signed, err := r.signMetadata(s, keys, lifetime)
	if err != nil {
		return err
	}
	site, err := r.siteChanges(s)
	if err != nil {
		return err
	}
	if len(roots) == 0 && !exists(filepath.Join(r.Dir, RootFile)) { // a lost copy, which takes no key to replace
		roots = []file{{RootFile, s.rootData}}
	}
	c := change{files: slices.Concat(metadataFiles, roots, site)}
	if signed.Targets == signed.Timestamp {
		c.needs = newFiles(s)
	}
	written, err := r.commit(c)
	if written < len(metadataFiles) {
		return err
	}
	r.remember(signed)
	if err != nil { // not wrapped, because no conflict may make it happen twice
		return fmt.Errorf("cannot finish a change that is already published; run 'updatectl release refresh': %v", err)
	}
	return nil
}

// newFiles lists what s.manifest refers to, and the published manifest does not.
func newFiles(s *state) []string {
	published, _ := manifest.Parse(s.manifestData) // a new repository has none
	old := contents(published)
	names := []string{s.manifestFile()}
	for name := range contents(s.manifest) {
		if _, found := old[name]; !found {
			names = append(names, name)
		}
	}
	return names
}

// contents returns the sizes of the payloads and downloads that a repository must have, by name.
func contents(m manifest.Manifest) map[string]int64 {
	sizes := map[string]int64{}
	for _, p := range storedPayloads(m) {
		sizes[tufclient.TargetFile(p.Path, p.Info.SHA256)] = p.Info.Size
	}
	for _, f := range storedFiles(m) {
		sizes[f.Path()] = f.Size
	}
	return sizes
}

// nextVersion follows the clock, so that a repository restored from a backup does not repeat numbers
// that nodes and caches have seen. It passes over those that an interrupted change has used.
func (r *Repository) nextVersion(s *state, now time.Time) int64 {
	version := max(now.Unix(), s.timestamp.Version+1, s.snapshot.Version+1, s.targets.Version+1, s.lastVersion+1)
	for r.holds(tufclient.MetadataFile(metadata.TARGETS, version)) || r.holds(tufclient.MetadataFile(metadata.SNAPSHOT, version)) {
		version++
	}
	return version
}

// signMetadata returns each file AFTER those that it refers to. It writes only the manifest and the
// signatures of checksums, whose names have their hashes.
func (r *Repository) signMetadata(s *state, keys signers, lifetime time.Duration) (files []file, signed lastSigned, err error) {
	now := r.now()
	// The previous timestamp may have been signed with a stolen key.
	if previous := s.timestamp.Expires.Sub(tufclient.SignedAt(s.timestamp.UnrecognizedFields)); validLifetime(previous) == nil {
		lifetime = cmp.Or(lifetime, previous)
	}
	expires := now.Add(cmp.Or(lifetime, defaultLifetime)).Truncate(time.Second)
	version := r.nextVersion(s, now)
	signedAt := map[string]any{tufclient.SignedField: now.Format(time.RFC3339)}

	snapshot := metadata.Snapshot(expires)
	snapshot.Signed.Version = version
	snapshot.Signed.Meta[targetsEntry] = s.snapshot.Meta[targetsEntry]
	if len(keys[metadata.TARGETS]) > 0 {
		if err := r.signChecksums(s, keys[metadata.TARGETS]); err != nil {
			return nil, signed, err
		}
		targets := metadata.Targets(now.Add(targetsLifetime))
		targets.Signed.Version, targets.Signed.UnrecognizedFields = version, signedAt
		targets.Signed.Targets, err = r.writeManifest(s)
		if err != nil {
			return nil, signed, err
		}
		data, err := sign(targets, keys[metadata.TARGETS])
		if err != nil {
			return nil, signed, err
		}
		s.targets = targets.Signed
		snapshot.Signed.Meta[targetsEntry] = entryFor(version, data)
		files = append(files, file{tufclient.MetadataFile(metadata.TARGETS, version), data})
	}
	snapshotData, err := sign(snapshot, keys[metadata.SNAPSHOT])
	if err != nil {
		return nil, signed, err
	}
	timestamp := metadata.Timestamp(expires)
	timestamp.Signed.Version, timestamp.Signed.UnrecognizedFields = version, signedAt
	timestamp.Signed.Meta[snapshotEntry] = entryFor(version, snapshotData)
	timestampData, err := sign(timestamp, keys[metadata.TIMESTAMP])
	files = append(files, file{tufclient.MetadataFile(metadata.SNAPSHOT, version), snapshotData}, file{tufclient.TimestampFile, timestampData})
	return files, lastSigned{Timestamp: version, Targets: snapshot.Signed.Meta[targetsEntry].Version, Manifest: s.manifest}, err
}

// writeManifest returns the targets: the manifest and, for other TUF clients, every payload.
func (r *Repository) writeManifest(s *state) (map[string]*metadata.TargetFiles, error) {
	if s.manifestData != nil {
		if err := s.checkKnownFields(); err != nil {
			return nil, err
		}
	}
	data, err := json.Marshal(s.manifest)
	if err := cmp.Or(s.manifest.Validate(), err); err != nil {
		return nil, fmt.Errorf("cannot publish the manifest: %w", err)
	}
	if len(data) > manifest.MaxSize {
		return nil, fmt.Errorf("cannot publish a manifest of %d bytes: nodes accept %d", len(data), manifest.MaxSize)
	}
	sum := sha256.Sum256(data)
	targets := map[string]*metadata.TargetFiles{manifest.Target: {Length: int64(len(data)), Hashes: metadata.Hashes{"sha256": sum[:]}}}
	for _, p := range storedPayloads(s.manifest) {
		hash, err := hex.DecodeString(p.Info.SHA256)
		if err != nil {
			return nil, err
		}
		targets[p.Path] = &metadata.TargetFiles{Length: p.Info.Size, Hashes: metadata.Hashes{"sha256": hash}}
	}
	return targets, r.write(tufclient.TargetFile(manifest.Target, hex.EncodeToString(sum[:])), data)
}

// entryFor returns the entry that refers to a version of metadata.
func entryFor(version int64, data []byte) *metadata.MetaFiles {
	sum := sha256.Sum256(data)
	return &metadata.MetaFiles{Version: version, Length: int64(len(data)), Hashes: metadata.Hashes{"sha256": sum[:]}}
}

func sign[T metadata.Roles](m *metadata.Metadata[T], keys []signature.Signer) ([]byte, error) {
	m.ClearSignatures()
	for _, key := range keys {
		if err := addSignature(m, key); err != nil {
			return nil, err
		}
	}
	return encode(m)
}

// addSignature replaces an earlier signature of the same key, since nodes refuse two. go-tuf's
// Sign would not, and would hide why an external signer has failed.
func addSignature[T metadata.Roles](m *metadata.Metadata[T], key signature.Signer) error {
	id, err := signerID(key)
	if err != nil {
		return err
	}
	message, err := cjson.EncodeCanonical(m.Signed)
	if err != nil {
		return err
	}
	signed, err := key.SignMessage(bytes.NewReader(message))
	if err != nil {
		return fmt.Errorf("cannot sign with the key %.12s: %w", id, err)
	}
	m.Signatures = slices.DeleteFunc(m.Signatures, func(s metadata.Signature) bool { return s.KeyID == id })
	m.Signatures = append(m.Signatures, metadata.Signature{KeyID: id, Signature: signed})
	return nil
}

func encode[T metadata.Roles](m *metadata.Metadata[T]) ([]byte, error) {
	data, err := m.ToBytes(true)
	return append(data, '\n'), err
}
