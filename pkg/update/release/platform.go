package release

import (
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// A listing is one release among the others of its platform.
type listing struct {
	*manifest.Release // points into the whole manifest
	platform          manifest.Platform
	siblings          manifest.Manifest // what a node of the platform sees
}

// name is how messages refer to the release.
func (l listing) name() string { return Name(l.platform, l.Image.Version) }

// Name is a release's version, with its platform unless that is the default one.
func Name(platform manifest.Platform, version string) string {
	if platform == manifest.DefaultPlatform {
		return version
	}
	return fmt.Sprintf("%s for %s", version, platform)
}

// find returns a version's release for one platform, and then its signed twin, or for "" the
// release of each platform that has it.
func find(m *manifest.Manifest, only manifest.Platform, version string) ([]listing, error) {
	var found []listing
	for platform, release := range m.All() {
		selected := only == "" || only == platform || only == platform.Unsigned()
		if selected && release.Image.Version == version {
			found = append(found, listing{Release: release, platform: platform, siblings: m.For(platform)})
		}
	}
	switch {
	case len(found) > 0:
		return found, nil
	case only != "":
		return nil, fmt.Errorf("cannot find the release %q for %s: see 'updatectl release list'", version, only)
	}
	return nil, fmt.Errorf("cannot find the release %q: see 'updatectl release list'", version)
}

// findOffered is find without the withdrawn releases. It fails if that leaves none.
func findOffered(m *manifest.Manifest, only manifest.Platform, version string) ([]listing, error) {
	found, err := find(m, only, version)
	if err != nil {
		return nil, err
	}
	reason := found[0].Withdrawn
	found = slices.DeleteFunc(found, func(l listing) bool { return l.Withdrawn != "" })
	if len(found) == 0 {
		return nil, errWithdrawn(version, reason)
	}
	return found, nil
}

func errWithdrawn(version, reason string) error {
	return fmt.Errorf("cannot use %s: it was withdrawn (%s); publish a new version", version, reason)
}

// setReleases replaces the list of a platform's releases.
func setReleases(m *manifest.Manifest, platform manifest.Platform, releases []manifest.Release) {
	if platform == manifest.DefaultPlatform {
		m.Releases = releases
		return
	}
	if m.OtherPlatforms == nil {
		m.OtherPlatforms = map[manifest.Platform][]manifest.Release{}
	}
	m.OtherPlatforms[platform] = releases
}

// storedPayloads lists the payloads whose files the repository must have.
func storedPayloads(m manifest.Manifest) []manifest.Payload {
	var payloads []manifest.Payload
	for platform, release := range m.All() {
		if _, pruned := m.FindPruned(platform, release.Image.Version); !pruned {
			payloads = append(payloads, release.Payloads...)
		}
	}
	return payloads
}
