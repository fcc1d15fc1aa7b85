package fat

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestLargeFilesLast(t *testing.T) {
	need.Programs(t, "fsck.fat", "mtype")
	large := bytes.Repeat([]byte("kernel.."), largeFile/8)
	files := []File{{"EFI/Linux/a.efi", large}, {"loader/loader.conf", []byte("timeout 0\n")}}
	volume := Volume{Size: 300 << 20, Sector: 512, Label: "ESP", Time: epoch, LargeFilesLast: true}
	f, err := os.Create(filepath.Join(t.TempDir(), "volume"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	if err := f.Truncate(volume.Size); err != nil {
		t.Fatal(err)
	}
	if err := Format(f, volume, files); err != nil {
		t.Fatal(err)
	}
	output, err := exec.Command("fsck.fat", "-n", "-v", f.Name()).CombinedOutput()
	if err != nil || strings.Contains(string(output), "Free cluster summary") {
		t.Fatalf("fsck.fat: %v\n%s", err, output)
	}
	for _, file := range files {
		got, err := exec.Command("mtype", "-i", f.Name(), "::"+file.Path).Output()
		if err != nil || !bytes.Equal(got, file.Data) {
			t.Errorf("cannot read %s back: %v", file.Path, err)
		}
	}
	end := make([]byte, len(large)+cluster)
	if _, err := f.ReadAt(end, volume.Size-int64(len(end))); err != nil || !bytes.Contains(end, large) {
		t.Errorf("the large file is not at the end: %v", err)
	}
}
