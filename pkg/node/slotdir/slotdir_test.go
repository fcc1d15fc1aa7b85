package slotdir

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// choose returns the slot for a server, given the data directory of the tools.
func choose(t *testing.T, c Choice, share, architecture, flavor string) (Slot, error) {
	s := Source{scratch: t.TempDir(), say: func(line string) { require.NotContains(t, line, "secret") }}
	if err := s.open(c, share); err != nil {
		return Slot{}, err
	}
	return s.For(t.Context(), architecture, flavor)
}

func TestTheFilesOfARelease(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "[release]")
	require.NoError(t, os.Mkdir(dir, 0o755))
	intel, metal, arm := newImage(t, "1", "x86-64/default"), newImage(t, "1", "x86-64/metal"), newImage(t, "1", "arm64/metal")
	intel.writeISO(dir + "/corebox-1.iso")
	metal.writeISO(dir + "/corebox-1-metal.iso")
	armISO := arm.writeISO(dir + "/corebox-1-metal-arm64.iso")
	for _, c := range []struct {
		images               []string
		architecture, flavor string
		want                 image
	}{
		{[]string{dir}, "x86-64", "", intel},
		{[]string{dir}, "x86-64", "metal", metal},
		{[]string{dir}, "arm64", "", arm},
		{[]string{intel.dir, armISO}, "arm64", "metal", arm},
		{[]string{intel.dir, armISO}, "x86-64", "default", intel},
	} {
		slot, err := choose(t, Choice{Images: c.images}, t.TempDir(), c.architecture, c.flavor)
		require.NoError(t, err)
		c.want.requireIn(slot)
	}
}

func TestUnusableFiles(t *testing.T) {
	m, dir := newImage(t, "1", "x86-64/default"), t.TempDir()
	whole := readFile(t, m.writeISO(dir+"/whole"))
	file := func(name string, data []byte) []string {
		writeFile(t, dir+"/"+name, data)
		return []string{dir + "/" + name}
	}
	for want, images := range map[string][]string{
		"not a corebox ISO; expected a release's ISO": file("corebox.qcow2", make([]byte, 1<<20)),
		"is truncated":                          file("half", whole[:bytes.Index(whole, []byte("1 for x86"))]),
		"root.erofs":                            file("root", bytes.Replace(whole, []byte("1 for x86"), []byte("2 for x86"), 1)),
		"extension zfs is missing or damaged":   file("extension", bytes.Replace(whole, []byte("the extension"), []byte("THE extension"), 1)),
		"no such file":                          {dir + "/absent"},
		"use --repository":                      {dir},
		"two images for the platform x86-64":    {m.dir, dir + "/whole"},
		"arm64/default, and there is only x86-": {m.dir},
	} {
		_, err := choose(t, Choice{Images: images}, t.TempDir(), "arm64", "")
		require.ErrorContains(t, err, want)
	}
}

func TestInstalledImages(t *testing.T) {
	share := t.TempDir()
	_, err := choose(t, Choice{}, share, "arm64", "")
	require.ErrorContains(t, err, "no release is installed")
	_, err = choose(t, Choice{Version: "1"}, share, "arm64", "")
	require.ErrorContains(t, err, "without --repository")

	intel, arm := newImage(t, "1", "x86-64/default"), newImage(t, "2", "arm64/default")
	writeFile(t, share+"/publisher.json", []byte(`{"url": "`+serve(t, t.TempDir())+`", "root": {}}`))
	require.NoError(t, os.CopyFS(share+"/slot", os.DirFS(intel.dir)))
	_, err = choose(t, Choice{}, share, "arm64", "")
	require.ErrorContains(t, err, "make install ARCH=arm64", "the publisher's image would hand the node to its channel")

	require.NoError(t, os.CopyFS(share+"/arm64/slot", os.DirFS(arm.dir)))
	for architecture, want := range map[string]image{"x86-64": intel, "arm64": arm} {
		slot, err := choose(t, Choice{}, share, architecture, "")
		require.NoError(t, err)
		want.requireIn(slot)
	}
}

