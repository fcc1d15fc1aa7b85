package release

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/theupdateframework/go-tuf/v2/metadata/config"
	"github.com/theupdateframework/go-tuf/v2/metadata/updater"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/internal/keytest"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
)

// template is an empty repository that tests copy.
var template *Repository

func TestMain(m *testing.M) {
	need.LongPackage()
	dir, err := os.MkdirTemp("", "release-test-")
	if err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	template = &Repository{Dir: dir + "/repo", Keys: quickKeys(dir+"/keys", "secret")}
	if err := template.Init(InitOptions{}); err != nil {
		panic(err)
	}
	m.Run()
}

func clone(t *testing.T, from *Repository) *Repository {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(filepath.Dir(from.Dir))))
	r := &Repository{Dir: dir + "/repo", Keys: quickKeys(dir+"/keys", "secret")}
	r.Keys.unlocked = maps.Clone(from.Keys.unlocked)
	return r
}

func fails(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got %v, want an error with %q", err, want)
	}
}

func second[T any](_ T, err error) error { return err }

func slot(t *testing.T, version string) string {
	content := make([]byte, 64<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	return payloadtest.Slot(t, version, content)
}

func on(channels ...string) Schedule { return Schedule{Channels: channels} }

func add(t *testing.T, r *Repository, version string, o AddOptions) manifest.Release {
	t.Helper()
	added, err := r.Add(t.Context(), slot(t, version), o)
	require.NoError(t, err)
	return added
}

func verified(t *testing.T, r *Repository) manifest.Manifest {
	t.Helper()
	m, err := Verify(t.Context(), r.Dir, VerifyOptions{})
	require.NoError(t, err)
	return m
}

// lose removes up to n of a role's keys.
func lose(t *testing.T, r *Repository, role string, n int) {
	s, err := loadPublic(r.Dir)
	require.NoError(t, err)
	for _, id := range s.root.Signed.Roles[role].KeyIDs[:n] {
		require.NoError(t, os.RemoveAll(r.besideKeys(KeyFile(role, id))))
		delete(r.Keys.unlocked, id)
	}
}

func TestDeltas(t *testing.T) {
	r := clone(t, template)
	stable := add(t, r, "1.8", AddOptions{Schedule: on("stable")})
	skipped := add(t, r, "1.9", AddOptions{})
	recent := add(t, r, "1.10", AddOptions{})
	check := func(got manifest.Release, count int, sources ...manifest.Release) {
		t.Helper()
		for _, source := range sources {
			if delta, ok := got.Payload(source.Image.RootHash); !ok || delta.Info.Size > 8<<10 || len(got.Payloads) != count {
				t.Fatalf("want %d payloads and a small delta from %s: %+v", count, source.Image.Version, got.Payloads)
			}
		}
	}
	check(add(t, r, "2.0", AddOptions{Deltas: 1}), 3, stable, recent)
	last := add(t, r, "2.0", AddOptions{From: []string{"1.9", slot(t, "0.1")}})
	check(last, 5, stable, skipped, recent)
	verified(t, r)

	for _, p := range last.Payloads {
		require.NoError(t, os.WriteFile(filepath.Join(r.Dir, tufclient.TargetFile(p.Path, p.Info.SHA256)), make([]byte, p.Info.Size), 0o644))
	}
	_, err := Verify(t.Context(), r.Dir, VerifyOptions{})
	for _, p := range last.Payloads {
		fails(t, err, "cannot verify "+p.Path)
	}
	fails(t, second(r.Bundle("2.0", t.TempDir()+"/b")), "signed hash")
}

func TestMistakesChangeNothing(t *testing.T) {
	r := clone(t, template)
	add(t, r, "1", AddOptions{Required: true, Schedule: on("alpha")})
	add(t, r, "2", AddOptions{Schedule: on("alpha")})
	add(t, r, "3", AddOptions{})
	require.NoError(t, r.Withdraw("3", "loses\ndata"))
	r.beforeWrite = func(name string) error { t.Errorf("wrote %s", name); return nil }
	link := t.TempDir() + "/link"
	require.NoError(t, os.Symlink(r.Dir, link))
	for want, err := range map[string]error{
		"different contents":      second(r.Add(t.Context(), payloadtest.Slot(t, "2", nil), AddOptions{})),
		"write 4~rc1":             second(r.Add(t.Context(), slot(t, "4-rc1"), AddOptions{})),
		"without a channel":       second(r.Add(t.Context(), slot(t, "4"), AddOptions{Schedule: Schedule{Start: time.Now()}})),
		"release or slot":         second(r.Add(t.Context(), slot(t, "4"), AddOptions{From: []string{"9"}})),
		"pass through 1":          r.Promote("2", on("stable")),
		"--new-channel":           r.Promote("1", on("stabel")),
		"withdrawn (loses data)":  r.Promote("3", on("alpha")),
		"cannot find the release": r.Pause("9"),
		"on the channel":          r.Pause("2", "alpha", "beta"),
		"control characters":      r.Withdraw("2", "\x1b[2J"),
		"there is one already":    r.Init(InitOptions{}),
		"4 of 3 root keys":        r.RotateWith([]string{"root"}, Quorum{Threshold: 4}, nil),
		"without rotating root":   r.RotateWith([]string{"targets"}, Quorum{Keys: 5}, nil),
		"another repository":      (&Repository{Dir: t.TempDir(), Keys: r.Keys}).Init(InitOptions{}),
		"is published":            (&Repository{Dir: r.Dir, Keys: NewKeys(link+"/a/b", "x")}).Init(InitOptions{}),
		"wrong passphrase":        (&Repository{Dir: r.Dir, Keys: quickKeys(r.Keys.Dirs[0], "guess")}).Pause("2"),
	} {
		fails(t, err, want)
	}
}

func TestRequiredReleaseStaysOnItsChannels(t *testing.T) {
	r := clone(t, template)
	add(t, r, "2", AddOptions{Schedule: on("stable")})
	fails(t, second(r.Add(t.Context(), slot(t, "1"), AddOptions{Required: true, Schedule: on("alpha")})), "without --channel stable")
	add(t, r, "1", AddOptions{Required: true, Schedule: on("stable")})
}

func TestRolloutKeepsItsPlace(t *testing.T) {
	r, now := clone(t, template), time.Now().Truncate(time.Second)
	r.Now = func() time.Time { return now }
	after := func(hours time.Duration, want float64) {
		t.Helper()
		now = now.Add(hours * time.Hour)
		s, err := Read(r.Dir)
		require.NoError(t, err)
		if got := s.Releases[0].Channels["stable"].Percent(now); got != want {
			t.Fatalf("at %g%%, want %g%%", got, want)
		}
	}
	schedule := Schedule{Channels: []string{"stable"}, Waves: []manifest.Wave{{Seconds: 4 * 3600, Percent: 100}}}
	add(t, r, "1", AddOptions{Schedule: schedule})
	add(t, r, "1", AddOptions{Schedule: on("stable")})
	after(1, 25)
	require.NoError(t, r.Pause("1"))
	after(100, 25)
	require.NoError(t, r.Resume("1"))
	after(1, 50)
	require.NoError(t, r.Promote("1", schedule))
	after(2, 75)
}

func TestRefreshWithOnlineKeys(t *testing.T) {
	r := clone(t, template)
	r.Now = func() time.Time { return time.Now().Add(-3 * day) }
	require.NoError(t, r.Refresh(RefreshOptions{Lifetime: 2 * day}))
	fails(t, second(Verify(t.Context(), r.Dir, VerifyOptions{})), "timestamp metadata expired")
	lose(t, r, "root", 3)
	lose(t, r, "targets", 1)
	r.Now, r.Keys.unlocked = nil, nil
	require.NoError(t, r.Refresh(RefreshOptions{}))
	require.NoError(t, second(Verify(t.Context(), r.Dir, VerifyOptions{ValidFor: day})))
	fails(t, second(Verify(t.Context(), r.Dir, VerifyOptions{ValidFor: 3 * day})), "nodes will report")
	fails(t, r.Refresh(RefreshOptions{Targets: true}), "missing key targets-")
}

func TestExpiredRootIsRenewed(t *testing.T) {
	r := clone(t, template)
	r.Now = func() time.Time { return time.Now().AddDate(-6, 0, 0) }
	require.NoError(t, r.Refresh(RefreshOptions{Root: true, Targets: true}))
	fails(t, second(Verify(t.Context(), r.Dir, VerifyOptions{})), "root metadata expired")
	r.Now = nil
	require.NoError(t, r.Refresh(RefreshOptions{Root: true}))
	fails(t, second(Verify(t.Context(), r.Dir, VerifyOptions{})), "targets.json has expired")
	require.NoError(t, r.Refresh(RefreshOptions{Targets: true}))
	verified(t, r)
}

func TestLostKeysAreRotated(t *testing.T) {
	r := clone(t, template)
	full := add(t, r, "1.0~rc1", AddOptions{}).Payloads[0]
	first, err := os.ReadFile(filepath.Join(r.Dir, RootFile))
	require.NoError(t, err)
	for _, role := range Roles() {
		lose(t, r, role, 1)
	}
	require.NoError(t, r.RotateWith(Roles(), Quorum{Keys: 2}, nil))
	lose(t, r, "root", 1)
	fails(t, r.RotateWith([]string{"timestamp"}, Quorum{}, nil), "1 of 2 required keys")

	// go-tuf's own client follows.
	server := httptest.NewServer(http.FileServer(http.Dir(r.Dir)))
	defer server.Close()
	cfg, err := config.New(server.URL+"/metadata", first)
	require.NoError(t, err)
	cfg.RemoteTargetsURL, cfg.LocalMetadataDir, cfg.LocalTargetsDir = server.URL+"/targets", t.TempDir(), t.TempDir()
	client, err := updater.New(cfg)
	require.NoError(t, err)
	target, err := client.GetTargetInfo(full.Path)
	require.NoError(t, err)
	_, _, err = client.DownloadTarget(target, "", "")
	require.NoError(t, err)
	for id := range client.GetTrustedMetadataSet().Root.Signed.Keys {
		if bytes.Contains(first, []byte(id)) {
			t.Errorf("key %s is still trusted", id)
		}
	}
}

func TestAlteredFilesAreNotSigned(t *testing.T) {
	r := clone(t, template)
	s, err := loadPublic(r.Dir)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(r.Dir, s.manifestFile()), []byte(`{"format":1}`), 0o644))
	fails(t, r.Refresh(RefreshOptions{Targets: true}), "does not match its signed hash")
}

