package state

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/codec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func projectWith(t *testing.T, files map[string]string) projectdir.Local {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	require.NoError(t, os.MkdirAll(l.Path(), 0o700))
	for name, text := range files {
		require.NoError(t, os.WriteFile(l.Path(name), []byte(text), 0o600))
	}
	return l
}

func contentOf(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func TestTheRecordOfEachReleaseKeepsItsBytes(t *testing.T) {
	for _, release := range []string{"0.6.0", "0.7.0", "0.8.0", "0.9.0"} {
		dir := filepath.Join("../../../model/codec/testdata", release)
		stored := map[string]string{project.StateFile: contentOf(t, dir+"/record-state.json"), "places.web": contentOf(t, dir+"/data-web.json")}
		r, err := Load(projectWith(t, stored))
		require.NoError(t, err)
		require.Len(t, r.Settled, 1, release)
		require.Contains(t, r.Settled, "web", release)
		for name, text := range stored {
			require.Equal(t, text, r.files()[name], release)
		}
	}
}

func TestAChangedRecordKeepsWhatALaterReleaseHasAdded(t *testing.T) {
	l := projectWith(t, map[string]string{
		project.StateFile: `{"version":1,"runs":{"web":{"ofRun":1}},"trial":{"ofTrial":2},"ofRecord":3}`,
		"places.web":      `{"ofData":4}`,
	})
	r, err := Load(l)
	require.NoError(t, err)
	r.NoteStart(Containers{{Service: "web"}}, Start{})
	r.Trial.Reverted = true
	require.NoError(t, r.Save(l))
	written := contentOf(t, l.Path(project.StateFile)) + contentOf(t, l.Path("places.web"))
	for _, key := range []string{`"reverted":true`, `"ofRun":1`, `"ofTrial":2`, `"ofRecord":3`, `"ofData":4`} {
		require.Contains(t, written, key)
	}
}

func TestARecordThatNeedsALaterReleaseIsRefused(t *testing.T) {
	_, err := Load(projectWith(t, map[string]string{project.StateFile: `{"version":1,"needs":["clones"]}`}))
	require.ErrorIs(t, err, codec.ErrLaterRelease)
}
