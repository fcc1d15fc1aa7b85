// Package realpath finds the one absolute path of a file that has no symlink in it, also
// for files that are not there yet. realpath, readlink and cp use it.
package realpath

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// Must says what of a path has to exist.
type Must int

// What readlink -e, -f and -m ask for.
const (
	ExistAll       Must = iota
	ExistDirectory      // all but the last name
	ExistNothing
)

const maxLinks = 40 // as the kernel

// Resolve follows every symlink in path. The error is a *os.PathError.
func Resolve(path string, must Must) (string, error) {
	if path == "" {
		return "", &os.PathError{Op: "resolve", Path: path, Err: syscall.ENOENT}
	}
	at := "/"
	if !filepath.IsAbs(path) {
		dir, err := syscall.Getwd()
		if err != nil {
			return "", &os.PathError{Op: "resolve", Path: path, Err: err}
		}
		at = dir
	}
	rest, links := path, 0
	for rest != "" {
		name, after, more := strings.Cut(rest, "/")
		rest = after
		switch name {
		case "", ".":
			if more || rest == "" {
				continue
			}
		case "..":
			at = filepath.Dir(at)
			continue
		}
		next := filepath.Join(at, name)
		info, err := os.Lstat(next)
		isLast := strings.Trim(rest, "/") == ""
		switch {
		case err != nil:
			if must == ExistNothing || must == ExistDirectory && isLast && os.IsNotExist(err) {
				at = next
				continue
			}
			return "", err
		case info.Mode()&os.ModeSymlink != 0:
			target, err := os.Readlink(next)
			if err != nil {
				return "", err
			}
			if links++; links > maxLinks {
				if must == ExistNothing {
					at = next
					continue
				}
				return "", &os.PathError{Op: "resolve", Path: path, Err: syscall.ELOOP}
			}
			if filepath.IsAbs(target) {
				at = "/"
			}
			if more {
				target += "/" + rest
			}
			rest = target
			continue
		case more && !info.IsDir() && must != ExistNothing:
			return "", &os.PathError{Op: "resolve", Path: path, Err: syscall.ENOTDIR}
		}
		at = next
	}
	return at, nil
}
