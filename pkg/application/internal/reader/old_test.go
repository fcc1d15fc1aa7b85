package reader

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

func TestWhatAServiceOnlyReadsMayMoveInWithItsWriter(t *testing.T) {
	file := filepath.Join(t.TempDir(), "compose.yaml")
	require.NoError(t, os.WriteFile(file, []byte(`services: {web: {image: web, volumes: ["./uploads:/uploads:ro"]}}`), 0o600))
	readWith := func(written ...string) error {
		old := project.OldService{Host: "old", Paths: map[string]string{"/uploads": "/site/uploads"}, Written: written}
		_, err := testReader(t, project.LoadRequest{Files: []string{file}, Old: map[string]project.OldService{"web": old}}).read(t.Context())
		return err
	}
	require.ErrorContains(t, readWith(), "copy /site/uploads from old")
	require.NoError(t, readWith("/uploads"))
}
