package fat

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

var epoch = time.Date(2026, 1, 2, 3, 4, 6, 0, time.UTC)

// TestFormat has dosfstools check a volume and mtools read its files.
func TestFormat(t *testing.T) {
	need.Programs(t, "fsck.fat", "mtype")
	big := bytes.Repeat([]byte("0123456789abcdef"), 100_000)
	files := []File{
		{"EFI/BOOT/BOOTX64.EFI", []byte("boot")},
		{"EFI/Linux/corebox_0.1.0+3.efi", big},
		{"EFI/Linux/corebox_0.1.1+3-0.efi", []byte("other")},
		{"loader/loader.conf", []byte("timeout 0\n")},
		{"loader/empty", nil},
	}
	for i := range 200 { // more than a cluster of entries
		files = append(files, File{"many/a file with a long name " + strings.Repeat("x", i), []byte{byte(i)}})
	}
	for _, sector := range []int{512, 4096} {
		name := filepath.Join(t.TempDir(), "volume")
		f, err := os.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		size := int64(300<<20 + 8192)
		if err := f.Truncate(size); err != nil {
			t.Fatal(err)
		}
		if err := Format(f, Volume{Size: size, Sector: sector, Label: "ESP", Serial: 0x7c9e6a01, Time: epoch}, files); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command("fsck.fat", "-n", "-v", name).CombinedOutput(); err != nil || strings.Contains(string(out), "Free cluster summary") {
			t.Fatalf("fsck.fat, sectors of %d: %v\n%s", sector, err, out)
		}
		for _, file := range files {
			got, err := exec.Command("mtype", "-i", name, "::"+file.Path).Output()
			if err != nil || !bytes.Equal(got, file.Data) {
				t.Errorf("sectors of %d: cannot read %s back: %v", sector, file.Path, err)
			}
		}
	}
}

func TestFormatRefuses(t *testing.T) {
	volume := Volume{Size: 300 << 20, Sector: 512}
	for problem, files := range map[string][]File{
		"invalid FAT file name": {{"EFI/a:b", nil}},
		"twice":                 {{"EFI/a", nil}, {"efi/A", nil}},
		"cannot fit":            {{"a", make([]byte, 301<<20)}},
	} {
		if err := Format(nil, volume, files); err == nil || !strings.Contains(err.Error(), problem) {
			t.Errorf("got %v, want an error with %q", err, problem)
		}
	}
	if err := Format(nil, Volume{Size: 16 << 20, Sector: 512}, nil); err == nil {
		t.Error("made a FAT32 of 16 MiB")
	}
}
