package inventory

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/servicelog"
	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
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

func TestNothingIsDeletedDuringTheTrialOfAnyProject(t *testing.T) {
	n := newNode(t)
	fsynctest.Write(t, n.l.Root, `var/lib/corebox/config/undo.json=[{"Path":"`+project.AssignmentPath("blog")+`"}]`)
	require.ErrorContains(t, Delete(t.Context(), n, n.l, []string{n.path("left")}), "under way")
}

// A guardingNode refuses to remove a volume while the record has it, as boxd does.
type guardingNode struct {
	*node
	refusal error
}

func (g guardingNode) VolumeRemove(ctx context.Context, name string, o client.VolumeRemoveOptions) (client.VolumeRemoveResult, error) {
	if slices.ContainsFunc(g.record().Data["old"].Places, func(p spec.MountedPlace) bool { return p.Volume == name }) {
		return client.VolumeRemoveResult{}, g.refusal
	}
	return g.node.VolumeRemove(ctx, name, o)
}

func TestWhenAGuardedVolumeGoes(t *testing.T) {
	for name, c := range map[string]struct {
		refusal   error
		hasData   string // noded's response
		isDeleted bool
	}{
		"a per-node volume":      {errdefs.ErrPermissionDenied, "false", true},
		"the only data":          {errdefs.ErrPermissionDenied, "true", false},
		"noded cannot tell":      {errdefs.ErrPermissionDenied, "no quorum", false},
		"boxd has another error": {errdefs.ErrConflict, "false", false},
	} {
		n := newNode(t)
		serveAsNoded(t, n.l.Root, c.hasData)
		err := Delete(t.Context(), guardingNode{n, c.refusal}, n.l, []string{n.path("left")})
		require.Equal(t, c.isDeleted, err == nil, "%s: %v", name, err)
		require.Equal(t, c.isDeleted, !observe.Exists(n.path("left")), name)
	}
}

func serveAsNoded(t *testing.T, root, response string) {
	fsynctest.Write(t, root, "var/lib/corebox/cluster/state.json run/corebox/other")
	listener, err := net.Listen("unix", root+drainer.Socket)
	require.NoError(t, err)
	respond := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, response) } // the client reports a failure
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(respond)}}
	server.Start()
	t.Cleanup(server.Close)
}
