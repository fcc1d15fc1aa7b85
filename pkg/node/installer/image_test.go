package installer

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestCompressedImagesAreUnpacked(t *testing.T) {
	need.Programs(t, "xz", "zstd")
	want := append(append([]byte("\xe8\x01\x02\x03\x00 a call"), make([]byte, 300<<10)...), "after a hole\x00\x00"...)
	for _, compressor := range []string{"cat", "gzip", "zstd", "xz", "xz --lzma2=preset=0,dict=128MiB"} {
		command := exec.Command("sh", "-c", compressor)
		command.Stdin = bytes.NewReader(want)
		packed, err := command.Output()
		require.NoError(t, err)
		unpack := func(data []byte) ([]byte, error) {
			name := filepath.Join(t.TempDir(), "image")
			require.NoError(t, os.WriteFile(name, data, 0o600))
			s := new(Source)
			defer s.Close()
			file, err := s.file(name)
			require.NoError(t, err)
			raw, size, err := s.unpack(file)
			if err != nil {
				return nil, err
			}
			return io.ReadAll(io.NewSectionReader(raw, 0, size))
		}
		got, err := unpack(packed)
		require.NoError(t, err, compressor)
		require.True(t, bytes.Equal(want, got), compressor)
		if compressor != "cat" {
			_, err = unpack(packed[:len(packed)-9])
			require.Error(t, err, "truncated: %s", compressor)
		}
	}
}
