package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// TestFormatsHoldTheDisk reads each format with a program that has not written it.
func TestFormatsHoldTheDisk(t *testing.T) {
	need.Programs(t, "qemu-img", "7zz", "zstd")
	const size = 24 << 20
	b, seed := &builder{out: t.TempDir()}, []byte("seed")
	disk := make([]byte, size)
	for _, at := range []int{0, 5<<20 + 512, 9 << 20} {
		_, _ = rand.NewChaCha8([32]byte{}).Read(disk[at:][:70_000]) // never fails
	}
	require.NoError(t, os.WriteFile(filepath.Join(b.out, "corebox.raw"), disk[:10<<20], 0o600))
	sevenZip := func(format string) func(string) []byte {
		return func(file string) []byte {
			program, err := exec.LookPath("7zz")
			if err != nil {
				program = "7z"
			}
			content, err := exec.Command(program, "e", "-so", "-t"+format, file).Output()
			require.NoError(t, err, "%s", content[:min(len(content), 500)])
			return content
		}
	}
	for name, format := range map[string]struct {
		write func(target string) error
		read  func(file string) []byte
	}{
		"vhd":        {func(target string) error { return b.writeVHD(target, size, seed) }, sevenZip("vhd")},
		"vhdx":       {func(target string) error { return b.writeVHDX(target, size, seed) }, sevenZip("vhdx")},
		"gce.tar.gz": {func(target string) error { return b.writeGoogle(target, size) }, func(file string) []byte { return readGoogle(t, file) }},
	} {
		var files [2][]byte
		target := filepath.Join(b.out, "corebox."+name)
		for i := range files {
			var err error
			require.NoError(t, format.write(target), name)
			files[i], err = os.ReadFile(target)
			require.NoError(t, err)
		}
		require.True(t, bytes.Equal(files[0], files[1]), "%s is not reproducible", name)
		require.True(t, bytes.Equal(disk, format.read(target)), "%s holds another disk", name)
		if name == "vhd" {
			require.Equal(t, size+512, len(files[0]), "Azure takes only a fixed VHD of whole MiB")
		}
	}
}

func TestContentIDOfAnyLength(t *testing.T) {
	patched := func(id string) []byte {
		vmdk := make([]byte, 16<<10)
		copy(vmdk[512:], "version=1\nCID="+id+"\nparentCID=ffffffff\n")
		setContentID(vmdk, []byte("seed"))
		return vmdk
	}
	require.Regexp(t, "\nCID=[0-9a-f]{8}\nparentCID=ffffffff\n", string(patched("abcdef1")))
	require.True(t, bytes.Equal(patched("abcdef12"), patched("abc")))
}

func readGoogle(t *testing.T, file string) []byte {
	compressed, err := os.ReadFile(file)
	require.NoError(t, err)
	plain, err := gzip.NewReader(bytes.NewReader(compressed))
	require.NoError(t, err)
	archive := tar.NewReader(plain)
	header, err := archive.Next()
	require.NoError(t, err)
	require.Equal(t, "disk.raw", header.Name)
	require.Equal(t, byte(tar.TypeGNUSparse), header.Typeflag)
	content, err := io.ReadAll(archive)
	require.NoError(t, err)
	return content
}
