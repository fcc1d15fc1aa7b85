package main

import (
	"errors"
	"fmt"
	"go/version"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// maxScans limits how often the fix of one vulnerability is searched for further ones.
const maxScans = 4

// pinPackages takes Debian's fixes into the locks. It never lowers a version unless DOWNGRADE= names it.
func (r *run) pinPackages() error {
	r.step("Pinning Debian's current packages")
	return r.command("go", "run", "./scripts/image", "lock")
}

// goFixes are what one run knows of the Go code. No failure to get a fix holds back a release.
type goFixes struct {
	*run
	checkout        goUpdates   // only the host's toolchain
	wanted          goUpdates   // those of earlier releases and today's, as far as they build
	broken          []goUpdates // that do not build
	vulnerabilities []vulnerability
	cannotScan      bool
	failures        []error
}

func (r *run) newGoFixes() (*goFixes, error) {
	r.step("Looking for fixes of Go and its modules")
	toolchain, err := r.output("go", "env", "GOVERSION")
	if err != nil {
		return nil, err
	}
	f := &goFixes{run: r, checkout: parseUpdates(toolchain, nil)}
	if err := checkGoSupport(toolchain, time.Now()); err != nil {
		f.failures = append(f.failures, err)
	}
	return f, nil
}

// search sets f.wanted. It begins with updates that are taken in any case. To those it adds the earlier
// ones, Go's newest patch release, and the least update of each module that has a known vulnerability.
func (f *goFixes) search(start goUpdates, earlier ...goUpdates) {
	fixes := f.scan(start)
	f.wanted = start
	for _, updates := range earlier {
		f.wanted = f.extend(f.wanted, updates.each())
	}
	f.wanted = f.extend(f.wanted, slices.Insert(fixes, 0, f.newestPatch())) // a fix may need it
	// A fixed version may have a vulnerability of its own.
	scanned := start
	for scans := 1; scans < maxScans && !maps.Equal(f.wanted.modules, scanned.modules); scans++ {
		scanned = f.wanted
		f.wanted = f.extend(f.wanted, f.scan(scanned))
	}
}

// checkRemaining names the vulnerabilities that a build with these updates still has. It fails for those that have a fix.
func (f *goFixes) checkRemaining(taken goUpdates) error {
	var failures []error
	for _, v := range f.vulnerabilities {
		updated := taken.modules[v.module]
		if v.module == standardLibrary {
			updated = taken.toolchain
		}
		switch {
		case updated != "" && !v.affects(updated):
		case v.fixed == "":
			f.terminal.Logf("WARNING: the binary has %s, for which %s has no fix yet", v.id, v.module)
		default:
			failures = append(failures, fmt.Errorf("cannot take the fix of %s: it needs %s %s", v.id, v.module, v.fixed))
		}
	}
	return errors.Join(failures...)
}

func (f *goFixes) newestPatch() goUpdates {
	if f.chosenGo != "" {
		f.terminal.Logf("Go gets no patch release, because GOTOOLCHAIN names %s.", f.chosenGo)
		return goUpdates{}
	}
	series := strings.TrimPrefix(version.Lang(f.checkout.toolchain), "go")
	newest, err := f.output("go", "list", "-m", "-f", "{{.Version}}", "go@"+series)
	if err != nil {
		f.failures = append(f.failures, fmt.Errorf("cannot look for a patch release of Go %s: %w", series, err))
	}
	return goUpdates{toolchain: "go" + newest}
}

// scan returns, for each vulnerability that a build with these updates has, the least update of its module.
func (f *goFixes) scan(updates goUpdates) (fixes []goUpdates) {
	if f.cannotScan {
		return nil
	}
	found, err := f.scanWith(updates)
	if err != nil {
		f.cannotScan = true
		f.failures = append(f.failures, fmt.Errorf("cannot look for vulnerabilities: %w", err))
	}
	for _, v := range found {
		f.vulnerabilities = addVulnerability(f.vulnerabilities, v)
		if v.module != standardLibrary && v.fixed != "" {
			fixes = append(fixes, goUpdates{modules: map[string]string{v.module: v.fixed}})
		}
	}
	return fixes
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
	return next, f.buildOnTrial()
}

// buildOnTrial has the steps of `make build` that an update can break, and keeps nothing. initorder depends on the toolchain.
func (r *run) buildOnTrial() error {
	dir, err := os.MkdirTemp("", "corebox-trial-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // it has only the program
	program := filepath.Join(dir, "corebox")
	if err := r.command("go", "build", "-ldflags=-w", "-o", program, "."); err != nil {
		return err
	}
	return r.command("go", "run", "./scripts/initorder", program)
}
