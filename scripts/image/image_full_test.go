//go:build full

package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/corebox-os/corebox/pkg/disk/layout"
)

// TestImage builds the same image twice in different directories, and holds its budgets.
func TestImage(t *testing.T) {
	first := builderFor(t)
	second := *first
	second.build, second.out = t.TempDir(), ""
	second.out = second.build
	if err := os.MkdirAll(filepath.Join(second.build, "apt"), 0o777); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(filepath.Join(first.build, "apt/unpacked"), filepath.Join(second.build, "apt/unpacked")); err != nil {
		t.Fatal(err)
	}
	compile(t, second.build)
	for _, b := range []*builder{first, &second} {
		if err := b.image(); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"corebox", "init", "slot/root.erofs", "slot/root.verity", "slot/roothash", "slot/corebox.efi", "slot/loader.efi", "corebox.raw"} {
		if out, err := exec.Command("cmp", filepath.Join(first.out, name), filepath.Join(second.out, name)).CombinedOutput(); err != nil {
			t.Errorf("two builds differ: %s", out)
		}
	}
	testModulesAreClose(t, first)
	// A slot is four times the size that the root may have.
	info, err := os.Stat(filepath.Join(first.out, "slot/root.erofs"))
	if err != nil {
		t.Fatal(err)
	}
	download := downloadSize(t, first)
	t.Logf("slot %d MiB, to download %d MiB", info.Size()>>20, download>>20)
	if info.Size() > 256<<20 || download > 88<<20 {
		t.Errorf("the slot has %d MiB and may have 256; %d MiB are to be downloaded, and may be 88", info.Size()>>20, download>>20)
	}
}

// testModulesAreClose finds a module of the initramfs again in the root, within zstd's window.
func testModulesAreClose(t *testing.T, b *builder) {
	disk, err := os.Open(b.raw())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = disk.Close() }()
	window := make([]byte, 128<<20) // around the end of the ESP
	if _, err := disk.ReadAt(window, layout.ESPSize-64<<20); err != nil {
		t.Fatal(err)
	}
	if copies := bytes.Count(window, []byte("\x00name=mpt3sas\x00")); copies != 2 {
		t.Errorf("%d copies of a module are near the start of slot A, want 2: the download would be 3 MiB larger", copies)
	}
}

// downloadSize compresses a slot quickly. The result is about 30% above the size of the
// published image, which `make release` checks.
func downloadSize(t *testing.T, b *builder) (size int) {
	z, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBetterCompression))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"slot/root.erofs", "slot/corebox.efi"} {
		data, err := os.ReadFile(filepath.Join(b.out, name))
		if err != nil {
			t.Fatal(err)
		}
		size += len(z.EncodeAll(data, nil))
	}
	return size
}
