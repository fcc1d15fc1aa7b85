package room

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestBomb(t *testing.T) {
	w, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	frame := w.EncodeAll(make([]byte, 1<<20), nil)
	for mib, want := range map[int]error{100: nil, 5000: ErrBomb} {
		content, err := Open(bytes.NewReader(bytes.Repeat(frame, mib)))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(io.Discard, content); err != want {
			t.Errorf("%d MiB of zeros: %v, want %v", mib, err, want)
		}
		content.Close()
	}
}

func TestReserve(t *testing.T) {
	need.Root(t)
	disk := t.TempDir()
	if err := unix.Mount("small", disk, "tmpfs", 0, "size=20m"); err != nil {
		t.Fatal(err)
	}
	defer unix.Unmount(disk, unix.MNT_DETACH)
	if fits, not := Check(disk, 19<<20), Check(disk, 19<<20+1); fits != nil || !errors.Is(not, unix.ENOSPC) {
		t.Errorf("19 of 20 MiB: %v; a byte more: %v", fits, not)
	}
}
