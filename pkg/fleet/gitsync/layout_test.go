//go:build !client

package gitsync

import (
	"testing"

	"github.com/stretchr/testify/require"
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
