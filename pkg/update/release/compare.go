package release

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// ErrOtherRepository means that a mirror and its supposed source have different first roots.
var ErrOtherRepository = errors.New("they are different repositories")

// FirstRoot returns the root that the oldest node of a repository's directory trusts.
func FirstRoot(dir string) ([]byte, error) {
	root, err := os.ReadFile(filepath.Join(dir, tufclient.MetadataFile(metadata.ROOT, 1)))
	if err != nil {
		return nil, fmt.Errorf("cannot find a repository in %s: %w", dir, err)
	}
	return root, nil
}

// Compare fails unless a mirror has the roots and the releases of its source. Each is a
// directory or a URL, and root may be nil for directories. The timestamps may differ. Verify
// checks the mirror's payloads against the hashes that Compare has found to be the source's.
func Compare(ctx context.Context, mirror, source string, root []byte) error {
	copied, err := loadLocation(ctx, mirror, root)
	if err != nil {
		return fmt.Errorf("cannot read the mirror: %w", err)
	}
	original, err := loadLocation(ctx, source, root)
	if err != nil {
		return fmt.Errorf("cannot read the source: %w", err)
	}
	if !bytes.Equal(copied.roots[0].data, original.roots[0].data) {
		return fmt.Errorf("cannot compare the mirror with the source: %w", ErrOtherRepository)
	}
	if found := differences(copied, original); len(found) > 0 {
		return fmt.Errorf("the mirror differs from the source: %s", strings.Join(found, "; "))
	}
	return nil
}

// loadLocation leaves it to its caller to establish trust in the first root.
func loadLocation(ctx context.Context, location string, root []byte) (*state, error) {
	client, err := openLocation(location, tufclient.Config{Root: root})
	if err != nil {
		return nil, err
	}
	defer func() { _ = client.Close() }()
	return loadWhole(ctx, client, nil)
}

func differences(mirror, source *state) (found []string) {
	if !bytes.Equal(mirror.rootData, source.rootData) {
		found = append(found, fmt.Sprintf("it has root %d, and the source root %d", mirror.root.Signed.Version, source.root.Signed.Version))
	}
	for platform, want := range source.manifest.All() {
		got, _ := mirror.manifest.For(platform).Find(want.Image.Version)
		if difference := releaseDifference(got, *want); difference != "" {
			found = append(found, fmt.Sprintf(difference, Name(platform, want.Image.Version)))
		}
	}
	sameTargets := mirror.targets.Version == source.targets.Version
	if !sameTargets || !bytes.Equal(mirror.manifestData, source.manifestData) {
		signed := func(s *state) string { return tufclient.SignedAt(s.targets.UnrecognizedFields).Format(time.RFC3339) }
		found = append(found, fmt.Sprintf("its releases were signed on %s, and the source's on %s", signed(mirror), signed(source)))
	}
	return found
}

// releaseDifference returns a format for the release's name, or "".
func releaseDifference(got, want manifest.Release) string {
	switch {
	case got.Image != want.Image:
		return "it lacks the release %s"
	case want.Withdrawn != "" && got.Withdrawn == "":
		return "it lacks the withdrawal of %s"
	case want.Rollback != nil && got.Rollback == nil:
		return "it lacks the rollback of %s"
	case !reflect.DeepEqual(got.Channels, want.Channels):
		return "it has another schedule for %s"
	}
	return ""
}
