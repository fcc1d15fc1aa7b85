package tar

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/date"
	"github.com/corebox-os/corebox/pkg/base/owner"
	"github.com/corebox-os/corebox/pkg/tools/sed"
)

type options struct {
	backupOptions
	create, extract, list                             bool
	file, dir, compressor                             string
	format                                            archive.Format
	auto, keepOld, toStdout, touch, numeric, xattrs   bool
	follow, oneDevice, flat, wildcards                bool
	transforms                                        []*sed.Machine
	overwrite, skipOld, diff, keepNewer, showStripped bool
	sameModes, sameOwner, hasList                     bool
	appends, updates, removeFiles, keepDirLinks       bool
	verbose, strip                                    int
	exclude                                           []string
	uname, gname                                      string
	uid, gid                                          int
	modified                                          time.Time
}

func (t *tool) parse(c *cli.Call) error {
	t.file, t.dir, t.uid, t.gid = "-", ".", -1, -1
	t.sameOwner = os.Geteuid() == 0
	t.sameModes = t.sameOwner
	o := c.Options("[FILE...]", `tar -czf backup.tar.gz -C /var lib/app
tar -xf backup.tar.gz -C /tmp
tar tvf backup.tar.gz`)
	format := func(f archive.Format) func(string) error {
		return func(string) error { t.format = f; return nil }
	}
	off := func(value *bool) func(string) error { return func(string) error { *value = false; return nil } }
	add := func(pattern string) error {
		t.exclude = append(t.exclude, strings.TrimSuffix(pattern, "/"))
		return nil
	}

	o.Flag(&t.create, 'c', "create", "create an archive")
	o.Flag(&t.appends, 'r', "append", "add files to an uncompressed archive")
	o.Flag(&t.updates, 'u', "update", "like -r, for files that are newer than their members")
	o.Flag(&t.extract, 'x', "extract", "extract an archive; compression is detected")
	o.Flag(&t.extract, 0, "get", "like -x")
	o.Flag(&t.list, 't', "list", "list the contents")
	o.Flag(&t.diff, 'd', "diff", "compare the archive with the files; exit with 1 if they differ")
	o.Flag(&t.diff, 0, "compare", "like -d")
	o.Value(&t.file, 'f', "file", "FILE", "archive file; - is standard input or output (default)")
	o.Func(func(dir string) error {
		if !filepath.IsAbs(dir) { // each begins where the one before ended
			dir = filepath.Join(t.dir, dir)
		}
		t.dir = dir
		return nil
	}, 'C', "directory", "DIR", "change to this directory for the following files")
	o.Func(format(archive.Gzip), 'z', "gzip", "", "compress with gzip")
	o.Func(format(archive.Zstd), 0, "zstd", "", "compress with zstd")
	o.Func(format(archive.Xz), 'J', "xz", "", "compress with xz")
	o.Func(format(archive.Bzip2), 'j', "bzip2", "", "read bzip2")
	o.Value(&t.compressor, 'I', "use-compress-program", "COMMAND", "filter the archive through COMMAND, with -d when reading")
	o.Flag(&t.auto, 'a', "auto-compress", "choose the compression by the archive's suffix")
	o.Func(func(string) error { t.verbose++; return nil }, 'v', "verbose", "", "print the names; twice, or with -t, details too")
	o.Func(add, 0, "exclude", "PATTERN", "exclude matching files and directories")
	o.Func(func(name string) error { return t.eachLine(name, false, add) }, 'X', "exclude-from", "FILE", "read exclude patterns from a file")
	o.Func(func(name string) error {
		t.hasList = true
		return t.eachLine(name, t.null, func(line string) error { t.addOperand(line); return nil })
	}, 'T', "files-from", "FILE", "read the names from a file")
	o.Value(&t.strip, 0, "strip-components", "N", "strip N leading components from each name")
	o.Value(&t.strip, 0, "strip", "N", "like --strip-components")
	o.Flag(&t.showStripped, 0, "show-transformed-names", "list names as --strip-components leaves them")
	o.Flag(&t.keepNewer, 0, "keep-newer-files", "do not replace files that are at least as new")
	o.Func(func(string) error { t.overwrite, t.keepOld = true, false; return nil }, 0, "overwrite", "", "write into existing files instead of replacing them")
	o.Flag(&t.skipOld, 0, "skip-old-files", "like -k, but an existing file is no error")
	o.Func(t.addTransform, 0, "transform", "EXPRESSION", "change names and link targets with s/OLD/NEW/, as sed does")
	o.Func(t.addTransform, 0, "xform", "EXPRESSION", "like --transform")
	o.Flag(&t.toStdout, 'O', "to-stdout", "extract to standard output")
	o.Flag(&t.keepOld, 'k', "keep-old-files", "do not overwrite existing files")
	o.Flag(&t.touch, 'm', "touch", "do not restore modification times")
	o.Flag(&t.sameModes, 'p', "preserve-permissions", "preserve permissions (default for root)")
	o.Flag(&t.sameModes, 0, "same-permissions", "like -p")
	o.Func(off(&t.sameModes), 0, "no-same-permissions", "", "apply the umask")
	o.Flag(&t.sameOwner, 0, "same-owner", "preserve owners (default for root)")
	o.Func(off(&t.sameOwner), 0, "no-same-owner", "", "extract files as the current user")
	o.Flag(&t.numeric, 0, "numeric-owner", "use numeric user and group IDs")
	o.Func(func(text string) error { return setOwner(text, &t.uname, &t.uid, owner.UserID) }, 0, "owner", "NAME[:ID]", "record this owner")
	o.Func(func(text string) error { return setOwner(text, &t.gname, &t.gid, owner.GroupID) }, 0, "group", "NAME[:ID]", "record this group")
	o.Func(func(text string) (err error) { t.modified, err = date.Parse(text, time.Now()); return err }, 0, "mtime", "DATE", "record this time, as in @0")
	o.Func(func(order string) error {
		if order != "name" {
			return cli.Usagef("only name is supported")
		}
		return nil
	}, 0, "sort", "name", "sort members by name (always on)")
	o.Flag(&t.xattrs, 0, "xattrs", "keep extended attributes")
	o.Flag(&t.follow, 'h', "dereference", "follow symlinks")
	o.Flag(&t.oneDevice, 0, "one-file-system", "stay on one file system")
	o.Flag(&t.flat, 0, "no-recursion", "do not descend into directories")
	o.Func(off(&t.flat), 0, "recursion", "", "undo --no-recursion")
	o.Flag(&t.removeFiles, 0, "remove-files", "remove the files once the archive is complete")
	o.Flag(&t.keepDirLinks, 0, "keep-directory-symlink", "follow existing symlinks to directories, also out of the destination")
	o.Flag(&t.wildcards, 0, "wildcards", "treat member names as patterns")
	t.declareBackupOptions(o)
	o.OnOperand(t.addOperand)
	_, err := o.Parse()
	if len(c.Args) == 1 && c.Args[0] == "--version" { // Ansible uses only a tar that says "GNU" here
		fmt.Fprintln(c.Out, "This is not GNU tar, but it takes the common options of GNU tar.")
	}
	if err != nil {
		return err
	}
	t.appends = t.appends || t.updates
	if t.appends && t.create {
		return cli.Usagef("cannot combine -c with -r or -u")
	}
	t.create = t.create || t.appends
	return t.checkBackupOptions()
}

