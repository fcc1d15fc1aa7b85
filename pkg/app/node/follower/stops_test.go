package follower

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestATurnThatStopsAServiceStopsItsSidecars(t *testing.T) {
	p := &preparation{Local: projectdir.Local{Root: t.TempDir(), Group: "shop"}, services: map[string]project.Service{}}
	require.NoError(t, os.MkdirAll(p.DefinitionPath(""), 0o700))
	var before project.Assignment
	for _, s := range [][2]string{
		{"db", `{}`}, {"tracer", `{"pid": "service:exporter"}`}, {"exporter", `{"network_mode": "service:db"}`},
		{"backup", `{"volumes_from": ["db:ro"]}`}, {"web", `{"volumes_from": ["container:other"]}`},
	} {
		require.NoError(t, os.WriteFile(p.DefinitionPath(s[0]), project.Pack(fmt.Appendf(nil, `{"name": %q, "definition": %s}`, s[0], s[1])), 0o600))
		before.Services = append(before.Services, project.Assigned{Name: s[0], DefinitionID: s[0]})
	}
	a, err := p.assign(project.Manifest{}, project.StopAllBut("v2", []string{"tracer", "exporter", "backup", "web"}), before)
	require.NoError(t, err)
	require.Equal(t, []project.Assigned{{Name: "web", DefinitionID: "web"}}, a.Services)
}

func TestARestoreFailsWhileARemovedServiceRuns(t *testing.T) {
	root, err := os.MkdirTemp("", "") // short enough for a socket
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(root)) })
	assignment := filepath.Join(root, project.AssignmentPath("shop"))
	require.NoError(t, os.MkdirAll(filepath.Dir(assignment), 0o755))
	require.NoError(t, os.Mkdir(root+"/run", 0o755))
	listener, err := net.Listen("unix", root+"/run/docker.sock")
	require.NoError(t, err)
	engine := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprint(w, `[{"Labels": {"com.docker.compose.service": "db"}}]`)
	})}}
	engine.Start()
	t.Cleanup(engine.Close)
	for assigned, stopped := range map[string]bool{"db": true, "web": false} {
		text, err := json.Marshal(project.Assignment{Services: []project.Assigned{{Name: assigned}}})
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(assignment, text, 0o644))
		require.Equal(t, stopped, checkStopped(t.Context(), projectdir.Local{Root: root, Group: "shop"}) == nil)
	}
}
