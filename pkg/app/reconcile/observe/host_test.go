package observe

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

func TestAPreviewKnowsTheNetworkBeforeBoxdHasRun(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Dir(root+hostnet.NodesFile), 0o755))
	require.NoError(t, os.WriteFile(root+hostnet.NodesFile, []byte("fd00::9\n"), 0o644))
	facts, err := Observer{Local: projectdir.Local{Root: root, Group: "shop"}}.Observe(t.Context(), spec.Request{Preview: true})
	require.NoError(t, err)
	require.Equal(t, "[fd00::9]", fmt.Sprint(facts.Host.Nodes))
}
