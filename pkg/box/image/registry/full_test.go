package registry

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/remote"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// TestFullDisk pulls an image to a disk that has room for its layer or its files but not for both, and again when there is room.
func TestFullDisk(t *testing.T) {
	need.Root(t)
	tag := serve(t, plain)
	noise := make([]byte, 2<<20)
	rand.NewChaCha8([32]byte{}).Read(noise)
	if err := remote.Write(tag, imagetest.Image(t, map[string]string{"noise": string(noise)})); err != nil {
		t.Fatal(err)
	}
	disk := t.TempDir()
	if err := unix.Mount("small", disk, "tmpfs", 0, "size=3m"); err != nil {
		t.Fatal(err)
	}
	defer unix.Unmount(disk, unix.MNT_DETACH)
	store, err := image.Open(disk)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	c := Client{Store: store}
	if _, err := c.Pull(context.Background(), tag, nil, image.Platform(), silent); !errors.Is(err, unix.ENOSPC) {
		t.Errorf("on a full disk: %v", err)
	}
	if all, err := store.List(); len(all) != 0 || err != nil {
		t.Errorf("images after a failed pull: %v, %v", all, err)
	}
	if left := names(t, disk); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
	if err := unix.Mount("", disk, "", unix.MS_REMOUNT, "size=16m"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Pull(context.Background(), tag, nil, image.Platform(), silent); err != nil {
		t.Errorf("with room again: %v", err)
	}
}
