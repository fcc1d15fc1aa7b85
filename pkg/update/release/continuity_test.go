package release

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

func bootKeys(t *testing.T) *secureboot.Keys {
	keys, err := secureboot.Generate(t.TempDir()+"/keys", secureboot.KeyOptions{Access: secureboot.Access{Stderr: io.Discard}})
	require.NoError(t, err)
	return keys
}

// signedSlot is unsigned if keys is nil.
func signedSlot(t *testing.T, version string, keys *secureboot.Keys, arguments ...string) string {
	dir := t.TempDir()
	require.NoError(t, disktest.MakeSlot(dir, version))
	if keys == nil {
		return dir
	}
	signed, err := keys.SignSlot(dir, t.TempDir(), secureboot.SignOptions{AddArguments: arguments})
	require.NoError(t, err)
	return signed.Dir
}

func TestWhatAReleaseMayDrop(t *testing.T) {
	need.Long(t)
	keys, strangers := bootKeys(t), bootKeys(t)
	rotated, err := keys.Rotate(t.TempDir()+"/next", secureboot.KeyOptions{})
	require.NoError(t, err)
	unsignedLoader := signedSlot(t, "2", keys, "nosmt")
	require.NoError(t, os.WriteFile(filepath.Join(unsignedLoader, "loader.efi"), disktest.Program("loader"), 0o644))

	first := clone(t, template)
	require.NoError(t, second(first.Add(t.Context(), signedSlot(t, "1", keys, "nosmt"), AddOptions{Schedule: on("stable")})))
	for name, c := range map[string]struct{ slot, drops string }{
		"the same keys":      {signedSlot(t, "2", keys, "nosmt", "mitigations=auto"), ""},
		"rotated keys":       {signedSlot(t, "2", rotated, "nosmt"), ""},
		"unsigned":           {signedSlot(t, "2", nil), dropSignature},
		"an unsigned loader": {unsignedLoader, dropSignature},
		"unrelated keys":     {signedSlot(t, "2", strangers, "nosmt"), dropSigner},
		"no argument":        {signedSlot(t, "2", keys), dropArgument},
	} {
		for verb, offer := range map[string]func(*Repository, Schedule) error{
			"add": func(r *Repository, s Schedule) error {
				return second(r.Add(t.Context(), c.slot, AddOptions{Schedule: s}))
			},
			"promote": func(r *Repository, s Schedule) error {
				require.NoError(t, second(r.Add(t.Context(), c.slot, AddOptions{Schedule: on("beta")})))
				return r.Promote("2", s)
			},
		} {
			t.Run(name+"/"+verb, func(t *testing.T) {
				r, s := clone(t, first), on("stable")
				r.Guarded = true
				if c.drops != "" {
					s.AllowDropping = []string{dropExtra}
					fails(t, offer(r, s), "after 1 on stable")
					fails(t, offer(r, s), "--allow-dropping "+c.drops)
					if got := newestStable(verified(t, r), time.Now()).Image.Version; got != "1" {
						t.Fatalf("stable has %s", got)
					}
					s.AllowDropping = []string{c.drops}
				}
				require.NoError(t, offer(r, s))
			})
		}
	}

	first.Guarded = true
	fails(t, first.Promote("1", Schedule{Channels: []string{"beta"}, AllowDropping: []string{"all"}}), "name one of signature")
}

