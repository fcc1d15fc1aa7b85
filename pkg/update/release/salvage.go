package release

import (
	"cmp"
	"encoding/json"
	"errors"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// salvage returns the roots and the best manifest, without the metadata in between.
func (r *Repository) salvage() (*state, error) {
	s, err := r.salvageRoots()
	if err != nil {
		return nil, err
	}
	last, err := r.readLastSigned()
	if err != nil {
		return nil, err
	}
	s.timestamp, err = signedIn[metadata.TimestampType](r, s.root, metadata.TIMESTAMP, tufclient.TimestampFile)
	if err != nil {
		return nil, err
	}
	published, err := r.publishedTargets(s)
	if err != nil {
		return nil, err
	}
	held, err := r.heldManifests(s)
	if err != nil {
		return nil, err
	}
	s.lastVersion = max(s.lastVersion, last.Timestamp)
	best, err := chooseManifest(held, published, s.timestamp.Version, last)
	if err != nil {
		return nil, err
	}
	if best.Targets != published {
		r.logf("warning: the releases are as they were signed on %s; repeat any later change", time.Unix(best.Targets, 0).UTC().Format(time.RFC3339))
	}
	s.manifest = best.Manifest
	for _, other := range held {
		keepWithdrawals(&s.manifest, other.Manifest)
	}
	s.manifestData, err = json.Marshal(s.manifest)
	return s, err
}

// signedIn returns the content of a metadata file, or the zero value if that is missing or not signed
// for its role. A failure to read it is an error, because it must not pass for a loss.
func signedIn[T metadata.Roles](r *Repository, root *rootMetadata, role, name string) (content T, err error) {
	data, err := r.readFile(name)
	return signedContent[T](root, role, data), err
}

func signedContent[T metadata.Roles](root *rootMetadata, role string, data []byte) (content T) {
	defer tufclient.RecoverMalformed(new(error))
	m, err := new(metadata.Metadata[T]).FromBytes(data)
	if err != nil || root.VerifyDelegate(role, m) != nil {
		return content
	}
	return m.Signed
}

// publishedTargets returns the version of the targets metadata that nodes were last given. If the
// snapshot is lost or was overwritten, that is at most the timestamp's; without a timestamp it returns 0.
func (r *Repository) publishedTargets(s *state) (int64, error) {
	listed := s.timestamp.Meta[snapshotEntry]
	if listed == nil {
		return 0, nil
	}
	data, err := r.readFile(tufclient.MetadataFile(metadata.SNAPSHOT, listed.Version))
	targets := signedContent[metadata.SnapshotType](s.root, metadata.SNAPSHOT, data).Meta[targetsEntry]
	if targets == nil || listed.VerifyLengthHashes(data) != nil {
		return listed.Version, err
	}
	return targets.Version, nil
}

// heldManifests returns those of all valid targets metadata, the oldest first. It raises
// s.lastVersion above all metadata that a node may have seen.
func (r *Repository) heldManifests(s *state) (held []lastSigned, err error) {
	all, err := r.stored("metadata")
	if err != nil {
		return nil, err
	}
	for _, info := range all {
		number, kind, _ := strings.Cut(path.Base(info.Name), ".")
		if _, err := strconv.ParseInt(number, 10, 64); err != nil {
			continue
		}
		if kind == snapshotEntry {
			snapshot, err := signedIn[metadata.SnapshotType](r, s.root, metadata.SNAPSHOT, info.Name)
			if err != nil {
				return nil, err
			}
			s.lastVersion = max(s.lastVersion, snapshot.Version)
		}
		if kind != targetsEntry {
			continue
		}
		found, err := r.manifestOf(s, info.Name)
		if err != nil {
			return nil, err
		}
		s.lastVersion = max(s.lastVersion, found.Targets)
		if found.Manifest.Format != 0 {
			held = append(held, found)
		}
	}
	slices.SortFunc(held, func(a, b lastSigned) int { return cmp.Compare(a.Targets, b.Targets) })
	return held, nil
}

// manifestOf leaves the manifest zero if it is lost, and the version too if the metadata is.
func (r *Repository) manifestOf(s *state, name string) (found lastSigned, err error) {
	targets, err := signedIn[metadata.TargetsType](r, s.root, metadata.TARGETS, name)
	listed := targets.Targets[manifest.Target]
	if err != nil || listed == nil {
		return found, err
	}
	found.Targets = targets.Version
	signed := state{targets: targets}
	signed.manifestData, err = r.readFile(signed.manifestFile())
	if err != nil || listed.VerifyLengthHashes(signed.manifestData) != nil {
		return found, err
	}
	if err := signed.checkKnownFields(); err != nil {
		return found, err
	}
	found.Manifest, err = manifest.Parse(signed.manifestData)
	return found, err
}

// chooseManifest takes the newest, but none that the timestamp has passed over: an interrupted command
// has left that. One that is newer than the timestamp counts, because the timestamp may be an old copy.
// The keys' own record comes before anything that is not newer.
func chooseManifest(held []lastSigned, published, timestamp int64, last lastSigned) (lastSigned, error) {
	var best lastSigned
	for _, candidate := range held {
		wasPassedOver := candidate.Targets > published && candidate.Targets <= timestamp
		if !wasPassedOver || best.Targets == 0 {
			best = candidate
		}
	}
	switch {
	case best.Targets == 0 && last.Targets == 0:
		return best, errors.New("it holds no list of releases that these keys have signed: restore it from a mirror")
	case last.Targets >= best.Targets:
		return last, nil
	}
	keepWithdrawals(&best.Manifest, last.Manifest)
	return best, nil
}

func keepWithdrawals(m *manifest.Manifest, from manifest.Manifest) {
	for platform, release := range m.All() {
		other, _ := from.For(platform).Find(release.Image.Version)
		if other.Image == release.Image && other.Withdrawn != "" {
			release.Withdrawn = cmp.Or(release.Withdrawn, other.Withdrawn)
			release.Rollback = cmp.Or(release.Rollback, other.Rollback)
		}
	}
}
