package provision

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/mount"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// The offset of slot A, and a size that corebox fits in.
const rootAt, diskSize = 1<<20 + 1<<30, 3400 << 20

// A host is any Linux that is not a node. Its disks are loop devices, which get no boot entry.
type host struct {
	t          *testing.T
	dir, build string
}

func newHost(t *testing.T) host {
	need.Root(t)
	return host{t, t.TempDir(), sequence.Build(t)}
}

func (h host) try(args ...string) (string, error) {
	if args[0] == "corebox" {
		args[0] = filepath.Join(h.build, "corebox")
	}
	command := exec.Command(args[0], args[1:]...)
	command.Dir = h.dir
	command.Env = append(os.Environ(), "COREBOX_RELEASE_KEYS=keys", "COREBOX_RELEASE_PASSPHRASE=passphrase", "MTOOLS_SKIP_CHECK=1")
	output, err := command.CombinedOutput()
	return strings.TrimSpace(string(output)), err
}

func (h host) run(args ...string) string {
	h.t.Helper()
	output, err := h.try(args...)
	require.NoError(h.t, err, output)
	return output
}

func (h host) refuses(reason, disk string, args ...string) {
	h.t.Helper()
	before := h.read(disk, 0, 1<<20)
	output, err := h.try(append([]string{"corebox", "install", "--disk", disk}, args...)...)
	require.Error(h.t, err, output)
	require.Contains(h.t, output, reason)
	require.True(h.t, bytes.Equal(before, h.read(disk, 0, 1<<20)), "the disk has changed")
}

func (h host) loop(file string) string {
	device := attachLoop(h.t, file)
	h.t.Cleanup(func() { _ = device.Close() })
	return device.Name()
}

// disk returns a device that begins with a text.
func (h host) disk(name, text string) string {
	h.write(name, text)
	require.NoError(h.t, os.Truncate(filepath.Join(h.dir, name), diskSize))
	return h.loop(filepath.Join(h.dir, name))
}

func (h host) write(name, text string) {
	require.NoError(h.t, os.WriteFile(filepath.Join(h.dir, name), []byte(text), 0o600))
}

func (h host) read(name string, at, size int64) []byte {
	f, err := os.Open(name)
	require.NoError(h.t, err)
	defer func() { _ = f.Close() }()
	data, err := io.ReadAll(io.NewSectionReader(f, at, size))
	require.NoError(h.t, err)
	return data
}

func (h host) onESP(file, name string) string { return h.run("mtype", "-i", file+"@@1M", "::"+name) }

func TestInstallAnImageOnAnyLinux(t *testing.T) {
	h := newHost(t)
	image := filepath.Join(h.build, "corebox.raw")
	disk, other := h.disk("first", ""), h.disk("second", strings.Repeat("\x00", 510)+"\x55\xaadata")
	mirror := "variant: fcos\nversion: 1.5.0\nboot_device: {mirror: {devices: [" + disk + ", " + other + "]}}\n"
	h.write("mirror.bu", mirror)
	mirror += "storage: {disks: [{device: " + other + ", wipe_table: true}], files: [{path: /etc/corebox/extensions.d/a.conf, contents: {inline: absent}}]}\n"
	h.write("wipe.bu", mirror)

	h.refuses("pass --image FILE or --repository", disk)
	h.refuses("only one config", disk, "--image", image, "--config", "mirror.bu", "--config", "wipe.bu")
	h.refuses("open missing.pub", disk, "--image", image, "--ssh-key", "missing.pub")
	h.refuses("holds unrecognised data", h.disk("encrypted", "no signature"), "--image", image)
	h.refuses("not a raw image", disk, "--image", "mirror.bu")
	erase := []string{"--image", image, "--erase", "--confirm", filepath.Base(other)}
	t.Run("in use", func(t *testing.T) {
		h := host{t, h.dir, h.build}
		held, err := os.OpenFile(other, os.O_RDONLY|unix.O_EXCL, 0) // as a mount or an array does
		require.NoError(t, err)
		h.refuses("is in use", other, erase...)
		h.refuses("is in use", disk, "--image", image, "--config", "wipe.bu")
		require.NoError(t, held.Close())
		below := h.disk("third", "")
		h.loop(below)
		h.refuses("is in use", below, "--image", image)
	})
	h.refuses("wipe_table", disk, "--image", image, "--config", "mirror.bu")

	output := h.run("corebox", "install", "--disk", disk, "--image", image, "--config", "wipe.bu")
	require.Contains(t, output, "warning: no administrator can log in")
	require.Contains(t, output, "the extension absent, which this image lacks")
	require.NotContains(t, output, "cannot read")
	require.Equal(t, strings.TrimSpace(mirror), h.onESP("first", "corebox-seed/user-data"))
	require.Contains(t, h.run("sgdisk", "--verify", disk), "No problems found")
	require.True(t, bytes.Equal(h.read(image, rootAt, 32<<20), h.read(disk, rootAt, 32<<20)), "the root differs")
	require.Equal(t, h.read(image, 0, 440), h.read(disk, 0, 440), "the boot code for a BIOS")
	require.Equal(t, h.run("mdir", "-b", "-i", image+"@@1M", "::EFI/Linux"), h.run("mdir", "-b", "-i", "first@@1M", "::EFI/Linux"))
	require.NotEqual(t, []byte("\x55\xaa"), h.read(other, 510, 2), "the other disk still boots")
	require.Equal(t, make([]byte, 4), h.read(other, 512, 4), "the other disk keeps its signatures")
	h.refuses("pass --erase --confirm", disk, "--image", image)

	f, err := os.OpenFile(disk, os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("damage"), rootAt+5000)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	h.refuses("its root is damaged", h.disk("fourth", ""), "--image", disk)
}

func TestInstallAReleaseOnAnyLinux(t *testing.T) {
	h := newHost(t)
	require.NoError(t, os.Mkdir(filepath.Join(h.dir, "tree"), 0o755))
	h.write("tree/file", "the release's root")
	h.run("mkfs.erofs", "root.erofs", "tree")
	root := h.read(filepath.Join(h.dir, "root.erofs"), 0, 1<<20)
	require.NoError(t, disktest.MakeSlotWithRoot(filepath.Join(h.dir, "slot"), "1.0.0", root))
	for _, repository := range []string{"repository", "another"} {
		h.run("corebox", "updatectl", "release", "init", "--root-keys", "1", "--repo", repository, "--keys", repository+".keys")
	}
	h.run("corebox", "updatectl", "release", "add", "--keys", "repository.keys", "--channel", "stable", "slot")

	h.run("truncate", "--size", fmt.Sprint(diskSize), "disk")
	plain, err := mount.AttachLoop("", filepath.Join(h.dir, "disk"), unix.LoopConfig{Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}})
	require.NoError(t, err)
	defer func() { _ = plain.Close() }()
	disk := plain.Name() // the kernel reads no partitions of it
	h.refuses("cannot", disk, "--repository", "repository", "--root", "another/metadata/1.root.json")
	h.refuses("/metal", disk, "--repository", "repository", "--flavor", "metal")
	output := h.run("corebox", "install", "--disk", disk, "--repository", "repository", "--root", "repository/metadata/1.root.json", "--ssh-key", keyLine("owner"))
	require.Contains(t, output, "now holds corebox 1.0.0")
	require.Equal(t, root, h.read(disk, rootAt, int64(len(root))))
	require.Contains(t, h.onESP("disk", "corebox-seed/meta-data"), keyText("owner"))
}
