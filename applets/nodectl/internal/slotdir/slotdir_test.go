package slotdir

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

func newRepository(t *testing.T) (r release.Repository, root []byte) {
	dir := t.TempDir()
	r = release.Repository{Dir: dir + "/repository", Keys: release.NewKeys(dir+"/keys", "a long passphrase")}
	require.NoError(t, r.Init(release.InitOptions{Root: release.Quorum{Keys: 1}}))
	root, err := os.ReadFile(filepath.Join(r.Dir, release.RootFile))
	require.NoError(t, err)
	return r, root
}

func TestTheChannelsRelease(t *testing.T) {
	r, root := newRepository(t)
	published := t.TempDir()
	require.NoError(t, disktest.MakeSlot(published, "7"))
	_, err := r.Add(t.Context(), published, release.AddOptions{Schedule: release.Schedule{Channels: []string{"stable"}}})
	require.NoError(t, err)
	server := httptest.NewServer(http.FileServer(http.Dir(r.Dir)))
	defer server.Close()

	s := Source{scratch: t.TempDir(), say: func(string) {}}
	s.repository.location = server.URL
	_, s.repository.root = newRepository(t)
	_, err = s.For(t.Context(), "x86-64", "")
	require.ErrorContains(t, err, "cannot download", "the root is another publisher's")

	s.repository.root = root
	slot, err := s.For(t.Context(), "x86-64", "")
	require.NoError(t, err)
	require.Equal(t, "7", slot.Version)
	_, err = s.For(t.Context(), "arm64", "")
	require.ErrorContains(t, err, "arm64")
}
