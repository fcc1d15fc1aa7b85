package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

func setChannel(t *testing.T, url, destination, keys string) {
	for name, value := range map[string]string{
		"URL": url, "TO": destination, "KEYS": keys, "PLATFORMS": "x86-64/default", "SECURE_BOOT": "no", "COREBOX_RELEASE_PASSPHRASE_ROOT": "the owner's",
	} {
		t.Setenv(name, value)
	}
}

func TestSetUpReplacesNoOtherFile(t *testing.T) {
	r := inCheckout(t)
	for _, name := range []string{"site/index.html", "site/install.sh", "site/targets.pem", "site/root.json", "site/metadata/1.root.json", "keys/env", "keys/renew.secret"} {
		dir := t.TempDir()
		file := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
		require.NoError(t, os.WriteFile(file, []byte("mine"), 0o644))
		setChannel(t, serve(t, dir+"/site"), dir+"/site", dir+"/keys")
		require.Error(t, r.setUp(), name)
		require.Equal(t, "mine", contentOf(t, file))
		require.NoFileExists(t, dir+"/site/metadata/timestamp.json")
	}
}

func TestOnlyACurrentAndWholeCopyPasses(t *testing.T) {
	need.Long(t)
	r, site, served, keys := inCheckout(t), t.TempDir(), t.TempDir(), t.TempDir()
	setChannel(t, serve(t, served), site, keys)
	require.NoError(t, r.setUp())
	t.Setenv(keysVariable, contentOf(t, keys+"/publish.secret"))
	j, err := r.newJob()
	require.NoError(t, err)
	trial := setup{run: r, settings: j.settings}
	require.Contains(t, trial.tryURL(), "WARNING: nodes cannot read")

	files := t.TempDir()
	require.NoError(t, os.WriteFile(files+"/corebox.iso", []byte("image"), 0o644))
	require.NoError(t, j.at(func(release.Summary) error {
		_, err := j.signer.Add(t.Context(), payloadtest.Slot(t, "1", nil), release.AddOptions{Schedule: release.Schedule{Channels: []string{stable}}, Files: files})
		return err
	}))
	synchronize := func() {
		require.NoError(t, os.RemoveAll(served))
		require.NoError(t, os.CopyFS(served, os.DirFS(site)))
	}
	synchronize()
	require.Contains(t, trial.tryURL(), "serves the channel")
	require.NoError(t, j.verifyWhole())

	overwrite := func(file string) error { return os.WriteFile(file, make([]byte, len(contentOf(t, file))), 0o644) }
	shorten := func(file string) error { return os.Truncate(file, 1) }
	for _, c := range []struct {
		pattern string
		damage  func(string) error
	}{
		{"targets/1/*", os.Remove}, {"targets/1/*", overwrite}, {"files/*/corebox.iso", os.Remove}, {"files/*/corebox.iso", shorten}, {"install.sh", overwrite},
	} {
		names, err := filepath.Glob(filepath.Join(served, c.pattern))
		require.NoError(t, err)
		require.NoError(t, c.damage(names[0]))
		require.Error(t, j.verifyWhole(), c.pattern)
		synchronize()
	}

	t.Setenv(keysVariable, contentOf(t, keys+"/renew.secret"))
	require.ErrorContains(t, r.renew(), "it serves the metadata of")
}

func TestRenewReplacesLostCopies(t *testing.T) {
	need.Long(t)
	r, site, keys := inCheckout(t), t.TempDir(), t.TempDir()
	setChannel(t, serve(t, site), site, keys)
	require.NoError(t, r.setUp())
	lost := map[string]string{}
	for _, name := range []string{"root.json", "install.sh", "index.html", "targets.pem"} {
		file := filepath.Join(site, name)
		lost[file] = contentOf(t, file)
		require.NoError(t, os.Remove(file))
	}

	t.Setenv(keysVariable, contentOf(t, keys+"/renew.secret"))
	require.NoError(t, r.renew())
	for file, content := range lost {
		require.Equal(t, content, contentOf(t, file))
	}
}
