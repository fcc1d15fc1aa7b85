package installer

import (
	"os"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/layout"
)

func TestCarriedFilesGoToTheESP(t *testing.T) {
	var s Source
	require.NoError(t, s.addCarried(os.DirFS(t.TempDir()+"/absent")))
	require.NoError(t, s.addCarried(fstest.MapFS{"corebox-seed/files": {Data: []byte("[]")}}))
	require.Equal(t, []fat.File{{Path: "corebox-seed/files", Data: []byte("[]")}}, s.esp)
}

func TestOnlyANodeWithCarriedFilesShowsItsMenu(t *testing.T) {
	s := Source{esp: layout.BootFiles(nil)}
	settings := slices.IndexFunc(s.esp, func(f fat.File) bool { return f.Path == "loader/loader.conf" })
	require.NoError(t, s.addCarried(os.DirFS(t.TempDir()+"/absent")))
	require.Equal(t, "timeout 0\neditor no\n", string(s.esp[settings].Data))
	require.NoError(t, s.addCarried(fstest.MapFS{"corebox-seed/files": {}}))
	require.Equal(t, "timeout 5\neditor no\n", string(s.esp[settings].Data))
}