// Whoever can write to the served directory must not get the keys to sign what they put there.
func TestOnlyTheRootBesideTheKeysIsTrusted(t *testing.T) {
	r := clone(t, template)
	root, err := readRoot(r.besideKeys(RootFile))
	require.NoError(t, err)
	roles := root.Signed.Roles
	roles["targets"].KeyIDs = roles["snapshot"].KeyIDs
	keys, err := r.unlock(root, "root")
	require.NoError(t, err)
	data, err := sign(root, keys["root"])
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(r.besideKeys(RootFile), data, 0o644))
	fails(t, r.Refresh(RefreshOptions{}), "targets.json is not signed by enough")
}

func TestAlteredMetadataIsNotSigned(t *testing.T) {
	s, err := loadPublic(template.Dir)
	require.NoError(t, err)
	forged := file{tufclient.MetadataFile("root", 2), bytes.Replace(s.rootData, []byte(`"version": 1`), []byte(`"version": 2`), 1)}
	for _, f := range append(s.files[:3:3], forged) {
		r := clone(t, template)
		require.NoError(t, os.WriteFile(filepath.Join(r.Dir, f.name), bytes.Replace(f.data, []byte(`"expires": "2`), []byte(`"expires": "3`), 1), 0o644))
		fails(t, r.Refresh(RefreshOptions{}), f.name)
	}
}

