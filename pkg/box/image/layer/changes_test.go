package layer

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestChanges(t *testing.T) {
	need.Root(t)
	unpacked := func(names ...string) string {
		dir := t.TempDir()
		require.NoError(t, Unpack(dir, bytes.NewReader(pack(t, names...)), 1<<24))
		return dir
	}
	outside := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(outside, "secret"), nil, 0o600))
	lower := []string{
		unpacked(".wh.removed", ".wh.old", "masked/", "masked/.wh..wh..opq", "again/", "again/twice", "again/.wh.earlier"),
		unpacked("removed", "old/", "old/file", "masked/", "masked/file", "edited", "deleted", "dir/", "dir/stays", "link -> "+outside,
			"again/", "again/twice", "again/earlier", "again/both", "again/sub/", "again/sub/lost"),
	}
	upper := unpacked("removed", "old/", "old/file", "masked/", "masked/file", "edited", ".wh.deleted", "dir/", "dir/new", "link/", "link/.wh..wh..opq",
		"again/", "again/both", "again/sub/", "again/.wh..wh..opq")
	changes, err := Changes(upper, lower)
	require.NoError(t, err)
	var got []string
	for _, c := range changes {
		got = append(got, c.Kind.String()+c.Path)
	}
	const want = "C/again D/again/twice C/again/both C/again/sub D/again/sub/lost D/deleted C/dir A/dir/new C/edited C/link " +
		"C/masked A/masked/file A/old A/old/file A/removed"
	if strings.Join(got, " ") != want {
		t.Errorf("got  %s\nwant %s", strings.Join(got, " "), want)
	}
	if changes, err := Changes(upper+"/absent", lower); err != nil || len(changes) > 0 {
		t.Errorf("a container that has never run has the changes %v, %v", changes, err)
	}
}
