package release

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"
	"github.com/theupdateframework/go-tuf/v2/metadata/trustedmetadata"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

type rootMetadata = metadata.Metadata[metadata.RootType]

// state is what a repository publishes.
type state struct {
	root      *rootMetadata
	timestamp metadata.TimestampType
	snapshot  metadata.SnapshotType
	targets   metadata.TargetsType
	manifest  manifest.Manifest

	rootData, manifestData []byte
	roots                  []file // from the trusted one on
	files                  []file // the timestamp, and then each file that the one before names
	lastVersion            int64  // of any timestamp that the keys are known to have signed

	unpublished lastSigned // see findUnpublished
}

// A file has a name in the repository.
type file struct {
	name string
	data []byte
}

// hasRoot compares bytes, because anyone can add signatures to a root, and so give it other
// predecessors.
func (s *state) hasRoot(root []byte) bool {
	normal := func(data []byte) []byte {
		return bytes.Join(bytes.Fields(bytes.TrimPrefix(data, []byte("\ufeff"))), nil)
	}
	return slices.ContainsFunc(s.roots, func(f file) bool { return bytes.Equal(normal(f.data), normal(root)) })
}

// load verifies a repository from a trusted root. Unlike a node it accepts expired
// metadata, which a publisher must be able to renew.
func load(dir string, root []byte) (*state, error) {
	s, err := loadFrom(func(name string) ([]byte, error) { return os.ReadFile(filepath.Join(dir, name)) }, root)
	if err != nil {
		return nil, fmt.Errorf("cannot read the repository %s: %w", dir, err)
	}
	return s, nil
}

func loadFrom(read func(name string) ([]byte, error), root []byte) (s *state, err error) {
	defer tufclient.RecoverMalformed(&err)
	t, err := trustedmetadata.New(root)
	if err != nil {
		return nil, tufclient.Explain(RootFile, err)
	}
	t.RefTime = time.Time{}
	s = &state{rootData: root, files: []file{{tufclient.MetadataFile(metadata.ROOT, t.Root.Signed.Version), root}}}
	verify := func(name string, check func([]byte) error) error {
		data, err := read(name)
		if err != nil {
			return err
		}
		if err := check(data); err != nil {
			return tufclient.Explain(name, err)
		}
		s.files = append(s.files, file{name, data})
		return nil
	}
	for err == nil {
		err = verify(tufclient.MetadataFile(metadata.ROOT, t.Root.Signed.Version+1), func(data []byte) error {
			s.rootData = data
			_, err := t.UpdateRoot(data)
			return err
		})
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	s.roots, s.files = s.files, nil
	if err := verify(tufclient.TimestampFile, func(data []byte) error {
		_, err := t.UpdateTimestamp(data)
		return err
	}); err != nil {
		return nil, err
	}
	if err := verify(tufclient.MetadataFile(metadata.SNAPSHOT, t.Timestamp.Signed.Meta[snapshotEntry].Version), func(data []byte) error {
		_, err := t.UpdateSnapshot(data, false)
		return err
	}); err != nil {
		return nil, err
	}
	if err := verify(tufclient.MetadataFile(metadata.TARGETS, t.Snapshot.Signed.Meta[targetsEntry].Version), func(data []byte) error {
		_, err := t.UpdateTargets(data)
		return err
	}); err != nil {
		return nil, err
	}
	s.root, s.timestamp, s.snapshot, s.targets = t.Root, t.Timestamp.Signed, t.Snapshot.Signed, t.Targets[metadata.TARGETS].Signed
	if err := verify(s.manifestFile(), func(data []byte) error {
		s.manifestData = data
		return s.targets.Targets[manifest.Target].VerifyLengthHashes(data)
	}); err != nil {
		return nil, err
	}
	s.manifest, err = manifest.Parse(s.manifestData)
	return s, err
}

// loadPublic is load for commands that sign nothing, and so may trust the directory's own root.
func loadPublic(dir string) (*state, error) {
	if err := isRepository(dir); err != nil {
		return nil, err
	}
	root, err := os.ReadFile(filepath.Join(dir, tufclient.MetadataFile(metadata.ROOT, 1)))
	if err != nil {
		return nil, fmt.Errorf("cannot read the repository: %w; its publisher can run 'updatectl release repair'", err)
	}
	s, err := load(dir, root)
	if err != nil {
		return nil, fmt.Errorf("%w; its publisher can run 'updatectl release repair'", err)
	}
	return s, nil
}

func isRepository(dir string) error {
	if exists(filepath.Join(dir, tufclient.TimestampFile)) {
		return nil
	}
	if exists(filepath.Join(dir, tufclient.MetadataFile(metadata.ROOT, 1))) {
		return fmt.Errorf("cannot find a repository in %s: it has lost %s; its publisher can run 'updatectl release repair'", dir, tufclient.TimestampFile)
	}
	return fmt.Errorf("cannot find a repository in %s: 'updatectl release init' creates one", dir)
}

func (s *state) manifestFile() string {
	return tufclient.TargetFile(manifest.Target, s.targets.Targets[manifest.Target].Hashes["sha256"].String())
}

// checkKnownFields refuses a manifest from which encoding it again would drop something.
func (s *state) checkKnownFields() error {
	decoder := json.NewDecoder(bytes.NewReader(s.manifestData))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(new(manifest.Manifest)); err != nil {
		return fmt.Errorf("cannot change a manifest that a newer updatectl wrote: %w", err)
	}
	return nil
}

// A Summary is what a repository publishes, for people and for updateserver.
type Summary struct {
	manifest.Manifest
	Roles []Role `json:"roles"`
}

// A Role is one of TUF's four signers.
type Role struct {
	Name      string    `json:"name"`
	Expires   time.Time `json:"expires"`
	Threshold int       `json:"threshold"`
	Keys      []string  `json:"keys"` // file names
}

// Read checks a repository's metadata against its own root, ignoring expiry. It needs
// neither keys nor the lock.
func Read(dir string) (Summary, error) {
	s, err := loadPublic(dir)
	if err != nil {
		return Summary{}, err
	}
	roles := []Role{
		{Name: metadata.ROOT, Expires: s.root.Signed.Expires}, {Name: metadata.TARGETS, Expires: s.targets.Expires},
		{Name: metadata.SNAPSHOT, Expires: s.snapshot.Expires}, {Name: metadata.TIMESTAMP, Expires: s.timestamp.Expires},
	}
	for i, role := range roles {
		keys := s.root.Signed.Roles[role.Name]
		roles[i].Threshold = keys.Threshold
		for _, id := range keys.KeyIDs {
			roles[i].Keys = append(roles[i].Keys, KeyFile(role.Name, id))
		}
	}
	return Summary{s.manifest, roles}, nil
}
