package release

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
)

// backup copies the repository, but not its keys.
func backup(t *testing.T, r *Repository) *Repository {
	copied := *r
	copied.Dir = t.TempDir()
	require.NoError(t, os.CopyFS(copied.Dir, os.DirFS(r.Dir)))
	return &copied
}

func TestStaleCopyIsNotSigned(t *testing.T) {
	for lacks, change := range map[string]func(*Repository) error{
		"the withdrawal of 2": func(r *Repository) error { return r.Withdraw("2", "bad") },
		"the change of":       func(r *Repository) error { return r.Pause("2") },
		"the release 3":       func(r *Repository) error { return second(r.Add(t.Context(), slot(t, "3"), AddOptions{})) },
	} {
		t.Run(lacks, func(t *testing.T) {
			r := guarded(t)
			add(t, r, "1", AddOptions{Schedule: on("stable")})
			add(t, r, "2", AddOptions{Schedule: on("stable")})
			stale := backup(t, r)
			require.NoError(t, change(r))
			stale.beforeWrite = func(name string) error { t.Errorf("wrote %s", name); return nil }
			for _, err := range []error{
				stale.Promote("1", on("beta")),
				stale.Refresh(RefreshOptions{}),
				stale.Refresh(RefreshOptions{Targets: true}),
				stale.RotateWith([]string{"timestamp"}, Quorum{}, nil),
				stale.Rollback("2", RollbackOptions{}),
				second(stale.Add(t.Context(), slot(t, "4"), AddOptions{})),
				second(stale.Prune(PruneOptions{Keep: 1})),
			} {
				fails(t, err, "it lacks "+lacks)
			}
			require.NoError(t, r.Refresh(RefreshOptions{}))
		})
	}
}

func TestCopiesThatOtherKeysSigned(t *testing.T) {
	r := guarded(t)
	add(t, r, "1", AddOptions{Schedule: on("stable")})
	add(t, r, "2", AddOptions{Schedule: on("stable")})
	require.NoError(t, r.Withdraw("2", "bad"))
	fork := clone(t, r)
	fork.Now = func() time.Time { return time.Now().Add(time.Hour) }
	require.NoError(t, fork.Promote("1", on("beta")))
	fork.Keys, fork.Guarded = r.Keys, true
	require.NoError(t, fork.Refresh(RefreshOptions{})) // it is ahead, and lacks nothing

	other := clone(t, fork)
	require.NoError(t, fork.Rollback("2", RollbackOptions{}))
	other.Now = func() time.Time { return time.Now().Add(2 * time.Hour) }
	require.NoError(t, other.Pause("1"))
	other.Keys, other.Guarded = r.Keys, true
	fails(t, other.Refresh(RefreshOptions{}), "lacks the rollback of 2")
}

func TestRestore(t *testing.T) {
	r := guarded(t)
	fails(t, r.Restore(), "cannot restore without")
	for _, version := range []string{"1", "2", "3"} {
		add(t, r, version, AddOptions{Schedule: on("stable")})
	}
	fails(t, r.Restore(), "not stale")
	restored := backup(t, r)
	add(t, r, "4", AddOptions{Schedule: on("stable")})
	add(t, r, "5", AddOptions{})
	require.NoError(t, r.Rollback("4", RollbackOptions{}))
	require.NoError(t, r.Rollback("3", RollbackOptions{}))
	require.NoError(t, r.Pause("1"))
	before, err := loadPublic(r.Dir)
	require.NoError(t, err)

	require.NoError(t, restored.Restore())
	m := verified(t, restored)
	if target, _ := m.RollbackTarget("4", "stable"); target.Image.Version != "2" || !m.Releases[0].Channels["stable"].Paused || len(m.Releases) != 4 {
		t.Errorf("restored %+v", m)
	}
	after, err := loadPublic(restored.Dir)
	require.NoError(t, err)
	if after.targets.Version <= before.timestamp.Version {
		t.Errorf("nodes that saw version %d refuse version %d", before.timestamp.Version, after.targets.Version)
	}
	fails(t, second(restored.Add(t.Context(), payloadtest.Slot(t, "5", nil), AddOptions{})), "different contents")
	fails(t, second(restored.Add(t.Context(), slot(t, "4"), AddOptions{})), "withdrawn")
	add(t, restored, "5", AddOptions{})
	verified(t, restored)
}

