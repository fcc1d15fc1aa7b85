package gzip

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/filemode"
)

// protects says why a file must not be replaced by its result, or is "".
func (t *tool) protects(name string) string {
	link, err := os.Lstat(name)
	if err != nil || t.print || t.test || t.output != "" {
		return ""
	}
	info, err := os.Stat(name)
	switch {
	case err != nil, info.IsDir():
	case !info.Mode().IsRegular():
		return "it is not a regular file"
	case t.format == archive.Gzip && info.Mode()&(os.ModeSetuid|os.ModeSetgid) != 0:
		return "it is setuid or setgid"
	case t.force, t.keep:
	case link.Mode()&os.ModeSymlink != 0:
		return "it is a symlink; -f goes ahead"
	case info.Sys().(*syscall.Stat_t).Nlink > 1:
		return "it has other hard links; -f goes ahead"
	}
	return ""
}

// write makes the target. A file that is there stays until the new one is whole, and a device or
// pipe is written to. source is nil for standard input.
func (t *tool) write(in io.Reader, source os.FileInfo, name, target string) (packed, plain int64, err error) {
	old, statErr := os.Stat(target)
	exists := statErr == nil
	if exists && source != nil && os.SameFile(source, old) {
		return 0, 0, fmt.Errorf("cannot write %s: it is the input", target)
	}
	isSpecial := exists && t.output != "" && !old.Mode().IsRegular()
	var out *os.File
	switch {
	case isSpecial && (t.force || old.Mode()&os.ModeType != os.ModeDevice): // a disk needs -f
		out, err = os.OpenFile(target, os.O_WRONLY, 0)
	case t.force:
		out, err = os.CreateTemp(filepath.Dir(target), "."+t.call.Name)
	default:
		out, err = os.OpenFile(target, os.O_CREATE|os.O_WRONLY|os.O_EXCL, 0o600)
	}
	if err != nil {
		return 0, 0, cli.Cannot("create", target, err)
	}
	packed, plain, err = t.copy(out, in, name)
	switch {
	case err != nil, isSpecial:
	case source != nil:
		err = like(out, source)
	default:
		err = out.Chmod(os.FileMode(0o666 &^ filemode.Umask()))
	}
	err = cmp.Or(err, out.Close())
	if err == nil && out.Name() != target {
		err = os.Rename(out.Name(), target)
	}
	if err == nil {
		return packed, plain, nil
	}
	if !isSpecial {
		_ = os.Remove(out.Name()) // the first error is the one to tell
	}
	return 0, 0, cli.Cannot(t.verb(), name, err)
}
