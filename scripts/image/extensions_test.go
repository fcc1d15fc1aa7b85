package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/scripts/image/root"
	"github.com/corebox-os/corebox/scripts/internal/publisher"
)

func TestExtensionOnlyAddsToUsr(t *testing.T) {
	files, system := root.NewTree(), root.NewTree()
	for name := range strings.FieldsSeq("usr/sbin/tool usr/bin/ls etc/tool.conf etc/hosts usr/local/bin/a usr/share/man/a var/lib/a") {
		files.Text(name, []byte(name))
	}
	files.Symlink("usr/bin/tool", "../sbin/tool")
	system.Symlink("usr/bin/ls", "corebox")
	system.Text("etc/hosts", nil)
	e := &extension{Name: "x", tree: root.NewTree()}
	e.place(files)
	e.leaveOut(system)
	e.copyEtcAtBoot()
	got := map[string]string{}
	for _, name := range e.tree.Names() {
		if f, _ := e.tree.Get(name); !f.Mode.IsDir() {
			got[name] = string(f.Data)
		}
	}
	require.Equal(t, map[string]string{
		"usr/bin/tool": "usr/sbin/tool", "usr/share/factory/etc/tool.conf": "etc/tool.conf",
		"usr/lib/tmpfiles.d/extension-x-etc.conf": "C \"/etc/tool.conf\"\n",
	}, got)
}

func TestOwnFileIsNeverLeftOut(t *testing.T) {
	t.Chdir(t.TempDir())
	system := root.NewTree()
	system.Text("usr/bin/curl", nil)
	system.Text("etc/os-release", nil)
	take := func(name, file string) (*root.Tree, error) {
		e := &extension{Name: name, tree: root.NewTree()}
		require.NoError(t, os.MkdirAll(filepath.Dir(e.source(file)), 0o755))
		require.NoError(t, os.WriteFile(e.source(file), nil, 0o644))
		require.NoError(t, os.WriteFile(e.source("packages"), nil, 0o644))
		return e.tree, e.takeOwnFiles(system)
	}
	tree, err := take("good", "usr/sbin/tool")
	require.NoError(t, err)
	require.True(t, tree.Has("usr/bin/tool"))
	for _, file := range []string{"usr/sbin/curl", "etc/os-release", "opt/x", "module", "usr/local/bin/x"} {
		_, err := take(strings.ReplaceAll(file, "/", "-"), file)
		require.ErrorContains(t, err, file)
	}
}

func TestChoiceOfExtensions(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"iscsi", "zfs"} {
		require.NoError(t, os.MkdirAll(filepath.Join(extensionsDir, name), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(extensionsDir, name, "packages"), nil, 0o644))
	}
	chosen := func(b builder) []string {
		b.quiet = true
		require.NoError(t, b.chooseExtensions())
		return b.extensions
	}
	require.Empty(t, chosen(builder{arch: arch.AMD64}))

	const settings = `{"url": "https://example.com", "destination": "/srv", "root": {}, "extensions": ["zfs", "iscsi"]}`
	require.NoError(t, os.WriteFile(publisher.File, []byte(settings), 0o644))
	require.Equal(t, []string{"iscsi", "zfs"}, chosen(builder{arch: arch.AMD64}))
	require.Equal(t, []string{"iscsi"}, chosen(builder{arch: arch.ARM64}))
	require.Equal(t, []string{"zfs"}, chosen(builder{arch: arch.AMD64, extensions: []string{"zfs"}}))
	require.Empty(t, chosen(builder{arch: arch.AMD64, extensions: []string{}}))
	require.Empty(t, chosen(builder{arch: arch.AMD64, dev: true}))

	misspelt := builder{arch: arch.AMD64, extensions: []string{"zsf"}}
	require.ErrorContains(t, misspelt.chooseExtensions(), "there is no list")
}
