// Package unzip is the applet unzip. It extracts as tar does, so no member leaves the directory.
package unzip

import (
	"archive/tar"
	"archive/zip"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/filemode"
)

// Exit codes of Info-ZIP's unzip.
const exitError, exitNoArchive, exitNoMatch = 2, 9, 11

var errExists = errors.New("it exists; pass -o to replace it, or -n to keep it")

type tool struct {
	call                                     *cli.Call
	dir                                      string
	overwrite, never, update, flat, toStdout bool
	quiet, test, list                        bool
	into                                     archive.Extractor
}

// Main extracts, tests or lists the members of a zip file.
func Main(c *cli.Call) error {
	if len(c.Args) > 0 && strings.HasPrefix(c.Args[0], "-Z") {
		c.Args[0] = "-" + c.Args[0][len("-Z"):]
		if c.Args[0] == "-" {
			c.Args = c.Args[1:]
		}
		return Zipinfo(c)
	}
	t := &tool{call: c, dir: "."}
	var excluded []string
	c.Args, excluded = cutExcluded(c.Args)
	o := c.Options("ARCHIVE [PATTERN...]", "unzip -oq tool.zip -d /opt/bin")
	o.Value(&t.dir, 'd', "", "DIR", "extract into DIR")
	o.Flag(&t.overwrite, 'o', "", "replace existing files")
	o.Flag(&t.never, 'n', "", "skip existing files")
	o.Flag(&t.update, 'u', "", "skip existing files that are at least as new")
	o.Flag(&t.flat, 'j', "", "leave out the members' directories")
	o.Flag(&t.toStdout, 'p', "", "extract to standard output")
	o.Flag(&t.test, 't', "", "only check the members")
	o.Flag(&t.list, 'l', "", "only list the members")
	o.Flag(&t.quiet, 'q', "", "print no names; with -l, only the members")
	o.Explain("-x PATTERN...", "leave out these members")
	o.Explain("-Z", "as the first option: list as zipinfo does")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	return withMembers(operands, excluded, func(members []*zip.File) error {
		if t.list {
			list(c.Out, operands[0], members, t.quiet)
			return nil
		}
		return t.run(members)
	})
}

func (t *tool) run(members []*zip.File) (err error) {
	if !t.test && !t.toStdout {
		t.into = archive.Extractor{Modes: true, Umask: filemode.Umask(), KeepOld: !t.overwrite}
		if err := os.MkdirAll(t.dir, 0o777); err != nil {
			return err
		}
		if err := t.into.Open(t.dir); err != nil {
			return cli.Cannot("enter", t.dir, err)
		}
		defer func() {
			if closeErr := t.into.Close(); closeErr != nil {
				err = cli.ExitWith(exitError, closeErr)
			}
		}()
	}
	var result error
	for _, member := range members {
		err := t.take(member)
		if err != nil {
			t.call.Warn(cli.Cannot("extract", member.Name, err))
		}
		if err != nil && !errors.Is(err, errExists) { // scripts take 1 for a mere warning
			result = cli.Exit(exitError)
		}
	}
	return result
}

func (t *tool) take(member *zip.File) error {
	if member.Flags&1 != 0 {
		return errors.New("it is encrypted")
	}
	file, err := member.Open()
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	sum := crc32.NewIEEE() // the library skips the comparison with a checksum of 0
	content := io.TeeReader(file, sum)
	switch {
	case t.toStdout:
		_, err = io.Copy(t.call.Out, content)
	case !t.test:
		err = t.write(member, content)
	}
	if err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, content); err != nil {
		return err
	}
	if sum.Sum32() != member.CRC32 {
		return zip.ErrChecksum
	}
	return nil
}

func (t *tool) write(member *zip.File, content io.Reader) error {
	mode := member.Mode()
	if !hasUnixMode(member) {
		mode &^= fs.FileMode(t.into.Umask)
	}
	h := &tar.Header{Name: member.Name, Typeflag: tar.TypeReg, Mode: int64(mode.Perm()), Size: int64(member.UncompressedSize64), ModTime: modified(member)}
	if t.flat {
		h.Name = path.Base(h.Name)
	}
	old, err := os.Lstat(filepath.Join(t.dir, h.Name))
	isCurrent := err == nil && t.update && !old.ModTime().Before(h.ModTime)
	isKept := err == nil && t.never
	isLeftOut := mode.IsDir() && t.flat
	switch {
	case isCurrent, isKept, isLeftOut:
		return nil
	case mode.IsDir():
		h.Typeflag, h.Mode = tar.TypeDir, h.Mode|0o700
	case mode&fs.ModeSymlink != 0:
		target, err := io.ReadAll(io.LimitReader(content, unix.PathMax))
		if err != nil {
			return err
		}
		h.Typeflag, h.Linkname = tar.TypeSymlink, string(target)
	}
	if !t.quiet {
		_, _ = fmt.Fprintf(t.call.Out, " extracting: %s\n", filepath.Join(t.dir, h.Name)) // the final flush reports an error
	}
	err = t.into.Add(h, content)
	if errors.Is(err, fs.ErrExist) {
		return errExists
	}
	return err
}
