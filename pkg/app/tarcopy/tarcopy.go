// Package tarcopy has the archives of `appctl cp`, and Docker's rules for where a copy goes. The client packs and extracts
// with it, also on macOS and Windows, and the node checks and renames with it. It opens no connection.
// Package apps calls it on the workstation, and package cp in the node's helper process.
//
// An archive has one root: a file or a directory with the source's name, or "." for the content of a directory.
package tarcopy

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
)

// Content is the name of a root that stands for what is in a directory.
const Content = "."

// RootOf returns the name of the root for a source, which has forward slashes.
func RootOf(source string) string {
	name := path.Base(source)
	if name == "/" || name == ".." {
		return Content
	}
	return name
}

// A Target is what the user has named as the destination.
type Target struct {
	Path          string // with forward slashes
	Exists, IsDir bool
}

// Place returns the directory that a root goes into, and its name there.
func (t Target) Place(root string, isDir bool) (dir, name string, err error) {
	wantsDir := strings.HasSuffix(t.Path, "/") || path.Base(t.Path) == "."
	switch {
	case t.IsDir:
		return t.Path, root, nil
	case t.Exists && isDir:
		return "", "", fmt.Errorf("cannot copy a directory to the file %s", t.Path)
	case wantsDir && !isDir:
		return "", "", fmt.Errorf("there is no directory %s", t.Path)
	}
	dir, name = path.Split(strings.TrimRight(strings.TrimSuffix(t.Path, "/."), "/"))
	dir = cmp.Or(dir, ".")
	return dir, name, nil
}

// A Visitor gets a member. Its name, and the target of a hard link, are clean paths from the root, which is ".".
type Visitor func(h *tar.Header, content io.Reader) error

// Each reads a whole archive, and whatever follows it. It fails if a member is outside the root, or if the archive's end is missing.
func Each(archive io.Reader, root string, visit Visitor) error {
	members := tar.NewReader(endless{archive})
	for {
		h, err := members.Next()
		if errors.Is(err, io.EOF) {
			_, err = io.Copy(io.Discard, archive) // the sender may still report a failure
			return err
		}
		if err != nil {
			return err
		}
		if h.Typeflag == tar.TypeXGlobalHeader { // as of `git archive`
			continue
		}
		if h.Typeflag == tar.TypeGNUSparse { // the reader fills its holes
			h.Typeflag = tar.TypeReg
		}
		h.Name, err = below(root, h.Name)
		if err == nil && h.Typeflag == tar.TypeLink {
			h.Linkname, err = below(root, h.Linkname)
		}
		if err != nil {
			return err
		}
		if err := visit(h, members); err != nil {
			return err
		}
	}
}

func below(root, name string) (string, error) {
	rest, isBelow := path.Clean(name), true
	if rest == root {
		return ".", nil
	}
	if root != Content {
		rest, isBelow = strings.CutPrefix(rest, root+"/")
	}
	if !isBelow || path.IsAbs(rest) || strings.HasPrefix(rest+"/", "../") {
		return "", fmt.Errorf("the archive has the name %q, which is outside what is copied", name)
	}
	return rest, nil
}

// endless keeps package tar from taking the end of its input for the end of the archive.
type endless struct{ io.Reader }

func (e endless) Read(p []byte) (int, error) {
	n, err := e.Reader.Read(p)
	switch {
	case !errors.Is(err, io.EOF):
		return n, err
	case n > 0:
		return n, nil
	}
	return 0, errors.New("the tar archive is incomplete")
}

// Write makes an archive of the members that produce has. After a failure the archive lacks its end.
func Write(to io.Writer, root string, produce func(Visitor) error) error {
	archive := tar.NewWriter(to)
	err := produce(Below(root, func(h *tar.Header, content io.Reader) error {
		h.Format = tar.FormatPAX // which takes names of any length
		if err := archive.WriteHeader(h); err != nil {
			return err
		}
		_, err := io.Copy(archive, content)
		return err
	}))
	if err != nil {
		return err
	}
	return archive.Close()
}

// Below returns a Visitor that puts the members at a path from the root of another.
func Below(dir string, visit Visitor) Visitor {
	return func(h *tar.Header, content io.Reader) error {
		h.Name = path.Join(dir, h.Name)
		if h.Typeflag == tar.TypeLink {
			h.Linkname = path.Join(dir, h.Linkname)
		}
		return visit(h, content)
	}
}

// Pipe passes what write writes to read, and returns when both have ended. An error of write reaches read as an error of its reader.
func Pipe(write func(io.Writer) error, read func(io.Reader) error) error {
	r, w := io.Pipe()
	written := make(chan struct{})
	go func() {
		defer close(written)
		w.CloseWithError(write(w))
	}()
	err := read(r)
	r.CloseWithError(err)
	<-written
	return err
}
