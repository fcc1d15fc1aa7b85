package bundle

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/box/image/blob"
	"github.com/corebox-os/corebox/pkg/box/image/lxc"
)

// A root makes a layer of the files of a system's root folder, one after the other.
type root struct {
	out    *tar.Writer
	pipe   *io.PipeWriter
	result chan stored
	size   int64 // bytes of all files
	most   int64

	init  string            // what /sbin/init leads to
	named map[string]string // files with a container's name in them, which the metadata lists
}

type stored struct {
	v1.Descriptor
	err error
}

// newRoot begins a layer in the store. named has the paths of files to remember.
func newRoot(store blob.Store, named map[string]string) (*root, error) {
	free, err := store.Free()
	if err != nil {
		return nil, err
	}
	read, write := io.Pipe()
	r := &root{
		out: tar.NewWriter(write), pipe: write, result: make(chan stored, 1), named: named,
		most: free / 2, // the layer is kept packed and unpacked
	}
	go func() {
		digest, size, err := store.Add(read)
		read.CloseWithError(err)
		r.result <- stored{v1.Descriptor{MediaType: types.OCIUncompressedLayer, Digest: digest, Size: size}, err}
	}()
	return r, nil
}

// add takes one file. Its name, and that of what it links to, is below the root folder.
func (r *root) add(h *tar.Header, content io.Reader) error {
	name, err := archive.Clean(h.Name)
	if err != nil {
		return fmt.Errorf("%s: %w", h.Name, err)
	}
	if r.size += h.Size; r.size > r.most || h.Size < 0 || r.size < 0 {
		return fmt.Errorf("its files need more than the %d MB that fit on the disk", r.most>>20)
	}
	if path.Base(name) == "init" && strings.HasSuffix(path.Dir(name), "sbin") {
		r.init = h.Linkname
	}
	if strings.HasPrefix(path.Base(name), ".wh.") {
		return nil // a layer would take something away with it, and there is nothing
	}
	if _, ok := r.named["/"+name]; ok && h.Typeflag == tar.TypeReg {
		text, err := lxc.ReadFile(content)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		r.named["/"+name], content = text, strings.NewReader(text)
	}
	h.Name, h.Format = name, tar.FormatPAX
	if h.Typeflag == tar.TypeDir {
		h.Name += "/"
	}
	if h.Typeflag == tar.TypeGNUSparse {
		h.Typeflag = tar.TypeReg
	}
	if err := r.out.WriteHeader(h); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	_, err = io.Copy(r.out, content)
	return err
}

// end finishes the layer; failed is why it did not come to its end, or nil.
func (r *root) end(failed error) (v1.Descriptor, error) {
	if failed == nil {
		failed = r.out.Close()
	}
	r.pipe.CloseWithError(failed)
	got := <-r.result
	if failed == nil || !errors.Is(got.err, failed) && got.err != nil {
		failed = got.err
	}
	return got.Descriptor, failed
}
