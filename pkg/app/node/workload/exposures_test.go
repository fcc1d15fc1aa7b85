package workload

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/exposure"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

func TestANodeReportsAnExposureUntilADeployClosesIt(t *testing.T) {
	e := Exposures{Root: t.TempDir()}
	assign := func(group, definitionID string, s project.Service) (lines []string) {
		plain, err := json.Marshal(s)
		require.NoError(t, err)
		require.NoError(t, projectdir.Local{Root: e.Root, Group: group}.StoreDefinition(definitionID, project.Pack(plain), nil))
		text, err := json.Marshal(project.Assignment{Services: []project.Assigned{{Name: s.Name, DefinitionID: definitionID}}})
		require.NoError(t, err)
		file := filepath.Join(e.Root, project.AssignmentPath(group))
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
		require.NoError(t, os.WriteFile(file, text, 0o644))
		for _, f := range e.Find() {
			lines = append(lines, f.Line())
		}
		return lines
	}
	old := project.Service{Name: "db"}
	projecttest.Set(&old, "ports", []byte(`[{"target": 5432, "published": "5432", "protocol": "tcp"}]`))
	require.Empty(t, assign(project.ProxyGroup, "0", old))
	require.Equal(t, []string{
		"group shop: warning: open port shop/db: the port 5432/tcp of service db leads to a database, and is published to all hosts; " +
			"'appctl deploy -p shop' closes it, unless the file has '0.0.0.0:5432:5432' in ports",
		"group shop: warning: isolation shop: its containers can read the hoster's metadata service; 'appctl deploy -p shop' ends that",
	}, assign("shop", "1", old))
	require.Empty(t, assign("shop", "2", old.Stop()))

	closed := []project.Service{old.WithEgress(old.DefaultEgress())}
	require.NoError(t, exposure.Close(closed))
	require.Empty(t, assign("shop", "3", closed[0]))

	explicit := old
	explicit.EgressSettings.Metadata = true
	projecttest.Set(&explicit, "ports", []byte(`[{"host_ip": "0.0.0.0", "target": 5432, "published": "5432", "protocol": "tcp"}]`))
	require.Empty(t, assign("shop", "4", explicit))

	projecttest.Set(&explicit, "ports", []byte(`[{"host_ip": "127.198.19.1", "target": 80, "protocol": "tcp"}]`))
	require.Equal(t, []string{
		"group shop: warning: isolation shop: other applications can reach its site round the proxy; 'appctl deploy -p shop' ends that",
	}, assign("shop", "5", explicit))
}
