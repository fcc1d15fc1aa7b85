// Package populate gives an empty volume its first files: all of them or none, whether the disk
// fills up, the engine is killed or the power fails. The engine calls it, for one directory at a time.
//
// The files are unpacked into a hidden directory of the volume, which keeps them on its file system
// and under its quota. That directory's name records whether they are complete. Only then do they
// move up. Nothing else in the volume is ever deleted or replaced, because a container may be using it.
package populate

import (
	"archive/tar"
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

const incomplete, complete = ".corebox-filling", ".corebox-filled"

// From unpacks a tar archive into dir. Its first member is the directory itself, unless it has none.
func From(dir string, files io.Reader) error {
	var head bytes.Buffer
	members := tar.NewReader(io.TeeReader(files, &head))
	_, err := members.Next()
	if errors.Is(err, io.EOF) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := archive.Unpack(dir, bytes.NewReader(head.Bytes())); err != nil { // its owner and mode
		return err
	}
	_, err = members.Next()
	if errors.Is(err, io.EOF) {
		return nil
	}
	if err != nil {
		return err
	}
	err = stage(dir, io.MultiReader(&head, files))
	return errors.Join(err, Resume(dir))
}

func stage(dir string, files io.Reader) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	own := path.Join(incomplete, rand.Text()) // another host may be filling the same share
	if err := root.MkdirAll(own, 0o700); err != nil {
		return err
	}
	staged, err := root.Open(own + "/")
	if err != nil {
		return err
	}
	defer func() { _ = staged.Close() }()
	pinned := fmt.Sprintf("/proc/self/fd/%d/.", staged.Fd()) // a container could put a link in its path
	if err := archive.Unpack(pinned, files); err != nil {
		return err
	}
	if err := atomicfile.SyncAll(dir); err != nil {
		return err
	}
	return root.Rename(own, complete)
}

// Resume finishes or undoes an interrupted From. If there was none, it writes nothing.
func Resume(dir string) error {
	has := func(name string) bool {
		info, err := os.Lstat(path.Join(dir, name))
		return err == nil && info.IsDir()
	}
	if !has(incomplete) && !has(complete) {
		return nil
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	if err := discard(root); err != nil {
		return err
	}
	if !has(complete) {
		return nil
	}
	if err := moveUp(root); err != nil {
		return err
	}
	return atomicfile.SyncDir(dir)
}

// discard renames each copy BEFORE it deletes it. If another host is still at work on one, that host
// fails, and cannot take what is left for complete.
func discard(root *os.Root) error {
	copies, _ := fs.ReadDir(root.FS(), incomplete) // there may be none
	for _, one := range copies {
		err := root.Rename(path.Join(incomplete, one.Name()), path.Join(incomplete, rand.Text()))
		if err != nil && !errors.Is(err, unix.ENOSPC) && !errors.Is(err, unix.EDQUOT) {
			return err
		}
	}
	return root.RemoveAll(incomplete)
}

func moveUp(root *os.Root) error {
	entries, err := fs.ReadDir(root.FS(), complete)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		_, err := root.Lstat(entry.Name())
		if errors.Is(err, fs.ErrNotExist) {
			err = root.Rename(path.Join(complete, entry.Name()), entry.Name())
		}
		if err != nil {
			return err
		}
	}
	return root.RemoveAll(complete)
}
