package inventory

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/servicelog"
	"github.com/corebox-os/corebox/pkg/internal/testing/fsynctest"
)

func TestLogsGoOnlyWithTheLastDataOfAServiceThatHasLeft(t *testing.T) {
	existing := t.TempDir()
	for name, c := range map[string]struct {
		service string
		rest    project.Stored // what else the node has
		stay    bool
	}{
		"it is assigned":           {"db", project.Stored{}, true},
		"it has more data":         {"old", project.Stored{Group: "shop", Services: []string{"old"}, Path: existing}, true},
		"it has no more":           {"old", project.Stored{Group: "shop", Services: []string{"old"}, Path: existing + "/gone"}, false},
		"its other data is shared": {"old", project.Stored{Group: "shop", Services: []string{"old"}, Path: existing, External: true}, false},
		"another service has data": {"old", project.Stored{Group: "shop", Services: []string{"db"}, Path: existing}, false},
		"a namesake has data":      {"old", project.Stored{Group: "blog", Services: []string{"old"}, Path: existing}, false},
	} {
		n := newNode(t)
		fsynctest.Write(t, n.l.Path(), "logs."+c.service+"/1 logs.bystander/1")
		s := survey{items: []item{{Stored: c.rest}}}
		require.NoError(t, s.deleteLogs(n.l, []item{{Stored: project.Stored{Services: []string{c.service}}}}), name)
		want := []string{"bystander"}
		if c.stay {
			want = append(want, c.service)
		}
		require.ElementsMatch(t, want, servicelog.Services(n.l), name)
	}
}

func TestADeletionTakesTheLogsOfAServiceThatHasLeft(t *testing.T) {
	n := newNode(t)
	fsynctest.Write(t, n.l.Path(), "logs.db/1 logs.old/1")
	before := n.list()
	require.NoError(t, Delete(t.Context(), n, n.l, []string{before["left"].Path, before["left.1.replaced"].Path, before["dropped"].Path}))
	require.Equal(t, []string{"db"}, servicelog.Services(n.l))
}
