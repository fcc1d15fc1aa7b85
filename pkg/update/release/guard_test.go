package release

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
)

func guarded(t *testing.T) *Repository {
	r := clone(t, template)
	r.Guarded = true
	return r
}

func waves(t *testing.T, text string) []manifest.Wave {
	if text == "" {
		return nil
	}
	parsed, err := manifest.ParseWaves(text)
	require.NoError(t, err)
	return parsed
}

// outcome expects success for "", and otherwise an error with that text.
func outcome(t *testing.T, err error, refusal string) {
	t.Helper()
	if refusal == "" {
		require.NoError(t, err)
		return
	}
	fails(t, err, refusal)
}

func TestScheduleGuards(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	held := &manifest.Rollout{Start: now.Add(-day), Waves: waves(t, "5%")}
	finished := &manifest.Rollout{Start: now.Add(-day), Waves: waves(t, "5%@1h,100%@2h")}
	later := &manifest.Rollout{Start: now.Add(day)}
	for _, c := range []struct {
		name     string
		old      *manifest.Rollout
		waves    string
		start    time.Duration
		startNow bool
		refusal  string
	}{
		{name: "staged", waves: "1%,10%@1h,100%@1d"},
		{name: "held", waves: "5%"},
		{name: "no times", waves: "1%,10%,100%", refusal: "same time"},
		{name: "one time missing", waves: "1%,50%,100%@1d", refusal: "same time"},
		{name: "one time repeated", waves: "1%@1h,100%@60m", refusal: "same time"},
		{name: "all in the first wave", waves: "100%,100%@1d", refusal: "stage nothing"},
		{name: "run out", waves: "1%@1h,100%@1d", start: -2 * day, refusal: "reach 100%"},
		{name: "half run out", waves: "100%@2d", start: -day, refusal: "reach 50%"},
		{name: "last year", start: -365 * day, refusal: "in the past"},
		{name: "a minute ago", start: -time.Minute},
		{name: "postponed without its waves", old: held, start: time.Hour, refusal: "--waves 5%"},
		{name: "started without its waves", old: held, startNow: true, refusal: "--waves 5%"},
		{name: "postponed with waves", old: held, start: time.Hour, waves: "5%"},
		{name: "finished by waves", old: held, waves: "100%"},
		{name: "finished without options", old: held},
		{name: "waves that are over", old: finished, start: time.Hour},
		{name: "waves without its start", old: later, waves: "5%", refusal: "--start 2030-01-02T00:00:00Z"},
		{name: "waves that start now", old: later, waves: "5%", startNow: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := &Repository{Guarded: true, Now: func() time.Time { return now }}
			release := listing{Release: &manifest.Release{}}
			if c.old != nil {
				release.Channels = map[string]manifest.Rollout{"stable": *c.old}
			}
			s := Schedule{Channels: []string{"stable"}, Waves: waves(t, c.waves), StartNow: c.startNow}
			if c.start != 0 {
				s.Start = now.Add(c.start)
			}
			err := r.checkSchedule(&manifest.Manifest{}, s)
			if err == nil {
				err = r.promote(release, s)
			}
			outcome(t, err, c.refusal)
		})
	}
}

func TestSlipsAreRefusedBeforeSigning(t *testing.T) {
	r := guarded(t)
	development := payloadtest.SlotWith(t, "1", nil, payloadtest.Extras{Parameters: " corebox.dev"})
	require.NoError(t, second(r.Add(t.Context(), development, AddOptions{Schedule: Schedule{AllowDevelopment: true}})))
	add(t, r, "2", AddOptions{Schedule: Schedule{Channels: []string{"stable"}, Waves: waves(t, "5%")}})
	r.beforeWrite = func(name string) error { t.Errorf("wrote %s", name); return nil }

	stable, postponed, unstaged := on("stable"), on("stable"), on("stable")
	postponed.Start, unstaged.Waves = time.Now().Add(day), waves(t, "1%,100%")
	another := payloadtest.SlotWith(t, "3", nil, payloadtest.Extras{Parameters: " corebox.dev"})
	fails(t, second(r.Add(t.Context(), another, AddOptions{})), "--allow-development")
	fails(t, r.Promote("1", stable), "--allow-development")
	fails(t, r.Promote("2", postponed), "drop its waves")
	fails(t, second(r.Add(t.Context(), slot(t, "2"), AddOptions{Schedule: postponed})), "drop its waves")
	fails(t, second(r.Add(t.Context(), slot(t, "2"), AddOptions{Schedule: Schedule{Channels: stable.Channels, StartNow: true}})), "drop its waves")
	fails(t, r.Promote("2", unstaged), "same time")
	fails(t, second(r.Add(t.Context(), slot(t, "3"), AddOptions{Schedule: unstaged})), "same time")
	fails(t, checkFits(candidate{image: payload.Image{Root: payload.Blob{Size: layout.RootSize + 1}}}), "slot of a node")
}

func TestBundlesThatNodesWouldRefuse(t *testing.T) {
	r, file := guarded(t), filepath.Join(t.TempDir(), "bundle")
	add(t, r, "1", AddOptions{Schedule: on("beta", "stable")})
	require.NoError(t, r.Pause("1", "beta"))
	fails(t, second(r.Bundle("1", file)), "paused on beta")

	r.Now = func() time.Time { return time.Now().Add(3 * day) }
	require.NoError(t, r.Resume("1"))
	r.Now = nil
	fails(t, second(r.Bundle("1", file)), "nodes would refuse it")
	if left, err := os.ReadDir(filepath.Dir(file)); err != nil || len(left) > 0 {
		t.Errorf("a refusal left %v, %v", left, err)
	}
}

func TestBundleReplacesOnlyARegularFile(t *testing.T) {
	r, link := clone(t, template), filepath.Join(t.TempDir(), "link")
	add(t, r, "1", AddOptions{})
	require.NoError(t, os.Symlink("elsewhere", link))
	fails(t, second(r.Bundle("1", link)), "not a regular file")
}

func TestPausedReleaseReachesNoFurtherChannel(t *testing.T) {
	r := guarded(t)
	add(t, r, "1", AddOptions{Schedule: on("beta")})
	paused := func(want string) {
		t.Helper()
		got := ""
		for _, channel := range Channels() {
			if verified(t, r).Releases[0].Channels[channel].Paused {
				got += channel + " "
			}
		}
		if got != want {
			t.Errorf("paused on %q, want %q", got, want)
		}
	}
	require.NoError(t, r.Pause("1"))
	require.NoError(t, r.Promote("1", on("stable")))
	add(t, r, "1", AddOptions{Schedule: on("alpha")})
	paused("alpha beta stable ")
	require.NoError(t, r.Resume("1", "alpha"))
	require.NoError(t, r.Promote("1", on("alpha")))
	paused("beta stable ")
}
