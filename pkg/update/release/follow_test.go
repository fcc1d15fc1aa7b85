package release

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

func TestWhatACopyFollows(t *testing.T) {
	base := clone(t, template)
	original := add(t, base, "2", AddOptions{Schedule: on("stable")})
	for name, c := range map[string]struct {
		source            string
		otherRoot         bool
		withdrawn, paused bool
	}{
		"no change":                    {source: "2 stable"},
		"a withdrawal":                 {source: "2 withdrawn stable", withdrawn: true},
		"a pause":                      {source: "2 stable:paused", paused: true},
		"a pause on another channel":   {source: "2 stable beta:paused"},
		"a rollback to a missing copy": {source: "2 withdrawn stable to=1", withdrawn: true},
		"another image of the version": {source: "2 withdrawn stable:paused", otherRoot: true},
	} {
		r, source, wrote := clone(t, base), history(t, c.source), false
		if !c.otherRoot {
			source.Releases[0].Image = original.Image
		}
		r.beforeWrite = func(string) error { wrote = true; return nil }
		require.NoError(t, r.Follow(manifest.DefaultPlatform, source))
		summary, err := Read(r.Dir)
		require.NoError(t, err)
		got, changes := summary.Releases[0], c.withdrawn || c.paused
		if (got.Withdrawn != "") != c.withdrawn || got.Channels["stable"].Paused != c.paused || got.Rollback != nil || wrote != changes {
			t.Errorf("%s: wrote %t: %+v", name, wrote, got)
		}
	}
}
