package export

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func revisionWith(files ...project.File) Revision {
	return Revision{Name: "shop", Source: []byte("services: {}"), Inputs: project.Inputs{EnvFile: ".env"}, Services: []project.Service{{Name: "web", Files: files}}}
}

func TestAnExportReplacesNoFile(t *testing.T) {
	dir := t.TempDir()
	own := filepath.Join(dir, "compose.yaml")
	require.NoError(t, os.WriteFile(own, []byte("the owner's"), 0o644))
	layout, err := Lay(revisionWith())
	require.NoError(t, err)
	_, err = layout.Write(dir)
	require.ErrorContains(t, err, "is not empty")
	_, err = layout.Write(own)
	require.ErrorContains(t, err, "cannot export to")
	text, err := os.ReadFile(own)
	require.NoError(t, err)
	require.Equal(t, "the owner's", string(text))
	require.NoFileExists(t, filepath.Join(dir, ".env"))
}

func TestAnExportStaysInItsDirectory(t *testing.T) {
	_, err := Lay(revisionWith(project.File{Path: "project/../../x", Mode: 0o644}))
	require.ErrorContains(t, err, "invalid path")

	outside := t.TempDir()
	layout, err := Lay(revisionWith(project.File{Path: "project/link", Mode: fs.ModeSymlink, Data: []byte(outside)}, project.File{Path: "project/link/x", Mode: 0o644}))
	require.NoError(t, err)
	_, err = layout.Write(t.TempDir())
	require.ErrorContains(t, err, "is incomplete")
	require.NoFileExists(t, filepath.Join(outside, "x"))

	r := revisionWith()
	r.Inputs.Files = map[string][]byte{filepath.Join(outside, "web.env"): []byte("A=b")}
	layout, err = Lay(r)
	require.NoError(t, err)
	dir := filepath.Join(t.TempDir(), "new")
	_, err = layout.Write(dir)
	require.NoError(t, err)
	require.NoFileExists(t, filepath.Join(outside, "web.env"))
	require.FileExists(t, filepath.Join(dir, "absolute", outside, "web.env"))
}
