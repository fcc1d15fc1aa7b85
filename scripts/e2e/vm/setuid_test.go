//go:build full

package vm_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/erofs/go-erofs"
)

func TestImageHasNoSetuidFiles(t *testing.T) {
	image, err := os.Open(filepath.Join(build, "slot/root.erofs"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = image.Close() }()
	root, err := erofs.Open(image)
	if err != nil {
		t.Fatal(err)
	}
	programs := 0
	err = fs.WalkDir(root, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		if info.Mode()&0o111 != 0 {
			programs++
		}
		if info.Mode()&(fs.ModeSetuid|fs.ModeSetgid) != 0 {
			t.Errorf("%s has the mode %v", path, info.Mode())
		}
		return nil
	})
	if err != nil || programs == 0 {
		t.Errorf("found %d programs: %v", programs, err)
	}
}
