// Package policy is what updateserver decides: which node is offered which release, and
// when failures halt a rollout. It has no I/O, clock or lock.
package policy

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/update/internal/plan"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// Settings are what an administrator sets for a group.
type Settings struct {
	Channel     string  `json:"channel"`
	MaxVersion  string  `json:"maxVersion"`  // nothing newer is offered; "" for no limit
	Percent     float64 `json:"percent"`     // of nodes that are offered each release
	MaxFailures int     `json:"maxFailures"` // failed nodes that halt a release; 0 never halts
	Timeout     string  `json:"timeout"`     // silence after installing that is a failure; "0" for never
	Paused      bool    `json:"paused"`
}

// A Group is the nodes that send its name as their Omaha track.
type Group struct {
	Name string `json:"name"`
	Settings
	Failures map[string]int `json:"failures,omitempty"` // failed nodes by version, since its last halt was lifted
}

// NewGroup returns a group with the default settings.
func NewGroup(name, channel string) *Group {
	return &Group{Name: name, Settings: Settings{Channel: channel, Percent: 100, MaxFailures: 3, Timeout: "6h"}}
}

// Validate checks the settings on their own, without a manifest.
func (s Settings) Validate() error {
	switch {
	case s.Channel == "":
		return errors.New("cannot have a group without a channel")
	case s.Percent < 0 || s.Percent > 100:
		return fmt.Errorf("cannot use percent %g: it must be from 0 to 100", s.Percent)
	case s.MaxFailures < 0:
		return errors.New("cannot use a negative maxFailures")
	}
	_, err := manifest.ParseDuration(s.Timeout)
	return cmp.Or(err, manifest.ValidChannel(s.Channel), manifest.ValidVersion(cmp.Or(s.MaxVersion, "0")))
}

// Halted says whether failures have stopped the rollout of a version.
func (g *Group) Halted(version string) bool {
	return g.MaxFailures > 0 && g.Failures[version] >= g.MaxFailures
}

// Resume lifts the halt of a version or, for "", the pause. A halt must be named, so that
// a repeated or late request cannot restart a release that failed meanwhile.
func (g *Group) Resume(version string) error {
	halted := slices.DeleteFunc(slices.Sorted(maps.Keys(g.Failures)), func(v string) bool { return !g.Halted(v) })
	switch {
	case g.Halted(version):
		delete(g.Failures, version)
	case version != "":
		return fmt.Errorf("cannot resume %q: it is not halted in group %s", version, g.Name)
	case !g.Paused && len(halted) > 0:
		return fmt.Errorf("cannot resume group %s: it is not paused; to lift a halt, add ?version= with one of %s", g.Name, halted)
	default:
		g.Paused = false
	}
	return nil
}

// newer returns the releases after a version, up to MaxVersion.
func (g *Group) newer(m manifest.Manifest, version string) []manifest.Release {
	upTo := func(version string) int {
		return sort.Search(len(m.Releases), func(i int) bool { return esp.CompareVersions(m.Releases[i].Image.Version, version) > 0 })
	}
	end := len(m.Releases)
	if g.MaxVersion != "" {
		end = upTo(g.MaxVersion)
	}
	return m.Releases[min(upTo(version), end):end]
}

// Releases returns those that the group may be offered, oldest first.
func (g *Group) Releases(m manifest.Manifest) (releases []manifest.Release) {
	for _, r := range g.newer(m, "~") { // "~" precedes every version
		if _, ok := r.Channels[g.Channel]; ok && r.Withdrawn == "" {
			releases = append(releases, r)
		}
	}
	return releases
}

// Offer returns the release that a node may install now, or why it may not; both are zero
// if it is up to date. It makes the choice that the node would make from the whole manifest,
// waves and rollbacks included, and the group can only hold that back.
func (g *Group) Offer(m manifest.Manifest, n *Node, now time.Time) (release manifest.Release, hold string) {
	m = m.For(n.ReleasePlatform())
	release, hold = g.offerNewer(m, n, now)
	target, recalled := m.RollbackTarget(n.Version, g.Channel)
	if !recalled || release.Image.Version != "" {
		return release, hold
	}
	// The percentage does not apply: it limits the nodes that try a release, not those that leave one.
	if hold := g.stopped(target.Image.Version); hold != "" {
		return manifest.Release{}, fmt.Sprintf("the rollback to %s waits: %s", target.Image.Version, hold)
	}
	return target, ""
}

// stopped says why no node of the group is offered a version, or is "".
func (g *Group) stopped(version string) string {
	switch {
	case g.Paused:
		return fmt.Sprintf("group %s is paused", g.Name)
	case g.Halted(version):
		return fmt.Sprintf("the rollout of %s to group %s is halted: it failed on %d of its nodes", version, g.Name, g.Failures[version])
	}
	return ""
}

func (g *Group) offerNewer(m manifest.Manifest, n *Node, now time.Time) (release manifest.Release, hold string) {
	position := func(version string) float64 { return plan.Position(n.ID, version) }
	m.Releases = g.newer(m, n.Version)
	offer := plan.Select(m, plan.Policy{Running: n.Version, Channel: g.Channel, Now: now, Position: position})
	switch version := offer.Version(); {
	case version == "":
	case g.stopped(version) != "":
		hold = g.stopped(version)
	case position(version) >= g.Percent/100:
		hold = fmt.Sprintf("%s is offered to %g%% of group %s, which does not include this node", version, g.Percent, g.Name)
	case !offer.At.IsZero():
		hold = fmt.Sprintf("%s; it starts %s", offer.Hold, offer.At.UTC().Format("2006-01-02 15:04 MST"))
	case offer.Hold != "":
		hold = offer.Hold
	default:
		release = offer.Release
	}
	return release, hold
}

// Clone returns a deep copy, or nil for nil.
func (g *Group) Clone() *Group {
	if g == nil {
		return nil
	}
	return &Group{g.Name, g.Settings, maps.Clone(g.Failures)}
}
