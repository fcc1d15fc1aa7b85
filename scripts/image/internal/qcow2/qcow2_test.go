package qcow2

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestQEMUReadsChecksAndWritesTheImage(t *testing.T) {
	need.Programs(t, "zstd", "qemu-img")
	run := func(program string, args ...string) {
		t.Helper()
		output, err := exec.Command(program, args...).CombinedOutput()
		require.NoError(t, err, "%s %q: %s", program, args, output)
	}
	rawPath, imagePath := filepath.Join(t.TempDir(), "raw"), filepath.Join(t.TempDir(), "qcow2")
	raw, err := os.Create(rawPath)
	require.NoError(t, err)
	defer func() { _ = raw.Close() }()
	noise := make([]byte, 3*ClusterSize+777)
	_, err = rand.NewChaCha8([32]byte{1}).Read(noise)
	require.NoError(t, err)
	// Data that does not compress, data that does, a hole, and an end in the second L2 table that is no whole cluster.
	const end = ClusterSize*tableEntries + 3*sectorSize
	for offset, data := range map[int64][]byte{100: noise, 9 * ClusterSize: bytes.Repeat([]byte("text"), ClusterSize), end - 3: []byte("end")} {
		_, err := raw.WriteAt(data, offset)
		require.NoError(t, err)
	}
	const headSize, tailStart = 16 * ClusterSize, ClusterSize * tableEntries // the hole between them is too long to read
	head, err := Compress(raw, headSize, 1)
	require.NoError(t, err)
	tail, err := Compress(io.NewSectionReader(raw, tailStart, end-tailStart), end-tailStart, 1)
	require.NoError(t, err)
	frames := slices.Concat(head, make([][]byte, tableEntries-len(head)), tail)
	var image bytes.Buffer
	require.Error(t, Write(&image, ClusterSize, frames))
	require.NoError(t, Write(&image, 16<<30, frames))
	require.Less(t, image.Len(), 11*ClusterSize)
	require.NoError(t, os.WriteFile(imagePath, image.Bytes(), 0o600))
	run("qemu-img", "check", imagePath)
	run("qemu-img", "compare", "-f", "raw", "-F", "qcow2", rawPath, imagePath)

	for format, path := range map[string]string{"raw": rawPath, "qcow2": imagePath} {
		run("qemu-io", "-f", format, "-c", fmt.Sprintf("write -P 7 4096 %d", 2*ClusterSize), "-c", "write -P 8 1G 4096", path)
	}
	run("qemu-img", "check", imagePath)
	run("qemu-img", "compare", "-f", "raw", "-F", "qcow2", rawPath, imagePath)
}
