package extension

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"testing/iotest"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

// named returns an extension whose image is its name.
func named(name string) Extension {
	return Extension{Name: name, Size: int64(len(name)), SHA256: fmt.Sprintf("%x", sha256.Sum256([]byte(name)))}
}

func TestWhichCatalogsAreValid(t *testing.T) {
	read := func(name string, size int, hash string) (Catalog, error) {
		text := fmt.Appendf(nil, `{"extensions": [{"name": %q, "size": %d, "sha256": %q}]}`, name, size, hash)
		return ReadCatalog(fstest.MapFS{CatalogFile: {Data: text}})
	}
	hash := named("zfs").SHA256
	catalog, err := read("zfs", 3, hash)
	require.NoError(t, err)
	require.Equal(t, Catalog{named("zfs")}, catalog)
	for _, c := range []struct {
		name string
		size int
		hash string
	}{{"../zfs", 3, hash}, {"zfs", 0, hash}, {"zfs", 3, hash[:63]}, {"zfs", 3, hash[:4] + "/" + hash[5:]}} {
		_, err := read(c.name, c.size, c.hash)
		require.ErrorContains(t, err, "invalid name, size or hash", c)
	}

	catalog, err = ReadCatalog(fstest.MapFS{})
	require.NoError(t, err)
	require.Empty(t, catalog)
	_, err = ReadCatalog(fstest.MapFS{CatalogFile: {Data: []byte("{")}})
	require.Error(t, err)
	_, err = ReadCatalog(fstest.MapFS{CatalogFile + "/a directory": {}})
	require.ErrorAs(t, err, new(*os.PathError))
}

func TestOnlyTheVerifiedImageCountsAsMerged(t *testing.T) {
	zfs := named("zfs")
	const release = "usr/lib/extension-release.d/extension-release.corebox-zfs"
	require.True(t, zfs.IsMerged(fstest.MapFS{zfs.Link(): {}, release: {}}))
	require.False(t, zfs.IsMerged(fstest.MapFS{zfs.Link(): {}}))
	require.False(t, zfs.IsMerged(fstest.MapFS{release: {}}))
	for _, other := range []string{"corebox-zfs/usr", "corebox-zfs.raw", "corebox-zfs.sysext.raw"} {
		require.False(t, zfs.IsMerged(fstest.MapFS{zfs.Link(): {}, release: {}, "etc/extensions/" + other: {}}), other)
	}
}

func TestOnlyAWholeImageIsIdentified(t *testing.T) {
	catalog := Catalog{named("iscsi"), named("zfs")}
	e, err := catalog.Identify(strings.NewReader("zfs"))
	require.NoError(t, err)
	require.Equal(t, "zfs", e.Name)
	for _, image := range []string{"", "zf", "zfs and more", "xfs"} {
		_, err := catalog.Identify(strings.NewReader(image))
		require.ErrorContains(t, err, "it is damaged", image)
	}
}

func TestAStoreTakesAnImageWholeOrNotAtAll(t *testing.T) {
	s, zfs := Store(t.TempDir()+"/store"), named("zfs")
	part := s.Path(zfs) + ".part"
	require.ErrorIs(t, s.Add(zfs, strings.NewReader("xfs")), ErrDamaged)
	require.ErrorIs(t, s.Check(zfs), os.ErrNotExist)
	left, err := os.ReadFile(part)
	require.NoError(t, err)
	require.Empty(t, left)

	require.NoError(t, os.WriteFile(part, []byte("left by a power cut"), 0o644))
	require.NoError(t, os.WriteFile(s.Path(zfs), []byte("xfs"), 0o644))
	require.ErrorIs(t, s.Check(zfs), ErrDamaged)
	require.NoError(t, s.Add(zfs, io.MultiReader(lockProbe{t, part}, strings.NewReader("zfs"))))
	require.NoError(t, s.Check(zfs))
	require.NoError(t, s.Add(zfs, iotest.ErrReader(errors.New("an intact image is not written again"))))
}

// A lockProbe is an empty reader. While it is read, no other writer must be able to lock a file.
type lockProbe struct {
	t    *testing.T
	path string
}

func (p lockProbe) Read([]byte) (int, error) {
	f, err := os.Open(p.path)
	require.NoError(p.t, err)
	require.ErrorIs(p.t, unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK)
	require.NoError(p.t, f.Close())
	return 0, io.EOF
}

func TestPruneKeepsOnlyTheGivenImages(t *testing.T) {
	s := Store(t.TempDir() + "/store")
	require.NoError(t, s.Prune(nil))
	for _, name := range []string{"iscsi", "zfs"} {
		require.NoError(t, s.Add(named(name), strings.NewReader(name)))
	}
	require.NoError(t, s.Prune([]Extension{named("zfs"), named("network")}))
	left, err := filepath.Glob(string(s) + "/*")
	require.NoError(t, err)
	require.Equal(t, []string{s.Path(named("zfs"))}, left)
}

func TestAnImageIsSyncedBeforeItGetsItsName(t *testing.T) {
	e := Extension{Size: 5, SHA256: fmt.Sprintf("%x", sha256.Sum256([]byte("image")))}
	fsynctest.Check(t, func(dir string) func() error {
		return func() error { return Store(dir).Add(e, strings.NewReader("image")) }
	},
		fsynctest.Step{Call: "fsync *.raw.part", Files: "*.raw.part=image", Failed: "*.raw.part"},
		fsynctest.Step{Call: "fsync .", Files: "*.raw=image"},
	)
}
