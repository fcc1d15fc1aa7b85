package tar

import (
	"archive/tar"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/date"
)

// backupOptions are those of a backup script.
type backupOptions struct {
	sparse, acls, absolute, null, excludeCaches, ignoreUnreadable, shortO bool
	xattrsInclude, xattrsExclude                                          []string
	newerThan                                                             time.Time
	headerFormat                                                          tar.Format
}

func (t *tool) declareBackupOptions(o *cli.Options) {
	patterns := func(list *[]string) func(string) error {
		return func(pattern string) error {
			t.xattrs, *list = true, append(*list, pattern)
			return nil
		}
	}
	o.Flag(&t.shortO, 'o', "", "with -x, like --no-same-owner")
	o.Flag(&t.sparse, 'S', "sparse", "leave the holes of files out of the archive")
	o.Flag(&t.acls, 0, "acls", "keep POSIX ACLs")
	o.Func(func(string) error { t.acls = false; return nil }, 0, "no-acls", "", "undo --acls")
	o.Func(func(string) error { t.xattrs = false; return nil }, 0, "no-xattrs", "", "undo --xattrs")
	o.Func(patterns(&t.xattrsInclude), 0, "xattrs-include", "PATTERN", "keep only the extended attributes that match")
	o.Func(patterns(&t.xattrsExclude), 0, "xattrs-exclude", "PATTERN", "keep the extended attributes that do not match")
	o.Flag(&t.absolute, 'P', "absolute-names", "keep the leading / of names, and extract such members there")
	o.Flag(&t.null, 0, "null", "the names of a following -T end with NUL")
	o.Flag(&t.excludeCaches, 0, "exclude-caches", "exclude the contents of directories that have a CACHEDIR.TAG")
	o.Func(func(string) error {
		t.exclude = append(t.exclude, strings.Fields("CVS RCS SCCS .cvsignore .git .gitignore .gitmodules .gitattributes .svn .bzr .bzrignore .bzrtags .hg .hgignore .hgtags _darcs")...)
		return nil
	}, 0, "exclude-vcs", "", "exclude the files of version control systems")
	o.Func(func(text string) (err error) {
		t.newerThan, err = date.Parse(text, time.Now())
		return err
	}, 0, "newer-mtime", "DATE", "archive only files that were modified since DATE")
	o.Flag(&t.ignoreUnreadable, 0, "ignore-failed-read", "a file that cannot be read is only a warning")
	o.Func(func(keyword string) error {
		if keyword != "none" && !strings.HasPrefix(keyword, "no-") {
			return cli.Usagef("warnings can only be turned off")
		}
		return nil
	}, 0, "warning", "no-KEYWORD", "turn off one of GNU tar's optional warnings (always off)")
	o.Func(func(name string) error {
		t.headerFormat = map[string]tar.Format{"gnu": tar.FormatGNU, "pax": tar.FormatPAX, "posix": tar.FormatPAX, "ustar": tar.FormatUSTAR}[name]
		if t.headerFormat == tar.FormatUnknown {
			return cli.Usagef("use gnu, pax, posix or ustar")
		}
		return nil
	}, 'H', "format", "FORMAT", "create headers of the format gnu, pax or ustar")
}

func (t *tool) checkBackupOptions() error {
	needsPAX := t.sparse || t.acls || t.xattrs
	excludesPAX := t.headerFormat == tar.FormatGNU || t.headerFormat == tar.FormatUSTAR
	selectsFiles := t.excludeCaches || !t.newerThan.IsZero()
	switch {
	case t.create && t.shortO:
		return cli.Usagef("cannot create an archive in the V7 format, which -o means with -c")
	case t.create && needsPAX && excludesPAX:
		return cli.Usagef("cannot store holes, ACLs or extended attributes except with --format=pax")
	case !t.create && t.removeFiles:
		return cli.Usagef("cannot use --remove-files without -c, -r or -u")
	case !t.create && selectsFiles:
		return cli.Usagef("cannot use --exclude-caches or --newer-mtime without -c")
	}
	t.sameOwner = t.sameOwner && !t.shortO
	return nil
}

// leavesOut reports whether a file is too old, or lies in a cache.
func (t *tool) leavesOut(path string) bool {
	const tag = "CACHEDIR.TAG"
	if t.excludeCaches && filepath.Base(path) != tag && isCacheTag(filepath.Join(filepath.Dir(path), tag)) {
		return true
	}
	if t.newerThan.IsZero() {
		return false
	}
	stat := os.Lstat
	if t.follow {
		stat = os.Stat
	}
	info, err := stat(path)
	return err == nil && !info.IsDir() && info.ModTime().Before(t.newerThan)
}

// isCacheTag follows the Cache Directory Tagging Specification.
func isCacheTag(path string) bool {
	const signature = "Signature: 8a477f597d28d172789f06886806bc55"
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	head, _ := io.ReadAll(io.LimitReader(f, int64(len(signature)))) // what cannot be read is no tag
	return string(head) == signature
}
