package release

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// An Advisory says that a release has a vulnerability.
type Advisory struct {
	Platform manifest.Platform
	Version  string
	ID       string // such as GO-2026-1234
	Record   []byte // in the OSV format
}

// Advise lists vulnerabilities with their releases and with the signed copies of those. Nodes that
// run one then report them. It signs nothing if all are listed already.
func (r *Repository) Advise(advisories []Advisory) error {
	return r.locked(func(s *state) error {
		changed := false
		for platform, release := range s.manifest.All() {
			if _, pruned := s.manifest.FindPruned(platform, release.Image.Version); pruned {
				continue
			}
			for _, a := range advisories {
				applies := a.Platform == platform.Unsigned() && a.Version == release.Image.Version
				if !applies || slices.Contains(release.Vulnerabilities(), a.ID) {
					continue
				}
				if err := r.addAdvisory(release, a); err != nil {
					return err
				}
				changed = true
			}
		}
		if !changed {
			return nil
		}
		return r.publishManifest(s)
	})
}

func (r *Repository) addAdvisory(release *manifest.Release, a Advisory) error {
	f := describeBytes(a.ID+manifest.AdvisorySuffix, a.Record)
	if err := f.Validate(); err != nil {
		return err
	}
	release.Files = append(release.Files, f)
	return r.write(f.Path(), a.Record)
}
