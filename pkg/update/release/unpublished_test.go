package release

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// behindOldTimestamp makes a change, and then puts the earlier timestamp back. The keys, like a job's, remember nothing.
func behindOldTimestamp(t *testing.T, r *Repository, change func() error) {
	name := filepath.Join(r.Dir, tufclient.TimestampFile)
	old, err := os.ReadFile(name)
	require.NoError(t, err)
	require.NoError(t, change())
	require.NoError(t, os.WriteFile(name, old, 0o644))
	require.NoError(t, os.Remove(r.besideKeys(lastSignedFile)))
}

func TestOldTimestampUndoesNoStop(t *testing.T) {
	whole := clone(t, template)
	add(t, whole, "1", AddOptions{Schedule: on("stable")})
	for name, stop := range map[string]func(*Repository) error{
		"the withdrawal of 1": func(r *Repository) error { return r.Withdraw("1", "broken") },
		"the pause of 1":      func(r *Repository) error { return r.Pause("1") },
	} {
		for _, finish := range []func(*Repository) error{(*Repository).Repair, stop} {
			r := clone(t, whole)
			r.Guarded = true
			behindOldTimestamp(t, r, func() error { return stop(r) })
			require.ErrorContains(t, r.Refresh(RefreshOptions{}), name)
			require.ErrorContains(t, r.Promote("1", on("beta")), name)

			require.NoError(t, finish(r))
			require.NoError(t, r.Refresh(RefreshOptions{}))
			release := verified(t, r).Releases[0]
			require.True(t, release.Withdrawn != "" || release.Channels["stable"].Paused)
		}
	}
}

func TestOldTimestampCostsNoFiles(t *testing.T) {
	r := clone(t, template)
	r.Guarded = true
	add(t, r, "1", AddOptions{Schedule: on("stable")})
	behindOldTimestamp(t, r, func() error { return second(r.Add(t.Context(), slot(t, "2"), AddOptions{Schedule: on("stable")})) })
	removed, err := r.Prune(PruneOptions{Keep: 3})
	require.NoError(t, err)
	require.Zero(t, removed.Files)

	var log string
	copied := clone(t, r)
	copied.Guarded, copied.Log = true, func(line string) { log += line }
	require.NoError(t, copied.Refresh(RefreshOptions{}))
	require.Contains(t, log, "timestamp.json is an old copy")

	require.NoError(t, r.Repair())
	require.Len(t, verified(t, r).Releases, 2)
}

func TestNarrowingARolloutWarns(t *testing.T) {
	var log string
	r := clone(t, template)
	r.Guarded, r.Log = true, func(line string) { log += line }
	add(t, r, "1", AddOptions{Schedule: Schedule{Channels: []string{"stable"}, Waves: []manifest.Wave{{Percent: 5}}}})
	require.NoError(t, r.Promote("1", on("stable")))
	require.NotContains(t, log, "only")
	require.NoError(t, r.Promote("1", Schedule{Channels: []string{"stable"}, Waves: []manifest.Wave{{Percent: 5}}}))
	require.Contains(t, log, "1 had reached 100.0% of the nodes on stable, and is now offered to only 5.0%")
}
