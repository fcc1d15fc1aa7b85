package tar

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/owner"
	"github.com/corebox-os/corebox/pkg/base/quote"
)

// exitDiffers is GNU tar's code for an archive that differs from the files.
const exitDiffers = 1

// pathOf returns the file that a member would be extracted to.
func (t *tool) pathOf(name string) string { return filepath.Join(t.dir, filepath.Join("/", name)) }

// compare prints how a member differs from its file. Programs such as Ansible read these lines,
// so they are worded as GNU tar's.
func (t *tool) compare(h *tar.Header, content io.Reader) {
	info, err := os.Lstat(t.pathOf(h.Name))
	if errors.Is(err, fs.ErrNotExist) {
		t.differs = true
		call := "stat"
		if h.Typeflag == tar.TypeSymlink {
			call = "readlink"
		}
		_, _ = fmt.Fprintf(t.call.Err, "tar: %s: Warning: Cannot %s: No such file or directory\n", quote.Escaped(strings.TrimSuffix(h.Name, "/")), call)
		return
	}
	var differences []string
	if err == nil {
		differences, err = t.differences(h, content, info)
	}
	if err != nil {
		t.warn(cli.Cannot("compare", h.Name, err))
	}
	for _, difference := range differences {
		t.differs = true
		_, _ = fmt.Fprintf(t.call.Out, "%s: %s\n", quote.Escaped(strings.TrimSuffix(h.Name, "/")), difference)
	}
}

func (t *tool) differences(h *tar.Header, content io.Reader, info fs.FileInfo) (list []string, err error) {
	note := func(differs bool, text string) {
		if differs {
			list = append(list, text)
		}
	}
	path, stat := t.pathOf(h.Name), info.Sys().(*syscall.Stat_t)
	switch {
	case h.Typeflag == tar.TypeLink:
		first, err := os.Lstat(t.pathOf(h.Linkname))
		note(err != nil || !os.SameFile(first, info), "Not linked to "+h.Linkname)
		return list, nil
	case h.FileInfo().Mode().Type() != info.Mode().Type():
		return []string{"File type differs"}, nil
	case h.Typeflag == tar.TypeSymlink:
		target, err := os.Readlink(path)
		note(target != h.Linkname, "Symlink differs")
		return list, err
	}
	note(int64(stat.Mode&0o7777) != h.Mode&0o7777, "Mode differs")
	if !info.Mode().IsRegular() {
		return list, nil
	}
	note(stat.Uid != t.idOf(h.Uname, h.Uid, owner.UserID), "Uid differs")
	note(stat.Gid != t.idOf(h.Gname, h.Gid, owner.GroupID), "Gid differs")
	note(info.ModTime().Unix() != h.ModTime.Unix(), "Mod time differs")
	if info.Size() != h.Size {
		return append(list, "Size differs"), nil
	}
	isSame, err := sameContent(path, content)
	note(!isSame && err == nil, "Contents differ")
	return list, err
}

// idOf returns the ID that extracting would give an owner.
func (t *tool) idOf(name string, stored int, look func(string) (uint32, error)) uint32 {
	if id, err := look(name); err == nil && name != "" && !t.numeric {
		return id
	}
	return uint32(stored)
}

func sameContent(path string, content io.Reader) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer func() { _ = f.Close() }()
	ofFile, ofMember := sha256.New(), sha256.New()
	if _, err := io.Copy(ofFile, f); err != nil {
		return false, err
	}
	_, err = io.Copy(ofMember, content)
	return bytes.Equal(ofFile.Sum(nil), ofMember.Sum(nil)), err
}

// hasNewerFile reports whether --keep-newer-files leaves a member out.
func (t *tool) hasNewerFile(h *tar.Header) bool {
	info, err := os.Lstat(t.pathOf(h.Name))
	return err == nil && !info.IsDir() && !info.ModTime().Before(h.ModTime)
}
