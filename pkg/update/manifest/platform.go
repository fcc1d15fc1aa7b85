package manifest

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
)

// A Platform is an architecture and a flavour, such as "x86-64/metal". Each platform has
// releases of its own, and a node installs only those of the platform that it runs.
type Platform string

// DefaultPlatform is that of every image whose os-release names none.
const DefaultPlatform Platform = "x86-64/default"

const maxPlatformPart = 32

// PlatformOf reads ARCHITECTURE and VARIANT_ID from the text of an os-release file. A key
// that is absent has its value in DefaultPlatform.
func PlatformOf(osRelease []byte) (Platform, error) {
	var architecture, flavor string
	for line := range strings.Lines(string(osRelease)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch key {
		case "ARCHITECTURE":
			architecture = strings.Trim(value, `"'`)
		case "VARIANT_ID":
			flavor = strings.Trim(value, `"'`)
		}
	}
	architecture = cmp.Or(architecture, DefaultPlatform.Architecture())
	flavor = cmp.Or(flavor, DefaultPlatform.Flavor())
	return ParsePlatform(architecture + "/" + flavor)
}

// ParsePlatform accepts ARCHITECTURE/FLAVOR. Both parts are safe as names of files.
func ParsePlatform(text string) (Platform, error) {
	architecture, flavor, _ := strings.Cut(text, "/")
	if !isPlatformPart(architecture) || !isPlatformPart(flavor) {
		return "", fmt.Errorf("cannot use the platform %.70q: write it like x86-64/metal, with up to %d lower-case letters, digits, '.', '_' or '-' in each part", text, maxPlatformPart)
	}
	return Platform(text), nil
}

func isPlatformPart(part string) bool {
	return len(part) <= maxPlatformPart && ValidChannel(part) == nil
}

// Architecture is the part before the slash, in systemd's spelling.
func (p Platform) Architecture() string {
	architecture, _, _ := strings.Cut(string(p), "/")
	return architecture
}

// Flavor is the part after the slash.
func (p Platform) Flavor() string {
	_, flavor, _ := strings.Cut(string(p), "/")
	return flavor
}

// Signed is where a repository lists the releases of p that it also has with a signature for
// Secure Boot.
func (p Platform) Signed() Platform { return p.Unsigned() + signedSuffix }

// Unsigned undoes Signed.
func (p Platform) Unsigned() Platform { return Platform(strings.TrimSuffix(string(p), signedSuffix)) }

const signedSuffix = "-signed"

// For returns what a node of one platform may see: a manifest whose Releases are that
// platform's, and which has no others. It shares their memory with m. Call it ONCE, on a
// whole manifest: the result does not say which platform it is for.
func (m Manifest) For(p Platform) Manifest {
	if p == DefaultPlatform {
		return Manifest{Format: m.Format, Releases: m.Releases, Pruned: m.Pruned}
	}
	return Manifest{Format: m.Format, Releases: m.OtherPlatforms[p], Pruned: m.Pruned}
}

// Platforms lists the platforms that have releases, the default one first.
func (m Manifest) Platforms() []Platform {
	others := slices.Sorted(maps.Keys(m.OtherPlatforms))
	if len(m.Releases) == 0 {
		return others
	}
	return slices.Insert(others, 0, DefaultPlatform)
}

// All yields the releases of every platform. Changing one changes m.
func (m Manifest) All() iter.Seq2[Platform, *Release] {
	return func(yield func(Platform, *Release) bool) {
		for _, platform := range m.Platforms() {
			releases := m.For(platform).Releases
			for i := range releases {
				if !yield(platform, &releases[i]) {
					return
				}
			}
		}
	}
}

func (m Manifest) validateOtherPlatforms() error {
	for platform, releases := range m.OtherPlatforms {
		if _, err := ParsePlatform(string(platform)); err != nil {
			return err
		}
		if platform == DefaultPlatform {
			return fmt.Errorf("it lists %s among the other platforms", platform)
		}
		if err := validateReleases(releases); err != nil {
			return fmt.Errorf("platform %s: %w", platform, err)
		}
	}
	return nil
}