func TestManifestLosesNoUnknownField(t *testing.T) {
	r := clone(t, template)
	fails(t, r.locked(func(s *state) error {
		s.manifestData = []byte(`{"format":1,"revoked":["1"]}`)
		return r.publishManifest(s)
	}), "a newer updatectl wrote")
}

func TestInvalidManifestIsNotSigned(t *testing.T) {
	fails(t, clone(t, template).edit(func(m *manifest.Manifest) error {
		m.Releases = []manifest.Release{{}}
		return nil
	}), "cannot publish the manifest")
}

func TestImpossibleSettingsAreRefused(t *testing.T) {
	r := clone(t, template)
	r.beforeWrite = func(name string) error { t.Errorf("wrote %s", name); return nil }
	fresh := &Repository{Dir: t.TempDir(), Keys: NewKeys(t.TempDir(), "")}
	for _, lifetime := range []time.Duration{time.Minute - 1, targetsLifetime + 1} {
		fails(t, r.Refresh(RefreshOptions{Lifetime: lifetime}), "use 1m to 365d")
		fails(t, r.Accept("request", lifetime), "use 1m to 365d")
		fails(t, fresh.Init(InitOptions{Lifetime: lifetime}), "use 1m to 365d")
	}
	for _, q := range []Quorum{{Threshold: -1}, {Keys: maxRootKeys + 1}} {
		fails(t, fresh.Init(InitOptions{Root: q}), "cannot require")
	}
	for _, roles := range [][]string{nil, {"targets", "mirror"}} {
		fails(t, r.RotateWith(roles, Quorum{}, nil), "the roles are")
	}
	r.Keys.Dirs = append(r.Keys.Dirs, r.Dir+"/keys")
	fails(t, r.Refresh(RefreshOptions{}), "is published")
	fails(t, r.Accept("request", 0), "is published")
	r.Keys = nil
	fails(t, r.Refresh(RefreshOptions{}), "without a key directory")
}

