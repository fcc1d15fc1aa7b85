package updatectl

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

const (
	releaseTimeLayout   = "2006-01-02 15:04 MST"
	releaseExpiryNotice = 30 * 24 * time.Hour
	// releaseDetailedChanges is how many releases of a list show their changes one by one.
	releaseDetailedChanges = 3
)

func (r releaseCall) list() error {
	format := r.flags.String("output")
	if format != "text" && format != "json" {
		return cli.Usagef("cannot print the format %q: use text or json", format)
	}
	if format == "json" && len(r.operands) > 0 {
		return cli.Usagef("cannot print one release as JSON: leave out the version")
	}
	if len(r.operands) > 0 {
		return r.showRelease(r.operands[0], nil)
	}
	return r.show(func(s release.Summary) error {
		if format == "json" {
			return json.NewEncoder(r.Out).Encode(s)
		}
		return r.printAll(s)
	})
}

func (r releaseCall) printAll(s release.Summary) error {
	releases := listReleases(s.Manifest, "")
	if err := r.printReleases(releases); err != nil {
		return err
	}
	for i, item := range releases {
		r.printChanges(item, i < releaseDetailedChanges)
	}
	r.printf("\n")
	return r.printRoles(s)
}

// A listedRelease is a release with the manifest that its nodes see.
type listedRelease struct {
	manifest.Release
	platform manifest.Platform
	siblings manifest.Manifest
	pruned   bool
}

func (l listedRelease) name() string { return release.Name(l.platform, l.Image.Version) }

// listReleases returns the releases with a version, or for "" all of them, the newest first.
func listReleases(m manifest.Manifest, version string) (releases []listedRelease) {
	for platform, item := range m.All() {
		if version == "" || version == item.Image.Version {
			_, pruned := m.FindPruned(platform, item.Image.Version)
			releases = append(releases, listedRelease{Release: *item, platform: platform, siblings: m.For(platform), pruned: pruned})
		}
	}
	slices.SortStableFunc(releases, func(a, b listedRelease) int { return esp.CompareVersions(b.Image.Version, a.Image.Version) })
	return releases
}

// show prints the repository as it is now. Expired metadata makes the command fail, so that
// a scheduled refresh that no longer suffices is noticed.
func (r releaseCall) show(print func(release.Summary) error) error {
	s, err := release.Read(r.repo.Dir)
	if err != nil {
		return err
	}
	for _, role := range s.Roles {
		renew, offline := "updatectl release refresh", role.Name == "root" || role.Name == "targets"
		if offline {
			renew += " --" + role.Name
		}
		if left := time.Until(role.Expires); left < 0 {
			r.Warn(fmt.Errorf("nodes cannot update: the %s metadata has expired; run '%s'", role.Name, renew))
		} else if offline && left < releaseExpiryNotice {
			r.repo.Log(fmt.Sprintf("warning: the %s metadata expires on %s; run '%s'", role.Name, role.Expires.Format(releaseTimeLayout), renew))
		}
	}
	return print(s)
}

// showRelease prints the result of a change to a release, unless the change failed.
func (r releaseCall) showRelease(version string, err error) error {
	if err != nil {
		return err
	}
	return r.show(func(s release.Summary) error {
		releases := listReleases(s.Manifest, version)
		if len(releases) == 0 {
			return fmt.Errorf("cannot find the release %q: see 'updatectl release list'", version)
		}
		if err := r.printReleases(releases); err != nil {
			return err
		}
		for _, item := range releases {
			r.printChanges(item, true)
		}
		for _, item := range releases {
			r.printf("%s", describeSchedule(item, time.Now()))
		}
		return nil
	})
}

// printReleases has a column for the platform only where it would not be the same in every row.
func (r releaseCall) printReleases(releases []listedRelease) error {
	withPlatform := slices.ContainsFunc(releases, func(l listedRelease) bool { return l.platform != manifest.DefaultPlatform })
	row := func(version, platform string, rest ...string) []string {
		if withPlatform {
			return append([]string{version, platform}, rest...)
		}
		return append([]string{version}, rest...)
	}
	rows := [][]string{row("VERSION", "PLATFORM", "FULL", "DELTAS FROM", "CHANNELS")}
	for _, item := range releases {
		version := item.Image.Version
		if item.Required {
			version += " (required)"
		}
		if item.Development {
			version += " (development)"
		}
		rows = append(rows, row(version, string(item.platform), item.fullSize(), item.deltas(), item.channels()))
	}
	return r.printTable(rows, "DELTAS FROM")
}

