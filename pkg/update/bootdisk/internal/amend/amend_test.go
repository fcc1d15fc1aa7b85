package amend_test

import (
	"bytes"
	"encoding/binary"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/corebox-os/corebox/pkg/disk/uki"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/amend"
)

func images(t testing.TB, commandLine string) (original, amended []byte) {
	original, err := uki.Build(disktest.Program("stub"), []uki.Section{{Name: ".cmdline", Data: []byte("old")}, {Name: ".initrd", Data: []byte("initrd")}})
	if err != nil {
		t.Fatal(err)
	}
	r, err := amend.With(disktest.Section(original), func(string) string { return commandLine }, []byte("note"))
	if err != nil {
		t.Fatal(err)
	}
	if amended, err = io.ReadAll(r); err != nil {
		t.Fatal(err)
	}
	return original, amended
}

func TestRoundTrip(t *testing.T) {
	for _, size := range []int{1, 512, 513, 2047} {
		commandLine := strings.Repeat("x", size)
		original, amended := images(t, commandLine)
		for section, want := range map[string]string{".cmdline": commandLine, ".initrd": "initrd"} {
			if got, err := uki.Read(bytes.NewReader(amended), section); err != nil || string(got) != want {
				t.Errorf("%s is %q: %v", section, got, err)
			}
		}
		back, note, err := amend.Original(disktest.Section(amended))
		if err != nil || string(note) != "note" {
			t.Fatalf("the note is %q: %v", note, err)
		}
		if err := iotest.TestReader(back, original); err != nil {
			t.Error(err)
		}
	}
}

func TestSignedImageIsRefused(t *testing.T) {
	const signatureSize = 64 + 24 + 112 + 4*8 + 4 // in the fifth data directory
	image, _ := images(t, "x")
	binary.LittleEndian.PutUint32(image[signatureSize:], 8)
	if _, err := amend.With(disktest.Section(image), strings.ToUpper, nil); err == nil || !strings.Contains(err.Error(), "signed") {
		t.Errorf("got %v", err)
	}
}

func FuzzOriginal(f *testing.F) {
	original, amended := images(f, "new")
	f.Add(original)
	f.Add(amended)
	f.Add(amended[5000:])
	f.Fuzz(func(t *testing.T, image []byte) {
		r, _, err := amend.Original(disktest.Section(image))
		if err != nil {
			return
		}
		if got, err := io.ReadAll(r); err != nil || int64(len(got)) != r.Size() {
			t.Errorf("read %d of %d bytes: %v", len(got), r.Size(), err)
		}
	})
}