func TestEarlierReleases(t *testing.T) {
	share, warnings := t.TempDir(), ""
	images := map[string]image{
		"slot": newImage(t, "2", "x86-64/default"), "slot.previous": newImage(t, "1", "x86-64/default"),
		"arm64/slot": newImage(t, "4", "arm64/default"), "arm64/slot.previous": newImage(t, "3", "arm64/default"),
	}
	for dir, m := range images {
		require.NoError(t, os.CopyFS(filepath.Join(share, dir), os.DirFS(m.dir)))
	}
	s := Source{scratch: t.TempDir(), say: func(line string) { warnings += line }}
	require.NoError(t, s.open(Choice{}, share))
	named := newImage(t, "5", "x86-64/default")
	require.NoError(t, s.AddEarlier([]string{named.writeISO(t.TempDir() + "/old.iso")}))
	require.ErrorContains(t, s.AddEarlier([]string{share + "/absent"}), "no such file")
	images["named"] = named
	for name, m := range images {
		found := s.Earlier(m.version)
		require.Len(t, found, 1, name)
		m.requireIn(found[0])
	}
	target, err := s.For(t.Context(), "x86-64", "")
	require.NoError(t, err)
	require.Equal(t, "2", target.Version)

	require.NoError(t, os.Truncate(share+"/slot.previous/root.erofs", 1))
	require.Empty(t, s.Earlier("6"))
	require.Empty(t, warnings)
	require.Empty(t, s.Earlier("1"))
	require.Contains(t, warnings, "slot.previous")
}

func TestWhereTheDataOfAProgramIs(t *testing.T) {
	require.Equal(t, "/tools/share/corebox", shareDir("darwin", "/tools/bin/corebox"))
	require.Equal(t, "/tools", shareDir("windows", "/tools/nodectl.exe"))
}

func TestAnImageWithoutATrustedRootHasNoPublisher(t *testing.T) {
	require.False(t, Slot{Dir: newImage(t, "1", "x86-64/default").dir}.HasPublisher())
}

func TestTheReleasesOfARepository(t *testing.T) {
	need.Long(t)
	r, stable, beta := newRepository(t), newImage(t, "7", "arm64/default"), newImage(t, "8", "arm64/default")
	_, err := r.Add(t.Context(), stable.dir, onChannel("stable"))
	require.NoError(t, err)
	_, err = r.Add(t.Context(), beta.dir, onChannel("beta"))
	require.NoError(t, err)
	url, root, bundle := serve(t, r.Dir), filepath.Join(r.Dir, release.RootFile), t.TempDir()+"/bundle"
	_, err = r.Bundle("7", bundle)
	require.NoError(t, err)
	plain, published := t.TempDir(), t.TempDir()
	writeFile(t, published+"/publisher.json", fmt.Appendf(nil, `{"url": %q, "root": %s}`, url, readFile(t, root)))
	withPassword := strings.Replace(url, "//", "//user:secret@", 1)

	for _, c := range []struct {
		choice Choice
		share  string
		want   image
	}{
		{Choice{}, published, stable},
		{Choice{Version: "8"}, published, beta},
		{Choice{Repository: serve(t, r.Dir)}, published, stable},
		{Choice{Repository: withPassword, Root: root}, plain, stable},
		{Choice{Repository: url, Root: published + "/publisher.json"}, plain, stable},
		{Choice{Repository: r.Dir}, plain, stable},
		{Choice{Repository: bundle, Root: root}, plain, stable},
	} {
		slot, err := choose(t, c.choice, c.share, "arm64", "")
		require.NoError(t, err, "%+v", c.choice)
		c.want.requireIn(slot)
	}

	refuses := func(c Choice, share, architecture, want string) {
		t.Helper()
		_, err := choose(t, c, share, architecture, "")
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "secret")
	}
	other := newRepository(t)
	_, err = other.Add(t.Context(), stable.dir, onChannel("stable"))
	require.NoError(t, err)
	refuses(Choice{Repository: serve(t, other.Dir)}, published, "arm64", "cannot download")
	refuses(Choice{Repository: other.Dir}, published, "arm64", "cannot download")
	refuses(Choice{Root: filepath.Join(other.Dir, release.RootFile)}, published, "arm64", "cannot download")
	refuses(Choice{Repository: withPassword}, plain, "arm64", "without a trusted root")
	refuses(Choice{Repository: url, Root: bundle}, plain, "arm64", "as the trusted root")
	refuses(Choice{Version: "9"}, published, "arm64", "9")
	refuses(Choice{}, published, "x86-64", "none for x86-64/default")

	require.NoError(t, filepath.WalkDir(r.Dir, func(name string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(name, ".payload") {
			writeFile(t, name, make([]byte, len(readFile(t, name))))
		}
		return err
	}))
	refuses(Choice{}, published, "arm64", "signed hash")
}
