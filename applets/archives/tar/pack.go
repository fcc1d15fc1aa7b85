package tar

import (
	"archive/tar"
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/quote"
)

// pack makes the archive for -c.
func (t *tool) pack() error {
	if len(t.operands) == 0 && !t.hasList {
		return errors.New("cannot create an empty archive: name the files to add")
	}
	if t.auto && t.format == archive.Plain {
		t.format = archive.FormatOf(t.file)
	}
	if t.appends && (t.file == "-" || t.format != archive.Plain || t.compressor != "") {
		return errors.New("cannot append to a compressed archive, or to standard output")
	}
	out := io.Writer(t.call.Out)
	var file *os.File
	if t.file != "-" {
		// Only made once it is clear that the format can be written.
		if _, err := t.format.NewWriter(io.Discard, 0, 1); err != nil {
			return err
		}
		var err error
		if file, err = t.openArchive(); err != nil && t.appends {
			return cli.Cannot("append to", t.file, err)
		} else if err != nil {
			return cli.Cannot("create", t.file, err)
		}
		defer file.Close()
		out = file
	} else if _, err := unix.IoctlGetTermios(1, unix.TCGETS); err == nil {
		return errors.New("cannot write an archive to the terminal: name a file with -f")
	}
	buffer := bufio.NewWriterSize(out, bufferSize)
	packed, err := t.compress(buffer)
	if err != nil {
		return err
	}
	w := tar.NewWriter(packed)
	if err := t.packAll(w, packed, file); err != nil {
		return err
	}
	if err := errors.Join(w.Close(), packed.Close(), buffer.Flush()); err != nil {
		return cli.Cannot("write", t.file, err)
	}
	if t.removeFiles {
		if err := t.syncArchive(file); err != nil {
			return cli.Cannot("write", t.file, err)
		}
		t.removeArchived()
	}
	if file != nil {
		return file.Close()
	}
	return nil
}

func (t *tool) packAll(w *tar.Writer, raw io.Writer, own *os.File) error {
	var self unix.Stat_t
	if info, err := os.Stdout.Stat(); own == nil && err == nil && info.Mode().IsRegular() {
		own = os.Stdout // or the archive could hold or remove itself
	}
	if own != nil {
		if err := unix.Fstat(int(own.Fd()), &self); err != nil {
			return cli.Cannot("read", t.file, err)
		}
	}
	p := &archive.Packer{
		Writer: w, Xattrs: t.xattrs || t.acls, Numeric: t.numeric, Follow: t.follow, OneDevice: t.oneDevice,
		Own:  [2]uint64{self.Dev, self.Ino},
		Fail: t.unreadable, Changed: t.changed,
	}
	if t.sparse {
		p.Raw = raw
	}
	var current archivedFile // has no info if it is to stay
	p.Edit = func(h *tar.Header) {
		if current.info != nil && current.info.Mode().IsRegular() && h.Typeflag == tar.TypeReg {
			current.resized = h.Size != current.info.Size()
		}
		t.edit(h)
	}
	p.Done = func(h *tar.Header) {
		if t.verbose > 0 {
			t.print(h, t.verbose-1)
		}
		if current.info != nil {
			t.archived = append(t.archived, current)
		}
	}
	for _, o := range t.operands {
		path, err := locate(o.dir, o.name)
		if err != nil {
			t.unreadable(o.name, err)
			continue
		}
		top := archive.MemberName(o.name)
		if t.absolute && filepath.IsAbs(o.name) {
			top = o.name
		}
		p.Flat = o.flat
		p.Skip = func(name string) bool {
			below := strings.TrimPrefix(name, strings.TrimSuffix(top, "/"))
			asGiven := strings.TrimSuffix(o.name, "/") + below // with the leading / that the member's name lacks
			current = archivedFile{path: filepath.Join(path, below)}
			if t.removeFiles && filepath.Clean(name) != "." {
				current.info, _ = os.Lstat(current.path)
			}
			return t.excluded(name) || t.excluded(asGiven) || t.leavesOut(current.path) || t.isUpToDate(name, current.path)
		}
		if err := p.Add(path, top); err != nil {
			return err
		}
	}
	return nil
}

// locate returns an operand's path, in which no ".." follows a symlink. Cleaning such a path would name another file.
func locate(dir, name string) (string, error) {
	path := name
	if !filepath.IsAbs(name) && dir != "" {
		path = dir + "/" + name
	}
	if last := strings.LastIndex(path+"/", "/../"); last >= 0 {
		end := last + len("/..")
		parent, err := filepath.EvalSymlinks(path[:end])
		return filepath.Join(parent, path[end:]), err
	}
	if filepath.IsAbs(name) {
		return name, nil
	}
	return filepath.Join(dir, name), nil
}

func (t *tool) unreadable(path string, err error) {
	t.archived = slices.DeleteFunc(t.archived, func(f archivedFile) bool { return f.path == filepath.Clean(path) })
	if t.ignoreUnreadable || errors.Is(err, archive.ErrOwn) {
		_, _ = fmt.Fprintf(t.call.Err, "tar: warning: %v\n", cli.Cannot("archive", path, err)) // there is nowhere else to say it
		return
	}
	t.warn(cli.Cannot("archive", path, err))
}

func (t *tool) changed(path string) {
	t.differs = true
	_, _ = fmt.Fprintf(t.call.Err, "tar: %s: file changed as we read it\n", quote.Escaped(path)) // scripts look for GNU tar's words
}

func (t *tool) edit(h *tar.Header) {
	t.transform(h)
	t.storeAttributes(h)
	h.Format = t.headerFormat
	if t.uid >= 0 {
		h.Uid, h.Uname = t.uid, t.uname
	}
	if t.gid >= 0 {
		h.Gid, h.Gname = t.gid, t.gname
	}
	h.ModTime = h.ModTime.Truncate(time.Second) // package tar would round it up
	if !t.modified.IsZero() {
		h.ModTime = t.modified
	}
	if t.numeric {
		h.Uname, h.Gname = "", ""
	}
}
