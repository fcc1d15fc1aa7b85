package tarcopy

import (
	"archive/tar"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// Walk visits a file, or a directory with all that is in it. It follows no symbolic link, and fails if it cannot read something.
func Walk(source string, warnf func(string, ...any), visit Visitor) error {
	return filepath.Walk(source, func(file string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		isSpecial := info.Mode().Type()&^(fs.ModeDir|fs.ModeSymlink) != 0
		if isSpecial && file == source {
			return fmt.Errorf("%s is no regular file, directory or link", file)
		}
		if isSpecial {
			warnf(leftOut, file)
			return nil
		}
		h, err := header(source, file, info)
		if err != nil {
			return err
		}
		if h.Typeflag != tar.TypeReg {
			return visit(h, strings.NewReader(""))
		}
		content, err := os.Open(file)
		if err != nil {
			return err
		}
		defer func() { _ = content.Close() }() // it was only read
		if err := visit(h, content); err != nil {
			return fmt.Errorf("cannot send %s: %w", file, err)
		}
		return nil
	})
}

const leftOut = "%s is left out, because it is no regular file, directory or link"

func header(source, file string, info fs.FileInfo) (h *tar.Header, err error) {
	link := ""
	if info.Mode().Type() == fs.ModeSymlink {
		link, err = os.Readlink(file)
		if err != nil {
			return nil, err
		}
	}
	h, err = tar.FileInfoHeader(info, filepath.ToSlash(link))
	if err != nil {
		return nil, err
	}
	if runtime.GOOS == "windows" { // which has no such modes; Docker chooses the same
		h.Mode = h.Mode&0o755 | 0o111
	}
	name, err := filepath.Rel(source, file)
	h.Name = filepath.ToSlash(name)
	return h, err
}
