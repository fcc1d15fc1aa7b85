package engine

import (
	"archive/tar"
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/api/types/container"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/box/image/layer"
)

// Stat describes a file of a container. One that is missing is fs.ErrNotExist, as for all here.
func (e *Engine) Stat(c *Container, file string) (s container.PathStat, err error) {
	err = e.inside(c, func() error {
		s, err = stat(place(file))
		return err
	})
	return s, err
}

// place returns a path from the root, with the "/" or "/." that the person wrote behind it: a
// link with one of them stands for the folder that it leads to, and "/." for what is in it.
func place(file string) string {
	clean := path.Clean("/" + file)
	if path.Base(file) == "." {
		return strings.TrimSuffix(clean, "/") + "/."
	}
	if strings.HasSuffix(file, "/") && clean != "/" {
		clean += "/"
	}
	return clean
}

func stat(file string) (container.PathStat, error) {
	info, err := os.Lstat(file)
	if errors.Is(err, unix.ENOTDIR) {
		return container.PathStat{}, wrong("%s: not a directory", file)
	}
	if err != nil {
		return container.PathStat{}, err
	}
	s := container.PathStat{Name: path.Base(file), Size: info.Size(), Mode: info.Mode(), Mtime: info.ModTime()}
	if info.Mode()&fs.ModeSymlink != 0 {
		if s.LinkTarget, err = filepath.EvalSymlinks(file); err != nil { // it leads nowhere
			s.LinkTarget, _ = os.Readlink(file)
			if !path.IsAbs(s.LinkTarget) {
				s.LinkTarget = path.Join(path.Dir(file), s.LinkTarget)
			}
		}
	}
	return s, nil
}

// CopyFrom writes a file or folder of a container as an archive. begin hears what it is first.
func (e *Engine) CopyFrom(c *Container, file string, begin func(container.PathStat), w io.Writer) error {
	record := c.Record()
	return e.inside(c, func() error {
		s, err := stat(place(file))
		if err != nil {
			return err
		}
		begin(s)
		out := bufio.NewWriterSize(w, copyBatch)
		err = archive.Pack(out, place(file), s.Name, record.unshift())
		return errors.Join(err, out.Flush())
	})
}

// copyBatch is how much of an archive passes at once. A thread that is inside a container is locked, so each of its
// waits for the client takes two switches of threads, and a client sends or takes each header by itself.
const copyBatch = 256 << 10

// inBatches reads ahead until it has a copyBatch, or all. After Close, it ends with its current read.
func inBatches(r io.Reader) io.ReadCloser {
	batches, w := io.Pipe()
	go func() {
		out := bufio.NewWriterSize(struct{ io.Writer }{w}, copyBatch)
		_, err := out.ReadFrom(r)
		w.CloseWithError(errors.Join(out.Flush(), err))
	}()
	return batches
}

// A Copy says how CopyTo treats files.
type Copy struct {
	KeepKinds bool // refuse to put a file where a folder is, and the other way round
	Own       bool // give them to the container's user
}

// CopyTo unpacks an archive into a folder of a container.
func (e *Engine) CopyTo(c *Container, folder string, how Copy, r io.Reader) error {
	record := c.Record()
	if err := writable(&record, path.Clean("/"+folder)); err != nil {
		return err
	}
	edit := record.reshiftOutsideMounts
	if how.Own {
		uid, gid, err := e.Owner(c, record.Config.User)
		if err != nil {
			return err
		}
		edit = func(h *tar.Header) {
			h.Uid, h.Gid = uid, gid
			record.reshiftOutsideMounts(h)
		}
	}
	return e.inside(c, func() error {
		if err := departing(new(c.Record())); err != nil {
			return err
		}
		folder := place(folder)
		if info, err := os.Stat(folder); errors.Is(err, unix.ENOTDIR) {
			return wrong("%s: not a directory", folder)
		} else if err != nil {
			return err
		} else if !info.IsDir() {
			return wrong("extraction point is not a directory")
		}
		batches := inBatches(r)
		defer batches.Close()
		content, _, err := archive.Open(batches)
		if err != nil {
			return wrong("cannot read the archive: %v", err)
		}
		defer content.Close()
		x := &archive.Extractor{Owner: true, Numeric: true, Modes: true, Xattrs: true, Inside: true}
		if err := x.Open("/"); err != nil {
			return err
		}
		if err := errors.Join(unpack(x, folder, how.KeepKinds, edit, tar.NewReader(content)), x.Close()); err != nil {
			return err
		}
		return departing(new(c.Record())) // a migration may have packed the files meanwhile
	})
}

