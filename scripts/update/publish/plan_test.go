package main

import (
	"cmp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// published reads releases such as "1.0 stable; 1.1 stable withdrawn; 1.2 beta paused".
func published(text string) (releases []manifest.Release) {
	for description := range strings.SplitSeq(text, ";") {
		words := strings.Fields(description)
		if len(words) == 0 {
			continue
		}
		r := manifest.Release{Channels: map[string]manifest.Rollout{words[1]: {Paused: strings.Contains(description, "paused")}}}
		r.Image.Version = words[0]
		if strings.Contains(description, "withdrawn") {
			r.Withdrawn = "bad"
		}
		releases = append(releases, r)
	}
	return releases
}

func TestChoose(t *testing.T) {
	for _, c := range []struct{ name, releases, flavor, channel, named, want string }{
		{name: "the first release", want: " to 0.3.0"},
		{name: "a patch", releases: "1.0.8 stable; 1.0.9 stable", want: "1.0.9 to 1.0.10"},
		{name: "a short version", releases: "1 stable", want: "1 to 1.0.1"},
		{name: "a pre-release", releases: "1.0~rc stable", want: "1.0~rc to 1.0~rc1"},
		{name: "a newer checkout", releases: "0.2.0 stable", want: "0.2.0 to 0.3.0"},
		{name: "the channel's line", releases: "1.0.0 stable; 1.0.1 beta; 2.0.0 alpha", want: "1.0.0 to 1.0.2"},
		{name: "an empty channel", releases: "1.0.0 beta", want: "1.0.0 to 1.0.1"},
		{name: "another platform", releases: "1.0.0 stable; 1.0.1 stable", flavor: "metal", want: "1.0.0 to 1.0.1"},
		{name: "withdrawn on another platform", releases: "1.0.1 stable withdrawn", flavor: "metal", want: "1.0.0 to 1.0.2"},
		{name: "after a withdrawal", releases: "1.0.0 stable; 1.0.1 stable withdrawn", want: "withdrawn or paused"},
		{name: "during a pause", releases: "1.0.0 stable paused", want: "withdrawn or paused"},
		{name: "named after a withdrawal", releases: "1.0.0 stable; 1.0.1 stable withdrawn", named: "1.1.0", want: "1.0.0 to 1.1.0"},
		{name: "named and taken", releases: "1.0.0 stable", named: "1.0.0", want: "has been published"},
		{name: "named and older", releases: "1.0.0 stable", named: "0.9", want: "no node would install"},
		{name: "named and invalid", named: "v1", want: "write 1"},
		{name: "a misspelt channel", channel: "stabel", want: "cannot find the channel"},
	} {
		m := manifest.Manifest{
			Releases:       published(c.releases),
			OtherPlatforms: map[manifest.Platform][]manifest.Release{"x86-64/metal": published("1.0.0 stable")},
		}
		p, err := choose(m, options{flavor: cmp.Or(c.flavor, "default"), channel: cmp.Or(c.channel, "stable"), version: c.named}, "0.3.0")
		refused := err != nil && strings.Contains(err.Error(), c.want)
		chosen := err == nil && p.previous.Image.Version+" to "+p.next == c.want
		if !refused && !chosen {
			t.Errorf("%s: got %s to %s, %v; want %s", c.name, p.previous.Image.Version, p.next, err, c.want)
		}
	}
}

func TestARunHasOneVersionForAllPlatforms(t *testing.T) {
	for _, c := range []struct{ own, metal, want string }{
		{want: "0.3.0"},
		{own: "0.3.0 beta", want: "0.3.1"},
		{own: "1.0.6 beta", metal: "1.0.6 beta; 1.0.9 beta", want: "1.0.10"},
		{own: "1.0.6 beta; 1.0.7 alpha; 2.0.0 alpha", metal: "1.0.5 beta", want: "1.0.8"},
	} {
		m := manifest.Manifest{Releases: published(c.own), OtherPlatforms: map[manifest.Platform][]manifest.Release{"x86-64/metal": published(c.metal)}}
		version, err := versionOfRun(m, "0.3.0")
		require.NoError(t, err)
		for _, flavor := range []string{"default", "metal"} {
			p, err := choose(m, options{flavor: flavor, channel: beta, ifChanged: version}, "0.3.0")
			if err != nil || p.next != c.want || p.named {
				t.Errorf("%+v: %s gets %+v, %v", c, flavor, p, err)
			}
		}
	}
}

func TestJudge(t *testing.T) {
	newer := []manifest.Change{{Name: "libc6", From: "2.9", To: "2.10"}}
	older := []manifest.Change{{Name: "libc6", From: "2.10", To: "2.9"}}
	for _, c := range []struct {
		name             string
		changes          manifest.Changes
		named            bool
		allowed          []string
		publish, refused bool
	}{
		{name: "no change"},
		{name: "no change, but named", named: true, publish: true},
		{name: "a package", changes: manifest.Changes{Packages: newer}, publish: true},
		{name: "a module", changes: manifest.Changes{Modules: newer}, publish: true},
		{name: "a removal", changes: manifest.Changes{Packages: []manifest.Change{{Name: "a", From: "1"}}}, publish: true},
		{name: "a downgrade", changes: manifest.Changes{Packages: older}, named: true, allowed: []string{"other"}, refused: true},
		{name: "an allowed downgrade", changes: manifest.Changes{Packages: older}, allowed: []string{"libc6"}, publish: true},
	} {
		publish, err := plan{named: c.named}.judge(c.changes, c.allowed)
		if publish != c.publish || (err != nil) != c.refused {
			t.Errorf("%s: got %v, %v", c.name, publish, err)
		}
	}
}
