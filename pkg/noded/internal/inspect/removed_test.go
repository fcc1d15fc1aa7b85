package inspect

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/servicelog"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestWhichLinesOfRemovedContainersAreShown(t *testing.T) {
	root := local.Root(t.TempDir())
	l := projectdir.Local{Root: string(root), Group: "shop"}
	for name, text := range map[string]string{project.AssignmentPath("shop"): `{"services":[{"name":"web"}]}`, local.SecretsDir + "/key": "new-canary"} {
		require.NoError(t, os.MkdirAll(filepath.Dir(root.Path(name)), 0o700))
		require.NoError(t, os.WriteFile(root.Path(name), []byte(text), 0o600))
	}
	var now int64
	remove := func(service, id string, isReverted bool, messages ...string) {
		c := servicelog.Removed{ID: id, Number: "1", IsReverted: isReverted, Created: time.Unix(now, 0)}
		for _, message := range messages {
			now++
			c.Lines = append(c.Lines, time.Unix(now, 0).Format(time.RFC3339Nano)+" "+message+"\n")
		}
		require.NoError(t, servicelog.Store(l, service, c))
		files, err := filepath.Glob(l.Path("logs."+service, "*-"+id))
		require.NoError(t, err)
		require.NoError(t, os.Chtimes(files[0], time.Time{}, time.Unix(now, 0)))
	}
	show := func(q query, present shown) string {
		q.Project = "shop"
		entries := (&merger{Server: Server{Root: root}, query: q}).removedEntries(present)
		sortByTime(entries)
		var messages []string
		for _, e := range entries {
			messages = append(messages, e.Message)
		}
		return strings.Join(messages, " ")
	}
	having := func(lines int) shown { return shown{lines: map[string]int{"web": lines}} }

	remove("web", "a", false, "a1", "a2")
	remove("gone", "g", false, "new-canary")
	remove("web", "b", false, "b1", "b2")
	require.Equal(t, "a1 a2 b1 b2", show(query{lines: 100}, having(1)))
	require.Equal(t, "a2 b1 b2", show(query{lines: 4}, having(1)))
	require.Empty(t, show(query{lines: 4}, having(4)))
	require.Empty(t, show(query{}, having(0)))
	require.Equal(t, "a1 a2 b1 b2", show(query{lines: maxLines}, having(maxLines)))
	require.Equal(t, "a2 b1 b2", show(query{lines: maxLines, Since: time.Unix(2, 0)}, having(0)))
	require.Equal(t, "a1 a2", show(query{lines: 100}, shown{ids: map[string]bool{"b": true}}))
	require.Equal(t, "[redacted]", show(query{lines: 100, Services: []string{"gone"}}, having(0)))

	t.Log("the lines of a failed deploy have a limit of their own, until the next change")
	remove("web", "c", true, "c1", "c2")
	remove("new", "n", true, "n1")
	require.Equal(t, "c2 n1", show(query{lines: 1}, having(1)))
	require.Equal(t, "b2 c1 c2 n1", show(query{lines: 4}, having(1)))
	remove("web", "d", false, "d1")
	require.Empty(t, show(query{lines: 1}, having(1)))
	require.Equal(t, "c2 d1", show(query{lines: 3}, having(1)))
}
