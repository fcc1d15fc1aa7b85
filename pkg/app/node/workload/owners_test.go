package workload

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
)

func TestAUnitBelongsToTheOnlyGroupThatHasIt(t *testing.T) {
	w := NewWatch(Node{Root: local.Root(t.TempDir())})
	require.NoError(t, os.MkdirAll(w.Root.Path("/etc/systemd/system"), 0o755))
	for _, name := range []string{"own", "shared"} {
		require.NoError(t, os.WriteFile(w.Root.Path("/etc/systemd/system/"+name+".service"), []byte("[Unit]\n"), 0o644))
	}
	units, owners := w.unitsOfGroups([]byte(`{
		"web": {"digest": "a", "record": {"written": {"/etc/systemd/system/own.service": "", "/etc/systemd/system/shared.service": ""}}},
		"db": {"digest": "b", "record": {"written": {"/etc/systemd/system/shared.service": ""}}}}`))
	require.Equal(t, []string{"own.service", "shared.service"}, units)
	require.Equal(t, map[string]string{"own.service": "web"}, owners)
}
