package main

import (
	"fmt"
	"go/version"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// maxScans limits how often the fix of one vulnerability is searched for further ones.
const maxScans = 4

// goFixes are what one run knows of the Go code. No failure to get a fix holds back a release.
type goFixes struct {
	*job
	checkout        goUpdates                       // only the host's toolchain
	shipped         map[manifest.Platform]goUpdates // in each platform's last release
	wanted          goUpdates                       // all of those and today's, as far as they build
	broken          []goUpdates                     // that do not build
	vulnerabilities []vulnerability
	cannotScan      bool
	failures        []error
}

func (j *job) findGoFixes() (*goFixes, error) {
	j.step("Looking for fixes of Go and its modules")
	toolchain, err := j.output("go", "env", "GOVERSION")
	if err != nil {
		return nil, err
	}
	f := &goFixes{job: j, checkout: parseUpdates(toolchain, nil), shipped: map[manifest.Platform]goUpdates{}}
	if err := j.at(f.readShipped); err != nil {
		return nil, err
	}
	if err := checkGoSupport(toolchain, time.Now()); err != nil {
		f.failures = append(f.failures, err)
	}
	fixes := f.scan(f.checkout)
	f.wanted = f.checkout
	for _, platform := range f.settings.Platforms {
		f.wanted = f.extend(f.wanted, f.shipped[platform].each())
	}
	f.wanted = f.extend(f.wanted, slices.Insert(fixes, 0, f.newestPatch())) // a fix may need it
	// A fixed version may have a vulnerability of its own.
	scanned := f.checkout
	for scans := 1; scans < maxScans && !maps.Equal(f.wanted.modules, scanned.modules); scans++ {
		scanned = f.wanted
		f.wanted = f.extend(f.wanted, f.scan(scanned))
	}
	return f, nil
}

// readShipped keeps a fix in later releases, also on a day when the database cannot be reached.
func (f *goFixes) readShipped(published release.Summary) error {
	for _, platform := range f.settings.Platforms {
		f.shipped[platform] = f.checkout
		last := lastOnBeta(published.Manifest, platform)
		if !hasFile(last, provenanceFile) {
			continue
		}
		built, err := f.readParameters(f.settings, platform, last.Image.Version)
		if err != nil {
			f.failures = append(f.failures, fmt.Errorf("cannot tell which fixes %s has: %w", release.Name(platform, last.Image.Version), err))
			continue
		}
		f.shipped[platform] = f.checkout.with(parseUpdates(built.Go, built.Modules))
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

func (f *goFixes) newestPatch() goUpdates {
	series := strings.TrimPrefix(version.Lang(f.checkout.toolchain), "go")
	newest, err := f.output("go", "list", "-m", "-f", "{{.Version}}", "go@"+series)
	if err != nil {
		f.failures = append(f.failures, fmt.Errorf("cannot look for a patch release of Go %s: %w", series, err))
	}
	return goUpdates{toolchain: "go" + newest}
}

// scan returns, for each vulnerability that a build with these updates reaches, the least update of its module.
func (f *goFixes) scan(updates goUpdates) (fixes []goUpdates) {
	if f.cannotScan {
		return nil
	}
	found, err := f.scanWith(updates)
	if err != nil {
		f.cannotScan = true
		f.failures = append(f.failures, fmt.Errorf("cannot look for vulnerabilities: %w", err), f.at(f.recallVulnerabilities))
	}
	for _, v := range found {
		f.vulnerabilities = addVulnerability(f.vulnerabilities, v)
		if v.module != standardLibrary && v.fixed != "" {
			fixes = append(fixes, goUpdates{modules: map[string]string{v.module: v.fixed}})
		}
	}
	return fixes
}

// recallVulnerabilities takes those of the last releases, so that the next does not pass for free of them.
func (f *goFixes) recallVulnerabilities(published release.Summary) error {
	for _, platform := range f.settings.Platforms {
		last := lastOnBeta(published.Manifest, platform)
		for _, id := range last.Vulnerabilities() {
			record, err := f.download(f.settings, platform, last.Image.Version, id+manifest.AdvisorySuffix)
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

func (f *goFixes) scanWith(updates goUpdates) ([]vulnerability, error) {
	if err := f.takeUpdates(updates); err != nil {
		return nil, err
	}
	report, err := f.output("go", "run", "./scripts/update/outdated", "-json", "-db", os.Getenv("VULNDB"))
	if err != nil {
		return nil, err
	}
	return readVulnerabilities(strings.NewReader(report))
}

// extend adds updates to those that are known to build. It leaves out each that breaks the build, so
// that it holds back no other.
func (f *goFixes) extend(taken goUpdates, updates []goUpdates) goUpdates {
	updates = slices.DeleteFunc(updates, func(u goUpdates) bool { return slices.ContainsFunc(f.broken, u.equal) })
	all := taken
	for _, u := range updates {
		all = all.with(u)
	}
	if next, err := f.try(taken, all); err == nil {
		return next
	}
	for _, u := range updates {
		next, err := f.try(taken, taken.with(u))
		if err != nil {
			f.broken = append(f.broken, u)
			f.failures = append(f.failures, fmt.Errorf("cannot build with %s: %w", u, err))
			continue
		}
		taken = next
	}
	return taken
}

// try builds with next, unless that adds nothing to taken. It returns what the checkout needs of next.
func (f *goFixes) try(taken, next goUpdates) (goUpdates, error) {
	if err := f.restoreModules(); err != nil {
		return next, err
	}
	next, err := next.beyondCheckout()
	if err != nil || next.equal(taken) {
		return next, err
	}
	f.terminal.Logf("building with %s", next)
	if err := f.takeUpdates(next); err != nil {
		return next, err
	}
	return next, f.command("go", "build", "-ldflags=-s", "-o", os.DevNull, ".")
}
