package bootdisk

import (
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestDiskIsLockedOnlyDuringAnOperation(t *testing.T) {
	other, err := os.Create(t.TempDir() + "/disk")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = other.Close() }() // nothing was written
	reader, err := os.Open(other.Name())
	if err != nil {
		t.Fatal(err)
	}
	d := &device{reader: reader}
	share := func() error { return unix.Flock(int(other.Fd()), unix.LOCK_SH|unix.LOCK_NB) }
	if err := d.Exclusive(false, share); !errors.Is(err, unix.EWOULDBLOCK) {
		t.Errorf("during an operation, another program's lock gives %v", err)
	}
	if err := errors.Join(share(), d.Close()); err != nil {
		t.Error(err)
	}
	if _, err := d.WriteAt([]byte("x"), 0); !errors.Is(err, os.ErrClosed) {
		t.Errorf("a write after Close gives %v", err)
	}
}