func TestWhatARestoreMakesOfABackup(t *testing.T) {
	describe := func(m manifest.Manifest) (text string) {
		for _, r := range m.Releases {
			text += fmt.Sprintf("%s required %t, withdrawn %q, rollback %t; ", r.Image.Version, r.Required, r.Withdrawn, r.Rollback != nil)
		}
		return text + fmt.Sprint(len(m.Pruned), " pruned")
	}
	for name, c := range map[string]struct {
		backup, signed, want string
		pruned               bool // version 1, since the backup
	}{
		"required since":         {backup: "2", signed: "2 required", want: "2 required"},
		"decided in the backup":  {backup: "2 required withdrawn to=1", signed: "2", want: "2 required withdrawn to=1"},
		"pruned since":           {backup: "1 stable; 2", signed: "2", pruned: true, want: "2"},
		"withdrawn, then pruned": {backup: "1; 2", signed: "1 withdrawn; 2", pruned: true, want: "1 withdrawn; 2"},
	} {
		m, want, last := history(t, c.backup), history(t, c.want), lastSigned{Manifest: history(t, c.signed)}
		if c.pruned {
			want.Pruned = []manifest.Pruned{{Platform: manifest.DefaultPlatform, Version: "1"}}
			last.Manifest.Pruned = want.Pruned
		}
		if lost := last.restore(&m); len(lost) > 0 || describe(m) != describe(want) {
			t.Errorf("%s: lost %q, and got %s", name, lost, describe(m))
		}
	}

	fork := history(t, "2 stable")
	fork.Releases[0].Image.RootHash = "another"
	lastSigned{Manifest: history(t, "2 stable")}.restore(&fork)
	if fork.Releases[0].Withdrawn == "" {
		t.Error("a second image under one version is still offered")
	}
}

func TestDamagedRecord(t *testing.T) {
	r := guarded(t)
	require.NoError(t, os.WriteFile(r.besideKeys(lastSignedFile), []byte("{"), 0o644))
	fails(t, r.Refresh(RefreshOptions{}), "delete that file")
}

func TestUnwritableRecordOnlyWarns(t *testing.T) {
	r, log := guarded(t), ""
	r.Log = func(line string) { log += line }
	r.beforeWrite = func(string) error {
		return os.MkdirAll(filepath.Join(r.besideKeys(lastSignedFile), "in-the-way"), 0o755)
	}
	require.NoError(t, r.Refresh(RefreshOptions{}))
	if !strings.Contains(log, "cannot recognize a stale copy") {
		t.Errorf("logged %q", log)
	}
}

func TestStaleCopyIsNotBundled(t *testing.T) {
	r, file := guarded(t), filepath.Join(t.TempDir(), "bundle")
	add(t, r, "1", AddOptions{Schedule: on("stable")})
	stale := backup(t, r)
	require.NoError(t, second(stale.Bundle("1", file)))
	require.NoError(t, r.Withdraw("1", "bad"))
	fails(t, second(stale.Bundle("1", file)), "it lacks the withdrawal of 1")

	// Neither the keys of another repository nor missing ones are an obstacle.
	require.NoError(t, os.WriteFile(r.besideKeys(RootFile), []byte("{}"), 0o644))
	require.NoError(t, second(stale.Bundle("1", file)))
	for _, keys := range []*Keys{nil, {Dirs: []string{t.TempDir()}}} {
		stale.Keys = keys
		require.NoError(t, second(stale.Bundle("1", file)))
	}
}

func TestACopyWithTheSignedRollbackAndARecordOfWhatItPrunedIsCurrent(t *testing.T) {
	var pruned, rolledBack manifest.Release
	pruned.Image.Version, rolledBack.Image.Version, rolledBack.Rollback = "1", "2", new(manifest.Rollback)
	last := lastSigned{Manifest: manifest.Manifest{Releases: []manifest.Release{pruned, rolledBack}}}
	current := manifest.Manifest{Releases: []manifest.Release{rolledBack}, Pruned: []manifest.Pruned{{Platform: manifest.DefaultPlatform, Version: "1"}}}
	require.NoError(t, last.checkCurrent(&state{manifest: current}))
}
