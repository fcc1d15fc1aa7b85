package archive

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// TestTruncated cuts files of two streams, made by Debian's programs, at every offset.
func TestTruncated(t *testing.T) {
	need.Programs(t, "gzip", "busybox", "zstd", "xz")
	text := strings.Repeat("all work and no play\n", 10) + "0123456789"
	name := filepath.Join(t.TempDir(), "text")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for command, format := range map[string]Format{
		"gzip": Gzip, "busybox bzip2": Bzip2, "zstd": Zstd, "zstd --no-check": Zstd,
		"xz -0": Xz, "xz -0 --check=none --block-size=200": Xz, "xz -0 -T2 --block-size=200": Xz,
	} {
		args := append(strings.Fields(command), "-c", name)
		stream, err := exec.Command(args[0], args[1:]...).Output()
		if err != nil {
			t.Fatal(command, err)
		}
		file := bytes.Repeat(stream, 2)
		for size := range len(file) + 1 {
			var got bytes.Buffer
			r, err := format.NewReader(bytes.NewReader(file[:size]))
			if err == nil {
				_, err = io.Copy(&got, r)
				err = errors.Join(err, r.Close())
			}
			if size > 0 && size%len(stream) == 0 {
				if err != nil || got.String() != strings.Repeat(text, size/len(stream)) {
					t.Errorf("%s: %d whole streams give %d bytes, %v", command, size/len(stream), got.Len(), err)
				}
			} else if err == nil || err == io.EOF {
				t.Errorf("%s: accepted %d of %d bytes", command, size, len(file))
			}
		}
	}
}

func TestUnpackReadsChecksum(t *testing.T) {
	file, err := exec.Command("tar", "czf", "-", "-T", os.DevNull).Output()
	if err != nil {
		t.Fatal(err)
	}
	if err := Unpack(t.TempDir(), bytes.NewReader(append(file, 0, 0, 0))); err != nil {
		t.Error("with padding:", err)
	}
	if Unpack(t.TempDir(), bytes.NewReader(file[:len(file)-1])) == nil {
		t.Error("accepted a truncated archive")
	}
}
