package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/image/root"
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
