package catalog

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestANodeGetsNoSettingThatItWouldIgnore(t *testing.T) {
	private := project.Service{Name: "db", Claims: []string{"port 5432/tcp on 127.198.19.1"}}
	startsFirst := project.Service{Name: "web", Definition: project.NewDefinition(map[string]json.RawMessage{"deploy": []byte(`{"update_config": {"order": "start-first"}}`)})}
	f := newFleet(t, 0)
	f.put(layout.Nodes+"n1", `{"name":"n1","address":"fd00::1"}`)
	f.put(layout.Live+"n1", `{"compose":1}`)
	require.ErrorContains(t, f.setProject(private), "update n1 first")
	require.ErrorContains(t, f.setProject(startsFirst), "update n1 first")

	f.put(layout.Live+"n1", `{"compose":2}`)
	require.NoError(t, f.setProject(startsFirst))
	require.NoError(t, f.setProject(private), "no other node needs the port")
	f.put(layout.Nodes+"n2", `{"name":"n2","address":"10.0.0.2"}`)
	require.ErrorContains(t, f.setProject(private), "need IPv4")
	f.put(layout.Nodes+"n1", `{"name":"n1","address":"fd00::1","secondAddress":"10.0.0.1"}`)
	require.NoError(t, f.setProject(private))
}

func TestANodeOfRelease040GetsNoChangeThatItCannotGuard(t *testing.T) {
	f := newFleet(t, 0)
	f.put(layout.Nodes+"n1", `{"name":"n1"}`)
	f.put(layout.Live+"n1", `{"compose":1}`)
	require.NoError(t, f.setProject(project.Service{Name: "db", Data: []string{"./data"}}))
	for _, s := range []project.Service{
		{Name: "db", Data: []string{"./other"}},
		{Name: "db", Data: []string{"./data"}, Files: []project.File{{Path: "project/data/app.db"}}},
	} {
		require.ErrorContains(t, f.setProject(s), "update n1 first")
	}
	require.NoError(t, f.setProject(project.Service{Name: "db", Data: []string{"./data", "./more"}}))
}