func (l listedRelease) fullSize() string {
	if l.pruned {
		return "pruned"
	}
	full, _ := l.Payload("")
	return size.HumanSI(uint64(full.Info.Size)) + "B"
}

func (l listedRelease) deltas() string {
	var deltas []string
	for _, p := range l.Payloads {
		if p.From == "" {
			continue
		}
		source := p.From[:12]
		if i := slices.IndexFunc(l.siblings.Releases, func(r manifest.Release) bool { return r.Image.RootHash == p.From }); i >= 0 {
			source = l.siblings.Releases[i].Image.Version
		}
		deltas = append(deltas, fmt.Sprintf("%s (%sB)", source, size.HumanSI(uint64(p.Info.Size))))
	}
	return cmp.Or(strings.Join(deltas, ", "), "-")
}

// rollbackTargets returns where the release's nodes go now: a target may have been withdrawn since.
func (l listedRelease) rollbackTargets() []string {
	if l.Rollback == nil {
		return nil
	}
	var versions []string
	for channel := range l.Rollback.To {
		target, found := l.siblings.RollbackTarget(l.Image.Version, channel)
		if found {
			versions = append(versions, target.Image.Version)
		}
	}
	slices.SortFunc(versions, esp.CompareVersions)
	return slices.Compact(versions)
}

func (l listedRelease) channels() string {
	targets := l.rollbackTargets()
	if len(targets) > 0 {
		return fmt.Sprintf("withdrawn: %s (rolled back to %s)", l.Withdrawn, strings.Join(targets, " and "))
	}
	if l.Withdrawn != "" {
		return "withdrawn: " + l.Withdrawn
	}
	names := slices.Sorted(maps.Keys(l.Channels))
	channels := lists.Map(names, func(name string) string { return name + releaseProgress(l.Channels[name], time.Now()) })
	return cmp.Or(strings.Join(channels, ", "), "-")
}

func (r releaseCall) printChanges(item listedRelease, detailed bool) {
	if ids := item.Vulnerabilities(); len(ids) > 0 {
		r.printf("\n%s is vulnerable to %s\n", item.name(), strings.Join(ids, ", "))
	}
	if item.Changes == nil {
		return
	}
	r.printf("\nchanged in %s since %s: %s\n", item.name(), item.Changes.Since, item.Changes.Summary())
	if detailed {
		for _, change := range slices.Concat(item.Changes.Packages, item.Changes.Modules) {
			r.printf("  %s\n", change)
		}
	}
}

func releaseProgress(rollout manifest.Rollout, now time.Time) string {
	switch percent := rollout.Percent(now); {
	case rollout.Paused:
		return fmt.Sprintf(" (paused at %.1f%%)", percent)
	case now.Before(rollout.Start):
		return " (starts " + rollout.Start.Format(releaseTimeLayout) + ")"
	case percent < 100:
		return fmt.Sprintf(" (%.1f%%)", percent)
	}
	return ""
}

func (r releaseCall) printRoles(s release.Summary) error {
	rows := [][]string{{"ROLE", "EXPIRES", "THRESHOLD", "KEYS"}}
	for _, role := range s.Roles {
		threshold := fmt.Sprintf("%d of %d", role.Threshold, len(role.Keys))
		rows = append(rows, []string{role.Name, role.Expires.Format(releaseTimeLayout), threshold, strings.Join(role.Keys, " ")})
	}
	return r.printTable(rows)
}

func (r releaseCall) printTable(rows [][]string, optional ...string) error {
	_, err := r.Out.WriteString(table(rows, optional...))
	return err
}

// printf leaves write errors to the final flush of Out.
func (r releaseCall) printf(format string, args ...any) { _, _ = fmt.Fprintf(r.Out, format, args...) }
