//go:build !client

package gitsync

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

func TestTheClusterFileSaysWhereTheGroupsAre(t *testing.T) {
	first := map[string]string{"base.bu": config("base", "1"), "hosts/n1/web.bu": config("web", "1")}
	onSite(t, first, func(t *testing.T, s *site) {
		s.requireTable("base c1 applied")
		s.push(map[string]string{
			"corebox.yaml":  "groups: [{path: base.bu}, {path: hosts/n1/*, selector: corebox.io/name=n1}]",
			"Taskfile.yaml": "version: 3",
		})
		s.requireTable("base c1 applied", "web c2 applied")
		require.Equal(t, "corebox.io/name=n1", s.latest("web").Selector.String())
		require.Equal(t, 1, s.latest("base").Number)

		s.push(map[string]string{"corebox.yaml": "groups: [{path: base.bu}, {path: hosts/n1/*, selector: '!spare'}]"})
		s.requireTable("base c1 applied", "web c3 applied")
		require.Equal(t, "!spare", s.latest("web").Selector.String())

		s.push(map[string]string{"corebox.yaml": "groups: [{path: base.bu}, {path: host/n1/*}]\nos: {canry: 1}", "base.bu": config("base", "2")})
		s.requireTable("base c4 applied", "corebox.yaml/groups c4 invalid", "corebox.yaml/os c4 invalid", "web c4 invalid")
		require.Equal(t, "corebox.yaml:2", s.snapshot().State.Results["corebox.yaml/os"].Position())
		require.True(t, s.has("web"), "a slip in a path deletes nothing")

		s.push(map[string]string{"corebox.yaml": "os: {}\ngroup: []"})
		require.Equal(t, "corebox.yaml:2", s.snapshot().State.Attempt.Position())

		s.push(map[string]string{"corebox.yaml": "groups: [{path: base.bu}]"})
		s.requireTable("base c4 applied")
		require.False(t, s.has("web"))
	})
}

func TestLosingTheEntriesDeletesNoGroup(t *testing.T) {
	const file = "os: {version: 1}\ngroups: [{path: '*.bu'}, {path: hosts/n1/*}]"
	for name, slip := range map[string]map[string]string{
		"no file":      {"corebox.yaml": ""},
		"no groups":    {"corebox.yaml": "os: {version: 1}"},
		"no config":    {"corebox.yaml": "os: {version: 1}", "base.bu": "", "hosts/n1/web.bu": "", "n1/web.bu": config("web", "1")},
		"web.bu.txt":   {"hosts/n1/web.bu": "", "hosts/n1/web.bu.txt": "text", "hosts/n1/db.bu": config("db", "1")},
		"corebox.yml":  {"corebox.yaml": "", "corebox.yml": file},
		"Corebox.yaml": {"corebox.yaml": "", "Corebox.yaml": file},
	} {
		first := map[string]string{"corebox.yaml": file, "base.bu": config("base", "1"), "hosts/n1/web.bu": config("web", "1")}
		onSite(t, first, func(t *testing.T, s *site) {
			s.push(slip)
			require.True(t, s.has("web") && s.has("base"), name)
			require.Equal(t, gitsource.Invalid, s.state().Attempt.Outcome, name)
			require.Equal(t, name != "no file", s.orders().Declared.Version == "1", name)
		})
	}
}

func TestASecondEntryForAPathLeavesTheFirstGroupItsName(t *testing.T) {
	entry := func(name string) string { return "{path: web.bu, name: " + name + ", selector: role=" + name + "}, " }
	alone := map[string]string{"corebox.yaml": "groups: [{path: web.bu, selector: '!role'}]", "web.bu": config("web", "1")}
	onSite(t, alone, func(t *testing.T, s *site) {
		s.push(map[string]string{"corebox.yaml": "groups: [" + entry("a") + entry("z") + "{path: web.bu, selector: '!role'}]"})
		s.push(map[string]string{"README.md": "text"})
		s.requireTable("a c2 applied", "web c1 applied", "z c2 applied")
		s.push(alone)
		s.requireTable("web c1 applied")
	})
}
