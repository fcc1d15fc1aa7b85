package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

const (
	standardLibrary = "stdlib" // as a module's path, in OSV records and in the SBOM
	sbomSuffix      = ".spdx.json"
)

// A vulnerability is in code that is linked into the binary.
type vulnerability struct {
	id, module string
	fixed      string // the least version without it; "" if there is none
	record     json.RawMessage
}

// An osv is the part of an OSV record that says which versions are affected.
type osv struct {
	ID       string
	Affected []struct {
		Package struct{ Name string }
		Ranges  []struct{ Events []osvEvent }
	}
}

type osvEvent struct{ Introduced, Fixed string }

func addVulnerability(all []vulnerability, v vulnerability) []vulnerability {
	if slices.ContainsFunc(all, func(other vulnerability) bool { return other.id == v.id && other.module == v.module }) {
		return all
	}
	return append(all, v)
}

// readVulnerabilities reads govulncheck's stream of JSON messages, in which a record precedes its findings.
func readVulnerabilities(report io.Reader) (found []vulnerability, err error) {
	records, decoder := map[string]json.RawMessage{}, json.NewDecoder(report)
	for count := 0; ; count++ {
		var message struct {
			OSV     json.RawMessage
			Finding struct {
				OSV   string
				Fixed string `json:"fixed_version"`
				Trace []struct{ Module, Function string }
			}
		}
		err := decoder.Decode(&message)
		if errors.Is(err, io.EOF) && count > 0 {
			return found, nil
		}
		var record osv
		if err == nil && message.OSV != nil {
			err = json.Unmarshal(message.OSV, &record)
			records[record.ID] = message.OSV
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read govulncheck's report: %w", err)
		}
		// A finding without a function is of a module that is only required, or a package that is only imported.
		if f := message.Finding; len(f.Trace) > 0 && f.Trace[0].Function != "" {
			found = addVulnerability(found, vulnerability{id: f.OSV, module: f.Trace[0].Module, fixed: f.Fixed, record: records[f.OSV]})
		}
	}
}

// inRecord returns a vulnerability for each module of an OSV record, with the newest fix.
func inRecord(id string, text []byte) (all []vulnerability) {
	var record osv
	_ = json.Unmarshal(text, &record) // one that somebody has added by hand may name no module
	for _, affected := range record.Affected {
		v := vulnerability{id: id, module: affected.Package.Name, record: text}
		for _, r := range affected.Ranges {
			for _, e := range r.Events {
				v.fixed = e.Fixed
			}
		}
		all = append(all, v)
	}
	return all
}

// affects takes a version of the vulnerability's module, or of Go, as an SBOM has it.
func (v vulnerability) affects(version string) bool {
	var record osv
	_ = json.Unmarshal(v.record, &record) // readVulnerabilities has decoded it before
	version, _, _ = strings.Cut(version, " ")
	version = "v" + strings.TrimPrefix(strings.TrimPrefix(version, "go"), "v")
	for _, affected := range record.Affected {
		for _, r := range affected.Ranges {
			if affected.Package.Name == v.module && isInRange(version, r.Events) {
				return true
			}
		}
	}
	return false
}

// isInRange relies on the order of the events, which Go's database sorts.
func isInRange(version string, events []osvEvent) (inside bool) {
	reaches := func(bound string) bool { return bound == "0" || semver.Compare(version, "v"+bound) >= 0 }
	for _, e := range events {
		if e.Introduced != "" && reaches(e.Introduced) {
			inside = true
		}
		if e.Fixed != "" && reaches(e.Fixed) {
			inside = false
		}
	}
	return inside
}

// reportVulnerabilities lists them with every release whose SBOM has an affected version. It fails if a
// platform's last release has one that could be fixed.
func (j *job) reportVulnerabilities(all []vulnerability) error {
	if len(all) == 0 {
		return nil
	}
	return j.at(func(published release.Summary) error {
		var advisories []release.Advisory
		var failures []error
		for platform, r := range published.All() {
			found, err := j.vulnerabilitiesOf(platform, *r, all)
			failures = append(failures, err)
			version := r.Image.Version
			isLast := slices.Contains(j.settings.Platforms, platform) && version == lastOnBeta(published.Manifest, platform).Image.Version
			for _, v := range found {
				advisories = append(advisories, release.Advisory{Platform: platform, Version: version, ID: v.id, Record: v.record})
				switch {
				case isLast && v.fixed != "":
					failures = append(failures, fmt.Errorf("cannot ship the fix of %s in %s: it needs %s %s", v.id, release.Name(platform, version), v.module, v.fixed))
				case isLast:
					j.terminal.Logf("WARNING: %s has %s, for which %s has no fix yet", release.Name(platform, version), v.id, v.module)
				}
			}
		}
		return errors.Join(append(failures, j.signer.Advise(advisories))...)
	})
}

func (j *job) vulnerabilitiesOf(platform manifest.Platform, r manifest.Release, all []vulnerability) (found []vulnerability, err error) {
	if !hasFile(r, sbomSuffix) {
		return nil, nil
	}
	var sbom struct {
		Packages []struct{ Name, VersionInfo string }
	}
	text, err := j.download(j.settings, platform, r.Image.Version, sbomSuffix)
	if err == nil {
		err = json.Unmarshal(text, &sbom)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the SBOM of %s: %w", release.Name(platform, r.Image.Version), err)
	}
	for _, p := range sbom.Packages {
		for _, v := range all {
			if v.module == p.Name && v.affects(p.VersionInfo) {
				found = addVulnerability(found, v)
			}
		}
	}
	return found, nil
}
