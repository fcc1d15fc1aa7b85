package backend

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Once the path names another file, a commit to the open one would be gone at the next start.
func TestNoCommitToAReplacedFile(t *testing.T) {
	dir := t.TempDir()
	b, err := Open(filepath.Join(dir, "db"))
	require.NoError(t, err)
	next, err := Open(filepath.Join(dir, "next")) // its lock keeps Install from opening it
	require.NoError(t, err)
	if b.Install(filepath.Join(dir, "missing")) == nil {
		t.Fatal("installed a missing file")
	}
	require.NoError(t, b.Commit(&Batch{}, 1, 1))
	if b.Install(filepath.Join(dir, "next")) == nil {
		t.Fatal("installed a locked file")
	}
	if b.Commit(&Batch{}, 2, 1) == nil {
		t.Error("a commit to the unlinked file succeeded")
	}
	require.NoError(t, next.Close())
	require.NoError(t, b.Close())
}

func TestCandidateBringsItsVersions(t *testing.T) {
	other, path := withManifest(t)
	require.NoError(t, other.Close())
	c := openCached(t, filepath.Join(t.TempDir(), "db"))
	c.put("old")
	c.flush()
	candidate, err := c.Examine(path, true)
	require.NoError(t, err)
	require.NotEmpty(t, candidate.versions)
	require.NoError(t, c.InstallCandidate(candidate))
	require.Zero(t, countLost(t, c.Backend, other.store))
	_, misses := c.CacheUsage()
	require.NotZero(t, misses, "the values come from the new file, through the current cache")
}
