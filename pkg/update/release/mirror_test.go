package release

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

func serve(t *testing.T, r *Repository) string {
	server := httptest.NewServer(http.FileServer(http.Dir(r.Dir)))
	t.Cleanup(server.Close)
	return server.URL
}

func damage(t *testing.T, r *Repository, p manifest.Payload) {
	require.NoError(t, os.WriteFile(filepath.Join(r.Dir, tufclient.TargetFile(p.Path, p.Info.SHA256)), make([]byte, p.Info.Size), 0o644))
}

func TestMirror(t *testing.T) {
	source, mirror := guarded(t), &Repository{Dir: t.TempDir() + "/mirror"}
	first := add(t, source, "1", AddOptions{Schedule: on("stable")})
	require.NoError(t, source.Refresh(RefreshOptions{Root: true}))
	root, err := os.ReadFile(filepath.Join(source.Dir, RootFile))
	require.NoError(t, err)
	url := serve(t, source)
	copies := func(want int, o MirrorOptions) Mirrored {
		t.Helper()
		done, err := mirror.Mirror(t.Context(), url, o)
		require.NoError(t, err)
		if done.Payloads != want {
			t.Errorf("copied %d payloads, want %d", done.Payloads, want)
		}
		verified(t, mirror)
		require.NoError(t, Compare(t.Context(), mirror.Dir, url, root))
		return done
	}
	fails(t, second(mirror.Mirror(t.Context(), url, MirrorOptions{})), "trusted root")
	copies(1, MirrorOptions{Root: root})
	copies(0, MirrorOptions{})
	damage(t, mirror, first.Payloads[0])
	copies(1, MirrorOptions{})

	// Nodes find a whole repository before each write.
	add(t, source, "2", AddOptions{Schedule: on("stable"), Deltas: 1})
	require.NoError(t, source.RotateWith([]string{"timestamp"}, Quorum{}, nil))
	mirror.beforeWrite = func(string) error { verified(t, mirror); return nil }
	copies(2, MirrorOptions{})

	require.NoError(t, second(source.Prune(PruneOptions{Keep: 1})))
	if done := copies(0, MirrorOptions{}); done.Removed.Files != 0 {
		t.Errorf("deleted %d files unasked", done.Removed.Files)
	}
	if done := copies(0, MirrorOptions{Delete: true}); done.Removed.Files != 1 {
		t.Errorf("deleted %d files, want 1", done.Removed.Files)
	}
}

func TestMirrorRefusals(t *testing.T) {
	source, mirror := guarded(t), &Repository{Dir: t.TempDir()}
	add(t, source, "1", AddOptions{Schedule: on("stable")})
	beforeRotation := backup(t, source)
	require.NoError(t, source.Refresh(RefreshOptions{Root: true}))
	beforeWithdrawal := backup(t, source)
	require.NoError(t, source.Withdraw("1", "bad"))
	require.NoError(t, second(mirror.Mirror(t.Context(), source.Dir, MirrorOptions{})))
	damaged := backup(t, source)
	damage(t, damaged, add(t, damaged, "2", AddOptions{}).Payloads[0])
	other := &Repository{Dir: t.TempDir(), Keys: quickKeys(t.TempDir(), "secret")}
	require.NoError(t, other.Init(InitOptions{Root: Quorum{Keys: 1}}))
	otherRoot, err := FirstRoot(other.Dir)
	require.NoError(t, err)

	for _, c := range []struct {
		source  string
		root    []byte
		refusal string
	}{
		{beforeWithdrawal.Dir, nil, "newer than the source"},
		{beforeRotation.Dir, nil, "does not have its metadata/2.root.json"},
		{damaged.Dir, nil, "signed hash"},
		{other.Dir, nil, "not signed by enough trusted keys"},
		{other.Dir, otherRoot, "another repository"},
		{mirror.Dir, nil, "into itself"},
	} {
		fails(t, second(mirror.Mirror(t.Context(), c.source, MirrorOptions{Root: c.root, Delete: true})), c.refusal)
		require.NoError(t, Compare(t.Context(), mirror.Dir, source.Dir, nil))
	}
	verified(t, mirror)
	fails(t, Compare(t.Context(), mirror.Dir, other.Dir, nil), ErrOtherRepository.Error())
}

