package installer

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/fat"
)

func TestCarriedFilesGoToTheESP(t *testing.T) {
	var s Source
	require.NoError(t, s.addCarried(os.DirFS(t.TempDir()+"/absent")))
	require.NoError(t, s.addCarried(fstest.MapFS{"corebox-seed/files": {Data: []byte("[]")}}))
	require.Equal(t, []fat.File{{Path: "corebox-seed/files", Data: []byte("[]")}}, s.esp)
}
