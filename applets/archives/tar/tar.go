// Package tar is the applet tar: archives of files, packed and unpacked as GNU tar does it
// for the options that it has.
package tar

import (
	"archive/tar"
	"bufio"
	"errors"
	"io"
	"os"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/filemode"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/owner"
)

// exitFailure is GNU tar's code for everything that went wrong.
const exitFailure = 2

// typeDumpDir is a directory in an incremental archive of GNU tar.
const typeDumpDir = 'D'

// An operand is a name on the command line, and the -C and --no-recursion that stood before it.
type operand struct {
	dir, name string
	flat      bool
}

// A tool is one call of tar.
type tool struct {
	options
	call     *cli.Call
	operands []operand
	found    map[string]bool // members asked for that were there
	failed   bool
	differs  bool
	width    int
	names    owner.Names
	atRoot   *archive.Extractor   // for the absolute names of -P and --keep-directory-symlink, or nil
	links    []*tar.Header        // see extractThroughLinks
	archived []archivedFile       // for --remove-files
	stored   map[string]time.Time // for -u: when each member was modified
}

// Main reads which of the four things is to be done, and does it.
func Main(c *cli.Call) error {
	c.WriteFailure = exitFailure
	c.Args = dashed(c.Args)
	t := &tool{call: c, found: map[string]bool{}, width: len("root/root         0")}
	if err := t.parse(c); err != nil {
		return err
	}
	modes := lists.Count([]bool{t.create, t.extract, t.list, t.diff}, func(on bool) bool { return on })
	var err error
	switch {
	case modes != 1:
		return cli.Usagef("expected one of -c, -x and -t, as in 'tar -xf files.tar.gz'")
	case t.create:
		err = t.pack()
	default:
		err = t.unpack()
	}
	if err != nil {
		return cli.ExitWith(exitFailure, err)
	}
	if t.failed {
		return cli.Exit(exitFailure)
	}
	if t.differs {
		return cli.Exit(exitDiffers)
	}
	return nil
}

// warn says what went wrong with one member and goes on.
func (t *tool) warn(err error) {
	t.failed = true
	t.call.Warn(err)
}

// dashed turns the old "tar xzf FILE" into "tar -x -z -f FILE": arguments follow in the
// order of their letters.
func dashed(args []string) []string {
	if len(args) == 0 || args[0] == "" || strings.HasPrefix(args[0], "-") {
		return args
	}
	var options []string
	rest := args[1:]
	for _, letter := range args[0] {
		options = append(options, "-"+string(letter))
		if strings.ContainsRune("fCTXIH", letter) && len(rest) > 0 {
			options, rest = append(options, rest[0]), rest[1:]
		}
	}
	return append(options, rest...)
}

// unpack reads the archive for -x, -t and -d.
func (t *tool) unpack() error {
	file := t.call.In
	if t.file != "-" {
		opened, err := os.Open(t.file)
		if err != nil {
			return cli.Cannot("open", t.file, err)
		}
		defer func() { _ = opened.Close() }() // it was only read
		file = opened
	}
	plain, err := t.decompress(file)
	if err != nil {
		return cli.Cannot("extract", t.file, err)
	}
	defer plain.Close()

	into := &archive.Extractor{
		Owner: t.sameOwner, Numeric: t.numeric, Modes: t.sameModes, Umask: filemode.Umask(),
		NoTimes: t.touch, Xattrs: t.xattrs || t.acls, KeepOld: t.keepOld || t.skipOld, Overwrite: t.overwrite,
	}
	if t.extract && !t.toStdout && (t.absolute || t.keepDirLinks) {
		t.atRoot = new(*into)
		t.atRoot.Inside = true
		if err := t.atRoot.Open("/"); err != nil {
			return cli.Cannot("enter", "/", err)
		}
	}
	if t.extract && !t.toStdout {
		if err := into.Open(t.dir); err != nil {
			return cli.Cannot("enter", t.dir, err)
		}
	}
	content := &counter{Reader: plain}
	buffer := bufio.NewReaderSize(content, bufferSize)
	if _, err := buffer.Peek(1); err == io.EOF {
		return cli.Cannot("read", t.file, errors.New("it is empty, not an archive"))
	} else if err != nil {
		return cli.Cannot("read", t.file, err)
	}
	if err := t.members(tar.NewReader(skipping(buffer, content)), into); err != nil {
		return cli.Cannot("read", t.file, err)
	}
	t.makeLinks()
	// Zeros follow the end of an archive. Whoever writes them to us is not to be cut off.
	// The checksum of a compressed one comes after them.
	if (content.n-int64(buffer.Buffered()))%blockSize != 0 {
		t.warn(cli.Cannot("read", t.file, io.ErrUnexpectedEOF))
	} else if _, err := io.Copy(io.Discard, content); err != nil {
		t.warn(cli.Cannot("read", t.file, err))
	}
	if t.extract && !t.toStdout {
		if err := into.Close(); err != nil {
			t.warn(err)
		}
	}
	if t.atRoot != nil {
		if err := t.atRoot.Close(); err != nil {
			t.warn(err)
		}
	}
	for _, o := range t.operands {
		if !t.found[o.name] {
			t.warn(cli.Cannot("find", o.name, errors.New("it is not in the archive")))
		}
	}
	return nil
}

func (t *tool) members(r *tar.Reader, into *archive.Extractor) error {
	for {
		h, err := r.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if h.Typeflag == typeDumpDir {
			h.Typeflag = tar.TypeDir
		}
		if h.Typeflag == tar.TypeXGlobalHeader || !t.wanted(h.Name) {
			continue
		}
		if t.list && !t.showStripped {
			t.print(h, t.verbose)
			continue
		}
		name := h.Name
		t.transform(h)
		h.Name = strip(h.Name, t.strip)
		if h.Name == "" {
			continue
		}
		if h.Typeflag == tar.TypeLink {
			h.Linkname = strip(h.Linkname, t.strip)
		}
		if t.list {
			t.print(h, t.verbose)
			continue
		}
		if t.verbose > 0 {
			shown := *h
			shown.Name = name
			t.print(&shown, t.verbose-1)
		}
		if t.diff {
			t.compare(h, r)
			continue
		}
		if t.keepNewer && t.hasNewerFile(h) {
			continue
		}
		if t.toStdout {
			if _, err := io.Copy(t.call.Out, r); err != nil {
				return err
			}
			continue
		}
		if err := t.restoreAttributes(h); err != nil {
			t.warn(cli.Cannot("restore the ACL of", name, err))
		}
		switch {
		case t.keepDirLinks:
			err = t.extractThroughLinks(h, r)
		case t.absolute && strings.HasPrefix(h.Name, "/"):
			err = t.atRoot.Add(h, r)
		default:
			err = into.Add(h, r)
		}
		t.checkExtracted(name, err)
	}
}

func (t *tool) checkExtracted(name string, err error) {
	if err != nil && (!t.skipOld || !errors.Is(err, os.ErrExist)) {
		t.warn(cli.Cannot("extract", name, err))
	}
}

// strip takes leading folders from a name.
func strip(name string, folders int) string {
	if folders == 0 {
		return name
	}
	name = strings.TrimLeft(name, "/")
	for range folders {
		_, rest, ok := strings.Cut(name, "/")
		if !ok {
			return ""
		}
		name = strings.TrimLeft(rest, "/")
	}
	return name
}
