//go:build full

package toolsimage

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// builtRoot mounts the root that `make disk` has built.
func builtRoot(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	if err := mountImage("../../../build/slot/root.erofs", root); err != nil {
		t.Fatalf("cannot mount the image's root; run 'make disk', and this test as root: %v", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(root, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return root
}

func run(t *testing.T, root, name string, args ...string) (string, error) {
	var output bytes.Buffer
	err := Command{Root: root, Name: name, Args: args, Stdout: &output, Stderr: &output}.Run(t.Context())
	return output.String(), err
}

func TestEveryProgramStarts(t *testing.T) {
	root := builtRoot(t)
	for name, want := range map[string]string{
		"dumpe2fs": "dumpe2fs 1.", "e2fsck": "e2fsck 1.", "e2undo": "Usage: e2undo", "resize2fs": "resize2fs 1.",
		"tune2fs": "tune2fs 1.", "mdadm": "mdadm - v", "mkfs.xfs": "mkfs.xfs version", "xfs_repair": "xfs_repair version",
	} {
		if output, err := run(t, root, name, "-V"); !strings.Contains(output, want) {
			t.Errorf("%s -V: want %q, got (%v): %s", name, want, err, output)
		}
	}
}

func TestWorksOnTheCallersFiles(t *testing.T) {
	root := builtRoot(t)
	disk := filepath.Join(t.TempDir(), "disk")
	if output, err := run(t, root, "mkfs.xfs", "-d", "file,size=300m,name="+disk); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	if output, err := run(t, root, "xfs_repair", "-n", "-f", disk); err != nil {
		t.Errorf("%v: %s", err, output)
	}
	output, err := run(t, root, "e2fsck", "-n", disk)
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != 8 {
		t.Errorf("e2fsck on XFS: want exit status 8, got %v: %s", err, output)
	}
}

func TestMke2fsHasItsDefaults(t *testing.T) {
	root := builtRoot(t)
	disk := filepath.Join(t.TempDir(), "disk")
	if output, err := run(t, root, "mke2fs", "-t", "ext4", disk, "16m"); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	if output, err := run(t, root, "dumpe2fs", "-h", disk); !strings.Contains(output, "orphan_file") {
		t.Errorf("a feature of the image's mke2fs.conf is missing (%v): %s", err, output)
	}
}

// observer calls a function while the program is still writing.
type observer func()

func (o observer) Write(p []byte) (int, error) {
	o()
	return len(p), nil
}

func TestMountIsPrivate(t *testing.T) {
	root := builtRoot(t)
	if err := unix.Mount("", root, "", unix.MS_SHARED, ""); err != nil { // as under systemd
		t.Fatal(err)
	}
	looks := 0
	look := observer(func() {
		looks++
		if _, err := os.Stat(filepath.Join(root, Path)); err != nil {
			t.Errorf("the mount is visible outside its namespace: %v", err)
		}
	})
	if err := (Command{Root: root, Name: "e2fsck", Args: []string{"-V"}, Stderr: look}).Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if looks == 0 {
		t.Error("the program wrote nothing")
	}
}

func TestRefusals(t *testing.T) {
	root := builtRoot(t)
	for _, c := range []Command{{Root: root, Name: "sh"}, {Root: t.TempDir(), Name: "e2fsck"}} {
		if err := c.Run(t.Context()); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	if _, err := run(t, root, "../sbin/e2fsck", "-V"); err == nil {
		t.Error("a path was accepted as a name")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := (Command{Root: root, Name: "e2fsck"}).Run(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("with a canceled context: %v", err)
	}
}