func TestCrashBeforeEveryWrite(t *testing.T) {
	for name, c := range map[string]struct {
		lost   bool // nodes fail until the next command
		change func(*Repository) error
	}{
		"add":        {change: func(r *Repository) error { return second(r.Add(t.Context(), slot(t, "2"), AddOptions{Deltas: 1})) }},
		"rotate":     {change: func(r *Repository) error { return r.RotateWith(Roles(), Quorum{Keys: 1}, nil) }},
		"a lost key": {lost: true, change: func(r *Repository) error { return r.RotateWith([]string{"targets"}, Quorum{}, nil) }},
	} {
		t.Run(name, func(t *testing.T) {
			r := clone(t, template)
			add(t, r, "1", AddOptions{})
			if c.lost {
				lose(t, r, "targets", 1)
			}
			var crashed []*Repository
			r.beforeWrite = func(string) error { crashed = append(crashed, clone(t, r)); return nil }
			require.NoError(t, c.change(r))
			if len(crashed) != 6 {
				t.Fatalf("%d writes", len(crashed))
			}
			for i, r := range crashed {
				if !c.lost {
					verified(t, r)
				}
				require.NoError(t, r.Refresh(RefreshOptions{}))
				if m := verified(t, r); len(m.Releases) != 1 {
					t.Errorf("write %d: %d releases", i, len(m.Releases))
				}
			}
		})
	}
}

func TestConcurrentPublishersLoseNothing(t *testing.T) {
	r := clone(t, template)
	var group sync.WaitGroup
	failures := make([]error, 6)
	for i := range failures {
		dir, publisher := slot(t, fmt.Sprint(i)), *r
		group.Go(func() { _, failures[i] = publisher.Add(t.Context(), dir, AddOptions{}) })
	}
	group.Wait()
	require.NoError(t, errors.Join(failures...))
	if m := verified(t, r); len(m.Releases) != len(failures) {
		t.Fatalf("%d releases", len(m.Releases))
	}
}

func TestReadSecret(t *testing.T) {
	good := []string{"a é ", "a é \n", "\ufeffa é \r\n  \r\n"}
	for _, text := range append(good, "", "\n", "a\nb", "\xff\xfea", "a\x00", strings.Repeat("a", 5000)) {
		file := t.TempDir() + "/secret"
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		if got, err := ReadSecret(file); (err == nil) != slices.Contains(good, text) || err == nil && got != good[0] {
			t.Errorf("%.20q: got %q, %v", text, got, err)
		}
	}
}

// quickKeys are not encrypted.
func quickKeys(dir, passphrase string) *Keys {
	keys := NewKeys(dir, passphrase)
	keys.Cipher = keytest.Plain{}
	return keys
}
