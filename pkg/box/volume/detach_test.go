package volume_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/volume"
)

func TestInterruptedRemovalSparesTheFilesOfADevice(t *testing.T) {
	dir, device := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(device, "kept"), nil, 0o600))
	s, err := volume.Open(dir)
	require.NoError(t, err)
	_, err = s.Create("bound", map[string]string{"o": "bind", "device": device}, nil)
	require.NoError(t, err)
	_, err = s.Mount("bound", false)
	require.NoError(t, err)
	files, err := s.Detach("bound")
	require.NoError(t, err)

	s, err = volume.Open(dir)
	require.NoError(t, err)
	require.NoError(t, s.Sweep())
	require.NoDirExists(t, files)
	require.FileExists(t, filepath.Join(device, "kept"))
}