func TestLossesOfTheRoot(t *testing.T) {
	read := func(files map[string]string) (found traits) {
		root := fstest.MapFS{}
		for name, text := range files {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		found.readRoot(root)
		return found
	}
	const extra, settings, trust = "usr/share/corebox/extra", "usr/lib/corebox/update.conf", "usr/lib/corebox/update-root.json"
	files := "usr/bin/agent\nusr/lib/modules/6.1/extra/zfs.ko\n"
	old := read(map[string]string{extra: files, settings: "REPOSITORY=https://a\n", trust: "{}"})
	for want, next := range map[string]map[string]string{
		"":             {extra: "usr/bin/agent\nusr/bin/new\nusr/lib/modules/6.2/extra/zfs.ko\n", settings: "REPOSITORY=https://b,https://a\n", trust: "{}"},
		dropExtra:      {extra: "usr/bin/agent\n", settings: "REPOSITORY=https://a\n", trust: "{}"},
		dropRepository: {extra: files, settings: "REPOSITORY=https://b\n", trust: "{}"},
	} {
		got := ""
		for _, l := range read(next).losses(old) {
			got += l.name
		}
		if got != want {
			t.Errorf("lost %q, want %q", got, want)
		}
	}
	if lost := read(nil).losses(old); len(lost) != 2 {
		t.Errorf("a plain image loses %v", lost)
	}
}

func TestAnOlderSignerIsNoRotation(t *testing.T) {
	old, err := readTraits(signedSlot(t, "1", bootKeys(t)))
	require.NoError(t, err)
	earlier := *old.signer
	earlier.Raw, earlier.NotBefore = []byte("another"), earlier.NotBefore.Add(-time.Hour)
	next := old
	next.signer = &earlier
	if lost := next.losses(old); len(lost) != 1 || lost[0].name != dropSigner {
		t.Errorf("going back to a replaced key loses %v", lost)
	}
}

func TestACopyKeepsItsStateAndSchedule(t *testing.T) {
	source, copied := clone(t, template), clone(t, template)
	waves := []manifest.Wave{{Percent: 5}, {Seconds: 86400, Percent: 100}}
	for _, version := range []string{"1", "2", "3"} {
		add(t, source, version, AddOptions{Schedule: on("stable")})
	}
	add(t, source, "4", AddOptions{Schedule: Schedule{Channels: []string{"stable"}, Waves: waves}})
	require.NoError(t, source.Pause("3"))
	chosen, err := Download(t.Context(), source.Dir, t.TempDir(), DownloadOptions{})
	require.NoError(t, err)
	if chosen.Image.Version != "2" {
		t.Errorf("chose %s, although 3 is paused and 4 has reached 5%%", chosen.Image.Version)
	}

	for _, r := range verified(t, source).Releases {
		add(t, copied, r.Image.Version, AddOptions{Schedule: Schedule{Channels: []string{"stable", "beta"}, Source: r.Channels}})
	}
	m := verified(t, copied)
	if paused := m.Releases[2].Channels; !paused["stable"].Paused || !paused["beta"].Paused {
		t.Errorf("the copy of a paused release has %+v", paused)
	}
	if reached := m.Releases[3].Channels["stable"].Percent(time.Now()); reached > 6 {
		t.Errorf("the copy of a staged release has reached %v%%", reached)
	}

	require.NoError(t, source.Pause("4"))
	require.NoError(t, source.Rollback("2", RollbackOptions{Reason: "broken"}))
	require.NoError(t, copied.Follow(manifest.DefaultPlatform, verified(t, source)))
	m = verified(t, copied)
	target, _ := m.RollbackTarget("2", "stable")
	if target.Image.Version != "1" || !m.Releases[3].Channels["stable"].Paused || m.Releases[0].Channels["stable"].Paused {
		t.Errorf("the copies did not follow: %+v", m.Releases)
	}
}

func TestSignedTwins(t *testing.T) {
	r, keys := clone(t, template), bootKeys(t)
	r.Guarded = true
	signed := manifest.DefaultPlatform.Signed()
	for _, version := range []string{"1", "2"} {
		require.NoError(t, second(r.Add(t.Context(), signedSlot(t, version, nil), AddOptions{Schedule: on("beta"), Deltas: 1})))
		require.NoError(t, second(r.Add(t.Context(), signedSlot(t, version, keys), AddOptions{Schedule: on("beta"), Deltas: 1, Beside: true})))
	}
	r.Platform = manifest.DefaultPlatform
	require.NoError(t, r.Promote("2", on("stable")))
	require.NoError(t, r.Withdraw("1", "broken"))
	twins := verified(t, r).For(signed).Releases
	if twins[0].Withdrawn == "" || len(twins[1].Channels) != 2 || len(twins[1].Payloads) != 2 {
		t.Errorf("the signed releases are %+v", twins)
	}

	require.NoError(t, second(r.Add(t.Context(), signedSlot(t, "3", nil), AddOptions{Schedule: on("beta")})))
	fails(t, r.Promote("3", on("stable")), "--allow-dropping signature")
	require.NoError(t, second(r.Add(t.Context(), signedSlot(t, "4", nil), AddOptions{Schedule: on("beta")})))
	fails(t, r.Promote("4", on("stable")), "--allow-dropping signature")
	fails(t, second(r.Add(t.Context(), slot(t, "3"), AddOptions{Beside: true})), "has another root")
}
