package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// findGoFixes also returns the updates in each platform's last release. Later releases keep them, also
// on a day when the database cannot be reached.
func (j *job) findGoFixes() (*goFixes, map[manifest.Platform]goUpdates, error) {
	f, err := j.newGoFixes()
	if err != nil {
		return nil, nil, err
	}
	shipped := map[manifest.Platform]goUpdates{}
	var earlier []goUpdates
	err = j.at(func(published release.Summary) error {
		for _, platform := range j.settings.Platforms {
			shipped[platform] = f.checkout.with(j.readShipped(f, published, platform))
			earlier = append(earlier, shipped[platform])
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	f.search(f.checkout, earlier...)
	if f.cannotScan {
		err := j.at(func(published release.Summary) error { return j.recallVulnerabilities(f, published) })
		f.failures = append(f.failures, err)
	}
	return f, shipped, nil
}

// readShipped returns the updates in a platform's last release. If it cannot tell, it adds to f.failures.
func (j *job) readShipped(f *goFixes, published release.Summary, platform manifest.Platform) goUpdates {
	last := lastOnBeta(published.Manifest, platform)
	if !hasFile(last, provenanceFile) {
		return goUpdates{}
	}
	built, err := j.readParameters(j.settings, platform, last.Image.Version)
	if err != nil {
		f.failures = append(f.failures, fmt.Errorf("cannot tell which fixes %s has: %w", release.Name(platform, last.Image.Version), err))
		return goUpdates{}
	}
	return parseUpdates(built.Go, built.Modules)
}

// recallVulnerabilities takes those of the last releases, so that the next does not pass for free of them.
func (j *job) recallVulnerabilities(f *goFixes, published release.Summary) error {
	for _, platform := range j.settings.Platforms {
		last := lastOnBeta(published.Manifest, platform)
		for _, id := range last.Vulnerabilities() {
			record, err := j.download(j.settings, platform, last.Image.Version, id+manifest.AdvisorySuffix)
			if err != nil {
				return err
			}
			for _, v := range inRecord(id, record) {
				f.vulnerabilities = addVulnerability(f.vulnerabilities, v)
			}
		}
	}
	return nil
}

// lastOnBeta returns the zero value if there is none that is not withdrawn.
func lastOnBeta(m manifest.Manifest, platform manifest.Platform) (last manifest.Release) {
	for _, r := range lineOf(m.For(platform).Releases, beta) {
		if r.Withdrawn == "" {
			last = r
		}
	}
	return last
}

func hasFile(r manifest.Release, suffix string) bool {
	return slices.ContainsFunc(r.Files, func(f manifest.File) bool { return strings.HasSuffix(f.Name, suffix) })
}