func (t *tool) addOperand(name string) { t.operands = append(t.operands, operand{t.dir, name, t.flat}) }

func (t *tool) eachLine(name string, null bool, take func(string) error) error {
	file := io.NopCloser(t.call.In)
	if name != "-" {
		var err error
		if file, err = os.Open(name); err != nil {
			return cli.Cannot("open", name, err)
		}
	}
	defer file.Close()
	lines := bufio.NewScanner(file)
	if null {
		lines.Split(splitAtNUL)
	}
	for lines.Scan() {
		if line := lines.Text(); line != "" {
			if err := take(line); err != nil {
				return err
			}
		}
	}
	return lines.Err()
}

func splitAtNUL(data []byte, atEnd bool) (advance int, name []byte, err error) {
	name, _, found := bytes.Cut(data, []byte{0})
	isLast := atEnd && len(data) > 0
	if found || isLast {
		return min(len(name)+1, len(data)), name, nil
	}
	return 0, nil, nil
}

// setOwner reads NAME, a number, or NAME:NUMBER.
func setOwner(text string, name *string, number *int, look func(string) (uint32, error)) error {
	before, after, both := strings.Cut(text, ":")
	if !both {
		after = before
	}
	id, err := strconv.Atoi(after)
	if err != nil {
		found, lookErr := look(after)
		if lookErr != nil {
			return lookErr
		}
		id = int(found)
	}
	if _, err := strconv.Atoi(before); err == nil {
		before = ""
	}
	*name, *number = before, id
	return nil
}
