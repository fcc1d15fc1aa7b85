package secureboot_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/grub"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

func TestSignSlotSignsTheProgramsAndLinksTheRest(t *testing.T) {
	o, from, to := newOwner(t, secureboot.KeyOptions{}), t.TempDir(), t.TempDir()
	require.NoError(t, disktest.MakeSlot(from, "1.0"))
	require.NoError(t, os.RemoveAll(filepath.Join(from, "extensions")))
	slot, err := o.SignSlot(from, to, secureboot.SignOptions{})
	require.NoError(t, err)
	for name, program := range map[string][]byte{"corebox.efi": slot.UKI, "loader.efi": slot.Loader} {
		require.Equal(t, program, read(t, to, name))
		require.NoError(t, o.sbverify(program), name)
	}
	for _, name := range []string{"version", "roothash", "root.erofs", "root.verity"} {
		require.Equal(t, read(t, from, name), read(t, to, name))
	}
	require.NoFileExists(t, filepath.Join(to, "extensions"))

	to = t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(from, "extensions"), 0o755))
	_, err = o.SignSlot(from, to, secureboot.SignOptions{})
	require.NoError(t, err)
	require.DirExists(t, filepath.Join(to, "extensions")+"/")
}

// An imageESP counts the writes to the EFI system partition of a disk image.
type imageESP struct {
	*os.File
	writes int
}

func (e *imageESP) ReadAt(data []byte, at int64) (int, error) {
	return e.File.ReadAt(data, gpt.Align+at)
}

func (e *imageESP) WriteAt(data []byte, at int64) (int, error) {
	e.writes++
	return e.File.WriteAt(data, gpt.Align+at)
}

func (*imageESP) Sync() error { return nil }

func TestASignedDiskHasNoGRUBAndNoLostClusters(t *testing.T) {
	o, image := newOwner(t, secureboot.KeyOptions{}), filepath.Join(t.TempDir(), "disk.raw")
	require.ErrorContains(t, o.SignDisk(write(t, make([]byte, 1<<20)), secureboot.SignOptions{}), "cannot sign the disk image")
	require.NoError(t, newRelease(t).WriteImage(image))
	f, err := os.OpenFile(image, os.O_RDWR, 0)
	require.NoError(t, err)
	defer func() { require.NoError(t, f.Close()) }()
	files, err := fat.Open(&imageESP{File: f}, layout.ESPSize)
	require.NoError(t, err)
	names := []string{grub.ScriptFile, esp.Folder + "/" + grub.StateName}
	for _, name := range names {
		require.NoError(t, files.WriteFile(name, []byte("for a BIOS")))
	}

	require.NoError(t, o.SignDisk(image, secureboot.SignOptions{}))
	signed := &imageESP{File: f}
	files, err = fat.Open(signed, layout.ESPSize)
	require.NoError(t, err)
	for _, name := range names {
		_, err := files.Stat(name)
		require.Error(t, err, name)
	}
	require.NoError(t, files.Repair())
	require.Zero(t, signed.writes, "the file system needed a repair")
}
