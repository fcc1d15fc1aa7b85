package blobstore

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
	"github.com/corebox-os/corebox/pkg/testbed/roottest"
)

func TestABlobIsStoredOnlyWithItsDigestAndSynced(t *testing.T) {
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte("layer")))
	dir := t.TempDir()
	require.ErrorContains(t, Write(dir+"/blob", digest, strings.NewReader("other")), "does not have its digest")
	require.Equal(t, "none", fsynctest.Files(t, dir))

	fsynctest.Check(t, func(dir string) func() error {
		return func() error { return Write(dir+"/shop/blob", digest, strings.NewReader("layer")) }
	},
		fsynctest.Step{Call: "fsync shop/.upload*", Files: "shop/.upload*=layer", Failed: "none"},
		fsynctest.Step{Call: "fsync shop", Files: "shop/blob=layer"},
	)
}

func TestOnlyOldBlobsThatAreUnusedAreSwept(t *testing.T) {
	s := Store{Root: local.Root(t.TempDir())}
	dir := filepath.Dir(s.File("shop", "used"))
	fsynctest.Write(t, dir, "used unused recent")
	require.NoError(t, os.Symlink("absent", dir+"/gone"))
	synctest.Test(t, func(t *testing.T) { // it stops the clock
		for name, age := range map[string]time.Duration{"used": 2 * Grace, "unused": Grace + time.Second, "recent": Grace} {
			require.NoError(t, os.Chtimes(s.File("shop", name), time.Time{}, time.Now().Add(-age)))
		}
		s.Sweep(map[string]bool{s.File("shop", "used"): true})
	})
	require.Equal(t, "recent used", fsynctest.Files(t, dir))
}

func TestAFailedUploadIsNoBlob(t *testing.T) {
	dir, empty := t.TempDir(), fmt.Sprintf("%x", sha256.Sum256(nil))
	require.ErrorIs(t, Write(dir+"/blob", empty, iotest.ErrReader(unix.ECONNRESET)), unix.ECONNRESET)
	require.Equal(t, "none", fsynctest.Files(t, dir))
}

func TestBlobsLeaveTheReserveToTheStore(t *testing.T) {
	roottest.Enter(t)
	for size, fits := range map[int]bool{reserve: true, reserve - 1<<20: false} {
		require.NoError(t, unix.Mount("", "/", "", unix.MS_REMOUNT, fmt.Sprint("size=", size)))
		err := Write("/blobs/blob", fmt.Sprintf("%x", sha256.Sum256(nil)), strings.NewReader(""))
		require.Equal(t, fits, err == nil, err)
	}
}
