package blobstore

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
)

func TestOnlyAReadableCopyThatGetsItsLinkCounts(t *testing.T) {
	s, digest := Store{Root: local.Root(t.TempDir())}, fmt.Sprintf("%x", sha256.Sum256(nil))
	require.False(t, hasDigest(s.File("blog", digest), digest), "a missing file")
	require.False(t, hasDigest(t.TempDir(), digest), "a directory is not empty content")

	require.NoError(t, Write(s.File("blog", digest), digest, strings.NewReader("")))
	require.NoError(t, os.MkdirAll(s.File("shop", digest), 0o700))
	require.False(t, s.linkLocal(s.File("shop", digest), digest), "a directory is in the way")
}
