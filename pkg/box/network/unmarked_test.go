package network

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/ruleset"
)

func TestRefusedMarksAreRecordedForTheStatus(t *testing.T) {
	dir := t.TempDir()
	n := &Networks{sealFile: filepath.Join(dir, ruleset.EngineSeal), limits: limits{isUnmarked: true}}
	n.saveSeal()
	require.FileExists(t, filepath.Join(dir, ruleset.EngineUnmarked))
	n.limits.isUnmarked = false
	n.saveSeal()
	require.NoFileExists(t, filepath.Join(dir, ruleset.EngineUnmarked))
}
