package main

import (
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

const (
	beta   = "beta"
	stable = "stable"
)

// A promotion takes a release from beta to stable. The zero value takes none.
type promotion struct {
	version string
	first   bool // stable is empty, so there are no nodes to protect
}

// nextPromotion chooses the newest release that has been open to all of beta for the delay.
//
// The releases that follow a paused or withdrawn one were built unattended, and may have its fault.
// So promotion stops until a person has put a later release on stable, or resumed that one.
func nextPromotion(m manifest.Manifest, platform manifest.Platform, delay time.Duration, now time.Time) (p promotion, err error) {
	releases, current := m.For(platform).Releases, ""
	for _, r := range releases {
		if _, offered := r.Channels[stable]; offered {
			current = r.Image.Version
		}
	}
	for _, r := range releases {
		version := r.Image.Version
		rollout, onBeta := r.Channels[beta]
		isNewer := current == "" || esp.CompareVersions(version, current) > 0
		ripe := current == "" || rollout.Percent(now.Add(-delay)) >= 100
		if onBeta && isNewer && ripe && r.Withdrawn == "" {
			p = promotion{version: version, first: current == ""}
		}
	}
	if p.version == "" {
		return p, nil
	}
	for other, r := range m.All() {
		version := r.Image.Version
		sinceStable := other.Unsigned() == platform && esp.CompareVersions(version, current) >= 0
		concerns := sinceStable || version == p.version
		if concerns && isStopped(*r) {
			return promotion{}, fmt.Errorf("cannot promote %s while %s is paused or withdrawn: resume that, or promote a release with its fix by hand",
				release.Name(platform, p.version), release.Name(other, version))
		}
	}
	return p, nil
}

func isStopped(r manifest.Release) bool {
	for _, rollout := range r.Channels {
		if rollout.Paused {
			return true
		}
	}
	return r.Withdrawn != ""
}