func TestExpiredSourceIsNotMirrored(t *testing.T) {
	mirror := &Repository{Dir: t.TempDir(), Now: func() time.Time { return time.Now().Add(2 * defaultLifetime) }}
	fails(t, second(mirror.Mirror(t.Context(), template.Dir, MirrorOptions{})), "expired")
}

// Both copies have a second root, and each is valid.
func TestForkOfTheRootsIsNotMirrored(t *testing.T) {
	trusted, fork := clone(t, template), clone(t, template)
	fork.Now = func() time.Time { return time.Now().Add(time.Hour) }
	for _, r := range []*Repository{trusted, fork} {
		require.NoError(t, r.Refresh(RefreshOptions{Root: true}))
	}
	root, err := os.ReadFile(filepath.Join(trusted.Dir, RootFile))
	require.NoError(t, err)
	mirror := &Repository{Dir: t.TempDir()}
	fails(t, second(mirror.Mirror(t.Context(), fork.Dir, MirrorOptions{Root: root})), "not among its roots")
}

func TestDamagedMirrorDoesNotGoBack(t *testing.T) {
	source, mirror := guarded(t), &Repository{Dir: t.TempDir()}
	add(t, source, "1", AddOptions{Schedule: on("stable")})
	lagging := backup(t, source)
	newer := add(t, source, "2", AddOptions{Schedule: on("stable")})
	copyFrom := func(r *Repository) error {
		return second(mirror.Mirror(t.Context(), r.Dir, MirrorOptions{Delete: true}))
	}
	require.NoError(t, copyFrom(source))
	s, err := loadPublic(mirror.Dir)
	require.NoError(t, err)
	require.NoError(t, os.Remove(filepath.Join(mirror.Dir, s.manifestFile())))

	fails(t, copyFrom(lagging), "newer than the source")
	if p := newer.Payloads[0]; !mirror.has(tufclient.TargetFile(p.Path, p.Info.SHA256), p.Info.Size, p.Info.SHA256) {
		t.Error("the newer payload is gone")
	}
	require.NoError(t, copyFrom(source))
	verified(t, mirror)

	require.NoError(t, os.WriteFile(filepath.Join(mirror.Dir, tufclient.TimestampFile), []byte("{"), 0o644))
	require.NoError(t, copyFrom(source))
	verified(t, mirror)
}

func TestCompare(t *testing.T) {
	source := guarded(t)
	add(t, source, "1", AddOptions{Schedule: on("stable")})
	for _, c := range []struct {
		change     func() error
		difference string
	}{
		{func() error { return source.Refresh(RefreshOptions{}) }, ""},
		{func() error { return source.Refresh(RefreshOptions{Targets: true}) }, "were signed on"},
		{func() error { return source.Refresh(RefreshOptions{Root: true}) }, "it has root 1"},
		{func() error { return second(source.Add(t.Context(), slot(t, "2"), AddOptions{})) }, "lacks the release 2"},
		{func() error { return source.Promote("2", on("stable")) }, "another schedule for 2"},
		{func() error { return source.Withdraw("2", "bad") }, "lacks the withdrawal of 2"},
		{func() error { return source.Rollback("2", RollbackOptions{}) }, "lacks the rollback of 2"},
	} {
		mirror := backup(t, source)
		require.NoError(t, c.change())
		outcome(t, Compare(t.Context(), mirror.Dir, source.Dir, nil), c.difference)
	}
}

func TestMirrorIsNotMadeAroundKeys(t *testing.T) {
	source := guarded(t)
	for _, key := range []string{KeyFile("timestamp", "0123456789abcdef"), "keys/" + KeyFile("root", "0123456789abcdef")} {
		mirror := &Repository{Dir: t.TempDir()}
		require.NoError(t, os.Mkdir(mirror.Dir+"/keys", 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(mirror.Dir, key), nil, 0o600))
		mirror.beforeWrite = func(name string) error { t.Errorf("wrote %s", name); return nil }
		fails(t, second(mirror.Mirror(t.Context(), source.Dir, MirrorOptions{})), "holds the key "+key)
	}
}