// writable refuses a folder that the container itself cannot write to.
func writable(r *Record, folder string) error {
	deepest := container.MountPoint{RW: !r.Host.ReadonlyRootfs}
	for _, m := range r.Mounts {
		if strings.HasPrefix(folder+"/", m.Destination+"/") && len(m.Destination) > len(deepest.Destination) {
			deepest = m
		}
	}
	switch {
	case deepest.RW:
		return nil
	case deepest.Destination == "":
		return errdefs.ErrPermissionDenied.WithMessage("container rootfs is marked read-only")
	}
	return errdefs.ErrPermissionDenied.WithMessage("mounted volume is marked read-only")
}

func unpack(x *archive.Extractor, folder string, keepKinds bool, edit func(*tar.Header), members *tar.Reader) error {
	for {
		h, err := members.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return wrong("cannot read the archive: %v", err)
		}
		h.Name = path.Join(folder, path.Clean("/"+h.Name))
		if h.Typeflag == tar.TypeLink {
			h.Linkname = path.Join(folder, path.Clean("/"+h.Linkname))
		}
		if info, err := os.Lstat(h.Name); keepKinds && err == nil && info.IsDir() != (h.Typeflag == tar.TypeDir) {
			return wrong("cannot overwrite directory %q with non-directory, or vice versa", h.Name)
		}
		edit(h)
		err = x.Add(h, members)
		if errors.Is(err, unix.EBUSY) && h.Typeflag == tar.TypeReg { // a mounted file cannot be unlinked
			x.Overwrite = true
			err = x.Add(h, members)
			x.Overwrite = false
		}
		if err != nil {
			return fmt.Errorf("cannot create %s: %w", h.Name, err)
		}
	}
}

// Export writes all files of a container, without its volumes, as an archive.
func (e *Engine) Export(c *Container, w io.Writer) error {
	record := c.Record()
	return e.files(c, func(root string, _ bool) error {
		entries, err := os.ReadDir(root)
		if err != nil {
			return err
		}
		var failed error
		out := tar.NewWriter(w)
		p := &archive.Packer{Writer: out, Xattrs: true, Numeric: true, Edit: record.unshift(), Fail: func(file string, err error) {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", file, err))
		}}
		for _, entry := range entries {
			if err := p.Add(path.Join(root, entry.Name()), entry.Name()); err != nil {
				return err
			}
		}
		return errors.Join(failed, out.Close())
	})
}

// Changes lists what a container has changed of its image.
func (e *Engine) Changes(c *Container) ([]container.FilesystemChange, error) {
	r := c.Record()
	lower, err := e.layers(&r)
	if err != nil {
		return nil, err
	}
	return layer.Changes(e.upper(r.ID), lower)
}

// Commit makes a layer of what a container has changed, and returns its descriptor; the
// caller holds Images.Write. With pause the container stands still meanwhile.
func (e *Engine) Commit(_ context.Context, c *Container, pause bool) (v1.Hash, int64, error) {
	r := c.Record()
	if pause {
		release, err := e.Hold(c)
		if err != nil {
			return v1.Hash{}, 0, err
		}
		defer release()
	}
	return e.packOwn(r.ID, func(w io.Writer) error { return layer.Pack(w, "/", r.unshift()) })
}

// packOwn makes a blob of what a container has changed.
func (e *Engine) packOwn(id string, write func(io.Writer) error) (v1.Hash, int64, error) {
	if err := os.MkdirAll(e.upper(id), 0o755); err != nil { // never started
		return v1.Hash{}, 0, err
	}
	return e.pack(e.upper(id), write)
}

// pack makes a blob of what write makes of a folder, which it sees as "/": a container may put links
// there meanwhile.
func (e *Engine) pack(dir string, write func(io.Writer) error) (v1.Hash, int64, error) {
	r, w := io.Pipe()
	go func() { w.CloseWithError(Within(dir, nil, func() error { return write(w) })) }()
	digest, size, err := e.Images.Blobs.Add(r)
	r.CloseWithError(err)
	return digest, size, err
}
