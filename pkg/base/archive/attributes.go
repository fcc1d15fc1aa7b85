package archive

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// xattrPrefix is how PAX archives name extended attributes.
const xattrPrefix = "SCHILY.xattr."

func setXattrs(dir int, base string, h *tar.Header) error {
	for key, value := range h.PAXRecords {
		name, ok := strings.CutPrefix(key, xattrPrefix)
		if !ok {
			continue
		}
		if err := setXattr(dir, base, h, name, []byte(value)); err != nil && err != unix.ENOTSUP {
			return fmt.Errorf("cannot set attribute %s: %w", name, err)
		}
	}
	return nil
}

// setXattr does without /proc where it can: there is none in a container's root folder.
func setXattr(dir int, base string, h *tar.Header, name string, value []byte) error {
	if h.Typeflag == tar.TypeReg || h.Typeflag == tar.TypeDir {
		if fd, err := unix.Openat(dir, base, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0); err == nil {
			defer unix.Close(fd)
			return unix.Fsetxattr(fd, name, value, 0)
		}
	}
	return unix.Lsetxattr(fmt.Sprintf("/proc/self/fd/%d/%s", dir, base), name, value, 0)
}

func addXattrs(path string, follow bool, h *tar.Header) error {
	list, get := unix.Llistxattr, unix.Lgetxattr
	if follow {
		list, get = unix.Listxattr, unix.Getxattr
	}
	names, err := readXattr(func(b []byte) (int, error) { return list(path, b) })
	if err != nil {
		return err
	}
	for name := range strings.SplitSeq(strings.TrimSuffix(string(names), "\x00"), "\x00") {
		if name == "" {
			continue
		}
		value, err := readXattr(func(b []byte) (int, error) { return get(path, name, b) })
		if err != nil {
			return err
		}
		if h.PAXRecords == nil {
			h.PAXRecords = map[string]string{}
		}
		h.PAXRecords[xattrPrefix+name] = string(value)
	}
	return nil
}

func readXattr(read func([]byte) (int, error)) ([]byte, error) {
	size, err := read(nil)
	if err == unix.ENOTSUP || err == unix.ENODATA || size == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	buffer := make([]byte, size)
	n, err := read(buffer)
	return buffer[:max(n, 0)], err
}

// Sparse says whether a member has holes, which count for its size and are not in the archive.
func Sparse(h *tar.Header) bool {
	return h.Typeflag == tar.TypeGNUSparse || h.PAXRecords["GNU.sparse.major"] != "" || h.PAXRecords["GNU.sparse.map"] != ""
}

// copySparse leaves holes where the content is zero.
func copySparse(file *os.File, content io.Reader, size int64) error {
	if err := file.Truncate(size); err != nil { // before a stranger's exabyte of holes is read
		return err
	}
	const block = 4096
	zeros := make([]byte, block)
	buffer := make([]byte, block)
	for at := int64(0); ; at += block {
		n, err := io.ReadFull(content, buffer)
		if n > 0 && !bytes.Equal(buffer[:n], zeros[:n]) {
			if _, err := file.WriteAt(buffer[:n], at); err != nil {
				return err
			}
		}
		if at+int64(n) == size {
			return nil
		}
		if err != nil {
			return err
		}
	}
}
