package layer

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/image/room"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// member returns an archive that ends after one header.
func member(t *testing.T, h tar.Header) io.Reader {
	var out bytes.Buffer
	require.NoError(t, tar.NewWriter(&out).WriteHeader(&h))
	return &out
}

func TestOnlyHarmlessDevicesAreUnpacked(t *testing.T) {
	need.Root(t)
	for _, c := range []struct {
		kind         byte
		name         string
		major, minor int64
		want         string
	}{
		{tar.TypeChar, "null", 1, 3, "made"},
		{tar.TypeChar, "mem", 1, 1, "refused"},
		{tar.TypeChar, "console", 5, 1, "refused"},
		{tar.TypeBlock, "ram3", 1, 3, "refused"},
		{tar.TypeBlock, "mydev/sda", 8, 0, "refused"},
		{tar.TypeBlock, "dev/../sda", 8, 0, "refused"},
		{tar.TypeBlock, "dev/sda", 8, 0, "skipped"},
		{tar.TypeChar, "dev/null", 1, 3, "made"},
	} {
		dir := t.TempDir()
		err := Unpack(dir, member(t, tar.Header{Typeflag: c.kind, Name: c.name, Devmajor: c.major, Devminor: c.minor}), 1<<20)
		_, statErr := os.Lstat(dir + "/" + c.name)
		got := "made"
		switch {
		case err != nil && strings.Contains(err.Error(), "no image may contain"):
			got = "refused"
		case errors.Is(statErr, fs.ErrNotExist):
			got = "skipped"
		}
		if got != c.want {
			t.Errorf("%s is %s: %v", c.name, got, err)
		}
	}
}

func TestAMemberMayTakeAllThatIsLeft(t *testing.T) {
	for size, fits := range map[int64]bool{-1: false, 100: true, 101: false} {
		_, err := spend(t.TempDir(), &tar.Header{Size: size}, 4096+100)
		require.Equal(t, fits, err == nil, size)
	}
}

func TestOddMembers(t *testing.T) {
	need.Root(t)
	dir := t.TempDir()
	require.ErrorContains(t, Unpack(dir, member(t, tar.Header{Name: "etc/.wh.."}), 1<<20), "the whiteout names no file")
	require.NoError(t, Unpack(dir, member(t, tar.Header{Name: "file", Devmajor: 8}), 1<<20), "only a device has device numbers")
	require.FileExists(t, dir+"/file")
	require.NoError(t, unpack(nil, dir, &tar.Header{Typeflag: tar.TypeXGlobalHeader, Name: ".wh.file"}, nil), "a global header is no whiteout")
}

func TestOwnerAndModeAreThoseOfTheArchive(t *testing.T) {
	need.Root(t)
	dir := t.TempDir()
	require.NoError(t, Unpack(dir, member(t, tar.Header{Name: "tool", Mode: 0o4777, Uid: 1234, Gid: 1235, Uname: "root", Gname: "root"}), 1<<20))
	var info unix.Stat_t
	require.NoError(t, unix.Lstat(dir+"/tool", &info))
	if info.Uid != 1234 || info.Gid != 1235 || info.Mode != unix.S_IFREG|0o4777 {
		t.Errorf("the owner is %d:%d, and the mode %o", info.Uid, info.Gid, info.Mode)
	}
}

func TestFileThatWouldFillTheDiskIsNotBegun(t *testing.T) {
	const size = 1 << 55
	dir, huge := t.TempDir(), tar.Header{Name: "huge", Size: size}
	for _, err := range []error{Unpack(dir, member(t, huge), 2*size), UnpackSparse(dir, member(t, huge))} {
		if !errors.Is(err, unix.ENOSPC) {
			t.Errorf("got %v", err)
		}
	}
}

func TestHolesTravelWithoutFreeSpace(t *testing.T) {
	need.Root(t)
	from, to := t.TempDir(), t.TempDir()
	require.NoError(t, unix.Mount("tmpfs", to, "tmpfs", 0, "size=1m"))
	defer func() { _ = unix.Unmount(to, unix.MNT_DETACH) }()
	const size = 4 << 20
	require.NoError(t, os.WriteFile(from+"/sparse", []byte("data"), 0o600))
	require.NoError(t, os.Truncate(from+"/sparse", size))
	var packed bytes.Buffer
	require.NoError(t, PackSparse(&packed, from))
	if err := Unpack(to, bytes.NewReader(packed.Bytes()), size/2); !errors.Is(err, room.ErrBomb) {
		t.Errorf("as a layer: %v", err)
	}
	require.NoError(t, UnpackSparse(to, &packed))
	data, err := os.ReadFile(to + "/sparse")
	if err != nil || len(data) != size || !bytes.HasPrefix(data, []byte("data")) {
		t.Errorf("got %d bytes, %v", len(data), err)
	}
}

func TestPackRecordsFilesButNotOverlayfs(t *testing.T) {
	need.Root(t)
	dir := t.TempDir()
	require.NoError(t, unix.Mknod(dir+"/a", unix.S_IFCHR, int(unix.Mkdev(0, 1))))
	require.NoError(t, unix.Mknod(dir+"/b", unix.S_IFCHR, int(unix.Mkdev(5, 0))))
	require.NoError(t, os.Mkdir(dir+"/c", 0o755))
	require.NoError(t, unix.Setxattr(dir+"/c", overlay+"redirect", []byte("/etc"), 0))
	require.NoError(t, unix.Setxattr(dir+"/c", "user.kept", []byte("1"), 0))
	var packed bytes.Buffer
	require.NoError(t, Pack(&packed, dir, func(h *tar.Header) { h.Uid = 7 }))
	members := tar.NewReader(&packed)
	for _, name := range []string{"a", "b", "c/"} {
		h, err := members.Next()
		require.NoError(t, err)
		steers, isKept := h.PAXRecords[xattrRecord+overlay+"redirect"] != "", h.PAXRecords[xattrRecord+"user.kept"] != ""
		if h.Name != name || h.Uid != 7 || h.Uname != "" || steers || isKept != (name == "c/") {
			t.Errorf("%s is %+v", name, h)
		}
	}
}
