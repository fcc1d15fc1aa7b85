package engine

import (
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/thread"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestBindSourceOnReadOnlyRoot(t *testing.T) {
	need.Root(t)
	root := t.TempDir()
	var refusal error
	err := thread.Run(func() error {
		if err := unix.Unshare(unix.CLONE_FS | unix.CLONE_NEWNS); err != nil {
			return err
		}
		if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
			return err
		}
		if err := unix.Mount("tmpfs", root, "tmpfs", unix.MS_RDONLY, ""); err != nil {
			return err
		}
		if err := unix.Chroot(root); err != nil {
			return err
		}
		refusal = makeBindSource("/DATA/app")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if refusal == nil || !strings.HasSuffix(refusal.Error(), "such as /srv/DATA/app") {
		t.Errorf("got %v, want a writable path as a hint", refusal)
	}
}
