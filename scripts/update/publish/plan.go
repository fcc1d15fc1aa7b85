package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
	"github.com/corebox-os/corebox/scripts/image/debian"
)

// A plan says which release follows which.
type plan struct {
	previous manifest.Release // what the channel's nodes run; zero if the platform has no release
	next     string
	named    bool // a person chose next, so it is published even if no component has changed
}

func (p plan) first() bool { return p.previous.Image.Version == "" }

// choose picks the previous release and the next version. treeVersion is that of the checkout.
func choose(m manifest.Manifest, o options, treeVersion string) (plan, error) {
	platform, err := o.platform()
	if err != nil {
		return plan{}, err
	}
	if !hasChannel(m, o.channel) {
		return plan{}, fmt.Errorf("cannot find the channel %q: use alpha, beta or stable, or one that has a release", o.channel)
	}
	if o.waves != "" {
		if _, err := manifest.ParseWaves(o.waves); err != nil {
			return plan{}, err
		}
	}
	p := plan{next: o.version, named: o.version != ""}
	var newest manifest.Release
	for _, r := range lineOf(m.For(platform).Releases, o.channel) {
		newest = r
		if r.Withdrawn == "" {
			p.previous = r
		}
	}
	if p.named || o.ifChanged != "" {
		p.next = cmp.Or(o.version, o.ifChanged)
		return p, checkNamed(m, platform, p.next, newest.Image.Version)
	}
	// Unattended, the next release would bring back whatever was wrong with this one.
	if newest.Withdrawn != "" || newest.Channels[o.channel].Paused {
		return p, fmt.Errorf("cannot follow %s, which is withdrawn or paused: once its fault is fixed, name the next version with VERSION=", newest.Image.Version)
	}
	p.next = treeVersion
	if newest.Image.Version != "" && esp.CompareVersions(treeVersion, newest.Image.Version) <= 0 {
		p.next = successor(newest.Image.Version)
	}
	if err := manifest.ValidVersion(p.next); err != nil {
		return p, err
	}
	for isTaken(m, platform, p.next) {
		p.next = successor(p.next)
	}
	return p, nil
}

// versionOfRun returns one that is above those of all platforms, so that a version is never built
// from two commits.
func versionOfRun(m manifest.Manifest, treeVersion string) (string, error) {
	next := treeVersion
	if err := manifest.ValidVersion(next); err != nil {
		return "", err
	}
	for _, platform := range m.Platforms() {
		for _, r := range lineOf(m.For(platform).Releases, beta) {
			if esp.CompareVersions(next, r.Image.Version) <= 0 {
				next = successor(r.Image.Version)
			}
		}
	}
	for slices.ContainsFunc(m.Platforms(), func(p manifest.Platform) bool { return isTaken(m, p, next) }) {
		next = successor(next)
	}
	return next, nil
}

func readTreeVersion() (string, error) {
	text, err := os.ReadFile("VERSION")
	return strings.TrimSpace(string(text)), err
}

// lineOf returns the releases of a channel, or all if it has none yet.
func lineOf(releases []manifest.Release, channel string) []manifest.Release {
	offered := slices.DeleteFunc(slices.Clone(releases), func(r manifest.Release) bool {
		_, ok := r.Channels[channel]
		return !ok
	})
	if len(offered) == 0 {
		return releases
	}
	return offered
}

func hasChannel(m manifest.Manifest, channel string) bool {
	for _, r := range m.All() {
		if _, ok := r.Channels[channel]; ok {
			return true
		}
	}
	return slices.Contains(release.Channels(), channel)
}

func checkNamed(m manifest.Manifest, platform manifest.Platform, version, newest string) error {
	if err := manifest.ValidVersion(version); err != nil {
		return err
	}
	if isTaken(m, platform, version) {
		return fmt.Errorf("cannot use the version %s: it has been published; 'updatectl release promote' offers it on another channel", version)
	}
	if newest != "" && esp.CompareVersions(version, newest) < 0 {
		return fmt.Errorf("cannot use the version %s: the channel has %s, so no node would install it", version, newest)
	}
	return nil
}

func isTaken(m manifest.Manifest, platform manifest.Platform, version string) bool {
	for other, r := range m.All() {
		if r.Image.Version == version && (other == platform || r.Withdrawn != "") {
			return true
		}
	}
	_, pruned := m.FindPruned(platform, version)
	return pruned
}

// successor raises the last number of a valid version: the patch level, or that of a pre-release.
func successor(version string) string {
	for !strings.Contains(version, "~") && strings.Count(version, ".") < 2 {
		version += ".0"
	}
	stem := strings.TrimRight(version, "0123456789")
	number, _ := strconv.Atoi(version[len(stem):]) // 0 if there is none, as in 1.0~rc
	return stem + strconv.Itoa(number+1)
}

// judge says whether an image with these changes is to be published. The lock alone cannot keep
// a package from going back, because the checkout's lock may be older than the last release.
func (p plan) judge(changes manifest.Changes, allowedDowngrades []string) (bool, error) {
	var lowered []string
	for _, c := range changes.Packages {
		updated := c.From != "" && c.To != ""
		if updated && !debian.Older(c.From, c.To) && !slices.Contains(allowedDowngrades, c.Name) {
			lowered = append(lowered, c.Name)
		}
	}
	if len(lowered) > 0 {
		return false, fmt.Errorf("cannot publish older packages than %s has: the mirror may be out of date; if Debian has withdrawn them, pass DOWNGRADE='%s'", changes.Since, strings.Join(lowered, " "))
	}
	return p.named || len(changes.Packages) > 0 || len(changes.Modules) > 0, nil
}
