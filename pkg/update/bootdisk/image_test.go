package bootdisk_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

func release(t *testing.T, version string) disktest.Release {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, disktest.MakeSlot(dir, version))
	r, err := disktest.ReadSlot(dir)
	require.NoError(t, err)
	return r
}

func newImage(t *testing.T, version string) string {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, disktest.MakeSlot(dir, version))
	image := filepath.Join(dir, "disk.raw")
	require.NoError(t, disktest.MakeImage(image, dir))
	return image
}

func openImage(t *testing.T, image, version string) *bootdisk.Disk {
	t.Helper()
	d, err := bootdisk.OpenImage(image, version)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	return d
}

func TestImageFile(t *testing.T) {
	image, old := newImage(t, "1"), release(t, "1")
	for i, version := range []string{"2", "3", "1"} {
		d, next := openImage(t, image, old.Version), release(t, version)
		require.NoError(t, d.Bless())
		require.NoError(t, d.UpdateLoader(old.Loader))
		root, uki, err := d.Source()
		require.NoError(t, err)
		require.NoError(t, next.Stage(d))
		require.NoError(t, d.Activate())
		for r, want := range map[io.Reader][]byte{root: old.Root, uki: old.UKI} {
			if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("the source of %s differs after the update: %v", old.Version, err)
			}
		}
		booted, err := disktest.Boot(image)
		require.NoError(t, err)
		got, err := openImage(t, image, booted).State()
		require.NoError(t, err)
		names := []string{"A", "B"}
		want := bootdisk.State{
			Running: bootdisk.Slot{Name: names[1-i%2], Version: version, RootHash: next.RootHash.String(), Status: bootdisk.Trial},
			Other:   bootdisk.Slot{Name: names[i%2], Version: old.Version, RootHash: old.RootHash.String(), Status: bootdisk.Good},
			Next:    version,
		}
		if got != want {
			t.Fatalf("got %+v, want %+v", got, want)
		}
		old = next
	}
}

func TestOpenImageRefuses(t *testing.T) {
	empty := filepath.Join(t.TempDir(), "empty")
	require.NoError(t, os.WriteFile(empty, nil, 0o600))
	for _, path := range []string{empty, empty + "-missing", t.TempDir(), newImage(t, "2")} {
		if _, err := bootdisk.OpenImage(path, "1"); err == nil {
			t.Errorf("%s was opened as version 1", path)
		}
	}
}

// Separate descriptors exclude each other as processes do.
func TestConcurrentUse(t *testing.T) {
	image := newImage(t, "1")
	shared := openImage(t, image, "1")
	require.NoError(t, release(t, "2").Stage(shared))
	var users sync.WaitGroup
	for i, d := range []*bootdisk.Disk{shared, shared, openImage(t, image, "1"), openImage(t, image, "1")} {
		users.Go(func() {
			for range 3 {
				if err := errors.Join(d.Deactivate(), d.UpdateLoader(disktest.Program("abcd"[i:])), d.Bless(), d.Activate()); err != nil {
					t.Error(err)
				}
			}
		})
	}
	users.Wait()
	if version, err := disktest.Boot(image); version != "2" || err != nil {
		t.Fatalf("booted %q: %v", version, err)
	}
}
