package composefile

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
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

func TestAnImageThatOnlyTheOldHostHasIsAWarning(t *testing.T) {
	old := project.OldService{Host: "old", Image: "local:1", Save: []string{"false"}}
	r := testReader(t, project.LoadRequest{Old: map[string]project.OldService{"web": old}})
	_, err := newPinner(r, io.Discard).pinOld(t.Context(), types.ServiceConfig{Name: "web"}, "local:1")
	require.ErrorContains(t, err, "cannot get its image from old")
	require.Len(t, r.warnings, 1)
	require.Contains(t, r.warnings[0], "the nodes get that host's copy")
}
