package api

import (
	"os"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/egress"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func TestAUnitFromBeforeAnUpgradeKeepsTheMetadataService(t *testing.T) {
	root, config := t.TempDir(), enginetest.Config(t)
	t.Setenv("COREBOX_ROOT", root)
	require.NoError(t, os.MkdirAll(root+"/etc/systemd/system", 0o700))
	require.NoError(t, os.WriteFile(root+"/etc/systemd/system/old.service", []byte("[Service]"), 0o600))
	require.NoError(t, os.WriteFile(config.Root+"/box.db", nil, 0o600))
	a := &API{Engine: enginetest.StartWith(t, config)}

	plain := &container.Config{}
	require.Empty(t, a.keepMetadataOpen("", plain))
	require.Empty(t, plain.Labels)
	require.Len(t, a.keepMetadataOpen("old.service", plain), 1)
	require.Equal(t, "true", plain.Labels[egress.MetadataLabel])

	closed := &container.Config{Labels: map[string]string{egress.MetadataLabel: "false"}}
	require.Empty(t, a.keepMetadataOpen("old.service", closed))
	require.Equal(t, "false", closed.Labels[egress.MetadataLabel])
}
