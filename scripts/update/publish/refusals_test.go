package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
	"github.com/corebox-os/corebox/pkg/update/release"
	"github.com/corebox-os/corebox/scripts/internal/publisher"
)

// A fixture is a channel in a directory, and a clean checkout in which nothing can be built.
type fixture struct {
	*job
	t            *testing.T
	site, secret string
}

func newFixture(t *testing.T) fixture {
	need.Long(t)
	r, site, keys, bin := inCheckout(t), t.TempDir(), t.TempDir(), t.TempDir()
	setChannel(t, serve(t, site), site, keys)
	require.NoError(t, r.setUp())
	require.NoError(t, os.WriteFile("VERSION", []byte("1.0.0\n"), 0o644))
	require.NoError(t, os.WriteFile(bin+"/git", []byte("#!/bin/sh\necho $CHANGED\n"), 0o755))
	t.Setenv("PATH", bin)
	t.Setenv("CHANGED", "")
	f := fixture{t: t, site: site, secret: contentOf(t, keys+"/publish.secret")}
	t.Setenv(keysVariable, f.secret)
	var err error
	f.job, err = r.newJob()
	require.NoError(t, err)
	return f
}

// again returns the run with the secret, which each job takes away.
func (f fixture) again() *run {
	f.t.Setenv(keysVariable, f.secret)
	return f.run
}

func (f fixture) sign(change func() error) {
	require.NoError(f.t, f.at(func(release.Summary) error { return change() }))
}

// refuses also requires that nothing is signed.
func (f fixture) refuses(operation func() error, why string) {
	f.t.Helper()
	before := contentOf(f.t, f.site+"/metadata/timestamp.json")
	require.ErrorContains(f.t, operation(), why)
	require.Equal(f.t, before, contentOf(f.t, f.site+"/metadata/timestamp.json"))
}

func TestNoJobSignsAnExpiredRepositoryUnasked(t *testing.T) {
	f := newFixture(t)
	f.signer.Now = func() time.Time { return time.Now().AddDate(0, -3, 0) }
	f.sign(func() error { return f.signer.Refresh(release.RefreshOptions{}) })
	for _, answer := range []string{"", "no"} {
		t.Setenv("EXPIRED", answer)
		f.refuses(f.again().renew, "EXPIRED=yes")
		f.refuses(f.again().job, "EXPIRED=yes")
	}
	t.Setenv("EXPIRED", "yes")
	require.NoError(t, f.again().renew())

	f.signer.Now = func() time.Time { return time.Now().AddDate(0, 0, -360) }
	f.sign(func() error { return f.signer.Refresh(release.RefreshOptions{Targets: true}) })
	require.ErrorContains(t, f.again().renew(), "cannot renew the targets metadata")
}

func TestAJobPassesOnNothingDoubtful(t *testing.T) {
	f := newFixture(t)
	t.Setenv("CHANGED", "M main.go")
	f.refuses(f.again().job, "uncommitted changes")
	t.Setenv("CHANGED", "")
	require.ErrorContains(t, f.keys.checkPublishes(true), "Secure Boot")
	require.ErrorContains(t, keyring{dir: t.TempDir()}.checkPublishes(false), "targets key")

	f.sign(func() error {
		_, err := f.signer.Add(t.Context(), payloadtest.Slot(t, "1.0.0", nil), release.AddOptions{Schedule: release.Schedule{Channels: []string{beta}}})
		return err
	})
	payloads, err := filepath.Glob(f.site + "/targets/1.0.0/*")
	require.NoError(t, err)
	sound := contentOf(t, payloads[0])
	require.NoError(t, os.WriteFile(payloads[0], make([]byte, len(sound)), 0o644))
	f.refuses(f.promote, "cannot verify")
	require.ErrorContains(t, f.again().renew(), "cannot verify")
	require.ErrorContains(t, f.again().job(), "cannot verify")
	require.NoError(t, os.WriteFile(payloads[0], []byte(sound), 0o644))

	signer := f.signer
	f.signer.Keys = release.NewKeys(t.TempDir(), "")
	f.refuses(f.promote, "key")
	f.refuses(func() error { return f.renewMetadata(release.RefreshOptions{}) }, "key")
	keys := f.keys
	f.keys.dir = t.TempDir()
	f.refuses(func() error { return f.renewMetadata(release.RefreshOptions{}) }, "another channel's")
	f.signer, f.keys = signer, keys
	require.NoError(t, f.promote())

	f.sign(func() error { return f.signer.Pause("1.0.0") })
	f.refuses(f.promote, "paused or withdrawn")
	err = f.again().job()
	require.ErrorContains(t, err, "paused or withdrawn")
	require.NotContains(t, err.Error(), "cannot run go", "it has begun to build")

	elsewhere := strings.ReplaceAll(contentOf(t, publisher.File), f.settings.URL, serve(t, t.TempDir()))
	require.NoError(t, os.WriteFile(publisher.File, []byte(elsewhere), 0o644))
	require.ErrorContains(t, f.again().job(), "cannot verify")
}
