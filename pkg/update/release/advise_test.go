package release

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

func TestAdvisoriesStayOutOfTheChecksums(t *testing.T) {
	r, files := clone(t, template), t.TempDir()
	require.NoError(t, os.WriteFile(files+"/a.iso", nil, 0o644))
	before := add(t, r, "1", AddOptions{Files: files})
	add(t, r, "1", AddOptions{Beside: true})
	add(t, r, "2", AddOptions{})
	advisories := []Advisory{{Platform: manifest.DefaultPlatform, Version: "1", ID: "GO-2000-0001", Record: []byte("{}")}}
	require.NoError(t, r.Advise(advisories))

	m := verified(t, r)
	twin := m.For(manifest.DefaultPlatform.Signed()).Releases[0]
	require.Equal(t, []string{"GO-2000-0001"}, m.Releases[0].Vulnerabilities())
	require.Equal(t, []string{"GO-2000-0001"}, twin.Vulnerabilities())
	require.Len(t, twin.Files, 1)
	require.Empty(t, m.Releases[1].Vulnerabilities())
	require.Equal(t, checksums(before.Files), checksums(m.Releases[0].Files))

	r.beforeWrite = func(string) error { return os.ErrPermission }
	require.NoError(t, r.Advise(advisories))
	advisories[0].ID = "../x"
	require.ErrorContains(t, r.Advise(advisories), "invalid size, hash or name")
}
