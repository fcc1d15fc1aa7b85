// Package layer turns the layers of images into folders that overlayfs takes as they are,
// and back: an archive says with a file .wh.NAME that NAME of the layers below is gone,
// overlayfs with a character device 0:0; an archive says with .wh..wh..opq that all below a
// directory is gone, overlayfs with an attribute. (OCI image specification, "Image Layer
// Filesystem Changeset"; Linux, Documentation/filesystems/overlayfs.rst.)
package layer

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/box/image/room"
)

const (
	whiteout = ".wh."
	opaque   = ".wh..wh..opq"
	aufs     = ".wh..wh." // what else begins so is for another file system

	overlay     = "trusted.overlay."
	opaqueXattr = overlay + "opaque"
	xattrRecord = "SCHILY.xattr."
)

// Unpack makes the files of a layer's archive, which is not compressed any more, below the
// empty folder dir. It needs root. It fails with room.ErrBomb BEFORE the files, with their holes,
// take more than limit bytes, and with unix.ENOSPC before they fill the disk.
func Unpack(dir string, r io.Reader, limit int64) error {
	return unpackAll(dir, r, func(h *tar.Header) (err error) {
		limit, err = spend(dir, h, limit)
		return err
	})
}

// UnpackSparse is Unpack for what PackSparse has made of a container's own files. There is no
// limit, and holes need no free space.
func UnpackSparse(dir string, r io.Reader) error {
	return unpackAll(dir, r, func(h *tar.Header) error {
		if archive.Sparse(h) {
			return room.Check(dir, 0)
		}
		return room.Check(dir, h.Size)
	})
}

func unpackAll(dir string, r io.Reader, admit func(*tar.Header) error) error {
	e := &archive.Extractor{Owner: true, Numeric: true, Modes: true, Xattrs: true, Inside: true, Early: true}
	if err := e.Open(dir); err != nil {
		return err
	}
	members := tar.NewReader(r)
	for {
		h, err := members.Next()
		if err == io.EOF {
			return e.Close()
		}
		if err == nil {
			err = admit(h)
		}
		if err == nil {
			err = unpack(e, dir, h, members)
		}
		if err != nil {
			return errors.Join(fmt.Errorf("cannot unpack the layer: %w", err), e.Close())
		}
	}
}

// spend returns what a member leaves of a limit.
func spend(dir string, h *tar.Header, limit int64) (left int64, err error) {
	const block = 4096 // even an empty one takes room
	if h.Size < 0 || h.Size > limit-block {
		return 0, fmt.Errorf("%s: %w", h.Name, room.ErrBomb)
	}
	return limit - block - h.Size, room.Check(dir, block+h.Size)
}

// foreign says whether a member is a device other than those that every container has anyway: null,
// zero, full, random, urandom, tty and ptmx (Linux, Documentation/admin-guide/devices.txt).
func foreign(h *tar.Header) bool {
	harmless := [][2]int64{{0, 0}, {1, 3}, {1, 5}, {1, 7}, {1, 8}, {1, 9}, {5, 0}, {5, 2}}
	return h.Typeflag == tar.TypeBlock || h.Typeflag == tar.TypeChar && !slices.Contains(harmless, [2]int64{h.Devmajor, h.Devminor})
}

func unpack(e *archive.Extractor, dir string, h *tar.Header, content io.Reader) error {
	// An image must not steer overlayfs, which would lead out of the layer.
	maps.DeleteFunc(h.PAXRecords, func(key, _ string) bool { return strings.HasPrefix(key, xattrRecord+"trusted.") })
	base := path.Base(h.Name)
	switch {
	case base == opaque:
		h = &tar.Header{
			Typeflag: tar.TypeDir, Name: path.Dir(path.Clean("/" + h.Name)), Mode: 0o755, ModTime: h.ModTime,
			PAXRecords: map[string]string{xattrRecord + opaqueXattr: "y"},
		}
	case strings.HasPrefix(base, aufs), h.Typeflag == tar.TypeXGlobalHeader:
		return nil
	case strings.HasPrefix(base, whiteout):
		gone := strings.TrimPrefix(base, whiteout)
		if gone == "" || gone == "." || gone == ".." {
			return fmt.Errorf("%s: the whiteout names no file", h.Name)
		}
		h = &tar.Header{Typeflag: tar.TypeChar, Name: path.Join(path.Dir(h.Name), gone), ModTime: h.ModTime}
	case foreign(h) && strings.Contains(path.Clean("/"+h.Name), "/dev/"):
		return nil // as installers leave them; a container gets a /dev of its own
	case foreign(h):
		return fmt.Errorf("%s: it is the device %d:%d, which no image may contain; remove it, and use --device", h.Name, h.Devmajor, h.Devminor)
	}
	if err := e.Add(h, content); err != nil {
		return fmt.Errorf("%s: %w", h.Name, err)
	}
	return nil
}

// Pack writes a folder in the form of overlayfs as an archive. The same files give the same
// bytes. edit changes what is recorded of a file; it may be nil.
func Pack(w io.Writer, dir string, edit func(*tar.Header)) error { return packAll(w, nil, dir, edit) }

// PackSparse is Pack with holes left out. That is no layer for an image: not every engine reads it.
func PackSparse(w io.Writer, dir string) error { return packAll(w, w, dir, nil) }

func packAll(w, raw io.Writer, dir string, edit func(*tar.Header)) error {
	var failed error
	out := tar.NewWriter(w)
	p := &archive.Packer{
		Writer: out, Raw: raw, Xattrs: true, Numeric: true,
		Fail: func(name string, err error) { failed = errors.Join(failed, fmt.Errorf("%s: %w", name, err)) },
	}
	isOpaque := false
	p.Edit = func(h *tar.Header) {
		if edit != nil {
			edit(h)
		}
		isOpaque = h.PAXRecords[xattrRecord+opaqueXattr] == "y"
		maps.DeleteFunc(h.PAXRecords, func(key, _ string) bool { return strings.HasPrefix(key, xattrRecord+overlay) })
		if h.Typeflag == tar.TypeChar && h.Devmajor == 0 && h.Devminor == 0 {
			folder, name := path.Split(h.Name)
			h.Typeflag, h.Name = tar.TypeReg, folder+whiteout+name
		}
	}
	p.Done = func(h *tar.Header) {
		if h.Typeflag == tar.TypeDir && isOpaque {
			err := out.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: h.Name + opaque, ModTime: h.ModTime})
			failed = errors.Join(failed, err)
		}
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("cannot pack the layer: %w", err)
	}
	for _, entry := range entries {
		if err := p.Add(filepath.Join(dir, entry.Name()), entry.Name()); err != nil {
			return err
		}
	}
	if failed != nil {
		return fmt.Errorf("cannot pack the layer: %w", failed)
	}
	return out.Close()
}
