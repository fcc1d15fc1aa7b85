package sudopolicy

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/hostfile"
)

const (
	mainFile = "/etc/sudoers"
	dropIns  = "/etc/sudoers.d"
	maxSize  = 1 << 20 // of a file
	maxDepth = 16      // of includes
	maxFiles = 4096
)

// A Source says where a policy comes from.
type Source struct {
	Root  fs.FS
	Host  string // for %h in an include
	Group string // whose members may do all, unless a rule says otherwise; may be empty
	// File names Text, which is read in place of /etc/sudoers. It may be empty.
	File, Text string
}

type reader struct {
	Source
	*Policy
	reading []string // the file being read, after those that include it
}

// Load reads /etc/sudoers. If there is none, it reads /etc/sudoers.d, as the default file would.
func Load(source Source) *Policy {
	r := reader{Source: source, Policy: &Policy{group: source.Group, aliases: map[aliasName]alias{}}}
	r.grantAll("#0")
	if source.Group != "" {
		r.grantAll("%" + source.Group)
	}
	if source.File != "" {
		r.parse(source.File, source.Text)
	} else {
		r.readInstalled()
	}
	r.reviewAliases()
	r.reviewOpaque()
	r.reviewRules()
	return r.Policy
}

func (r *reader) readInstalled() {
	if _, err := fs.Stat(r.Root, mainFile[1:]); errors.Is(err, fs.ErrNotExist) {
		r.includeDirectory(dropIns)
		return
	}
	r.include(mainFile, Origin{})
	entries, _ := fs.ReadDir(r.Root, dropIns[1:]) // only for a warning
	for _, entry := range entries {
		name := path.Join(dropIns, entry.Name())
		isReported := slices.ContainsFunc(r.Problems, func(p Problem) bool { return p.File == name || p.File == dropIns })
		if !Skipped(entry.Name()) && !entry.IsDir() && !isReported && !slices.Contains(r.Files, name) {
			r.report(NoEffect, Origin{File: name}, "sudo does not read it; %s needs the line @includedir %s", mainFile, dropIns)
		}
	}
}

func (r *reader) grantAll(subject string) {
	all := []member{{name: "ALL"}}
	r.rules = append(r.rules, rule{
		users: []member{{name: subject}}, hosts: all, runas: &runas{all, all}, command: all[0], password: off, startsLine: true,
	})
}

// Skipped reports whether sudo passes over a file of this name in an included directory.
func Skipped(name string) bool { return strings.Contains(name, ".") || strings.HasSuffix(name, "~") }

func (r *reader) includeDirectory(dir string) {
	info, err := fs.Stat(r.Root, dir[1:])
	if err == nil && !r.trusts(dir, info) {
		return
	}
	entries, err := fs.ReadDir(r.Root, dir[1:])
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.cannotRead(dir, err)
	}
	for _, entry := range entries {
		if !Skipped(entry.Name()) && !entry.IsDir() {
			r.include(path.Join(dir, entry.Name()), Origin{})
		}
	}
}

// include reads a file. It has to exist if a line names it.
func (r *reader) include(name string, namedAt Origin) {
	info, err := fs.Stat(r.Root, name[1:])
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if namedAt.Line > 0 {
			r.report(Invalid, namedAt, "%s does not exist", name)
		}
		return
	case err != nil:
	case !info.Mode().IsRegular() || !r.trusts(name, info):
		return
	case slices.Contains(r.reading, name): // all of its lines count already
		r.report(Invalid, Origin{File: name}, "it includes itself; the cycle is skipped")
		return
	case info.Size() > maxSize:
		err = errors.New("it is larger than 1 MiB")
	case len(r.reading) > maxDepth || len(r.Files) >= maxFiles:
		err = errors.New("too many files are included")
	}
	var text []byte
	if err == nil {
		text, err = fs.ReadFile(r.Root, name[1:])
	}
	if err != nil {
		r.cannotRead(name, err)
		return
	}
	r.parse(name, string(text))
}

func (r *reader) cannotRead(name string, err error) {
	if r.unreadable == nil {
		r.unreadable = fmt.Errorf("cannot read %s: %w", name, err)
		r.report(Invalid, Origin{File: name}, "cannot be read: %v", err)
	}
}

// trusts also accepts a file of this process's own user, who has all that it could grant.
func (r *reader) trusts(name string, info fs.FileInfo) bool {
	owner, group := 0, 0
	if stat, known := info.Sys().(*hostfile.Stat); known {
		owner, group = int(stat.Uid), int(stat.Gid)
	}
	isForeign := owner != 0 && owner != os.Geteuid()
	groupWrites := info.Mode()&0o020 != 0 && group != 0
	if isForeign || groupWrites || info.Mode()&0o002 != 0 {
		r.report(Invalid, Origin{File: name}, "sudo ignores it, because somebody other than root can write it")
		return false
	}
	return true
}

func (r *reader) parse(name, text string) {
	r.Files = append(r.Files, name)
	r.reading = append(r.reading, name)
	defer func() { r.reading = r.reading[:len(r.reading)-1] }()
	text = strings.ReplaceAll(strings.TrimPrefix(text, "\uFEFF"), "\r\n", "\n")
	if i := strings.IndexAny(text, "\r\x00"); i >= 0 {
		r.report(Invalid, Origin{name, 1 + strings.Count(text[:i], "\n")}, "save the file as UTF-8 with LF or CRLF line ends")
	}
	s := &scanner{text: text}
	for line := 1; s.text != ""; {
		start, at := s.text, Origin{name, line}
		s.badExpression = nil
		err := r.entry(s, at)
		if err != nil || s.badExpression != nil {
			r.report(Invalid, at, "syntax error: %v", cmp.Or(err, s.badExpression))
		}
		r.hasOpaque = r.hasOpaque || s.sawOpaque
		s.skipLine()
		line += strings.Count(start[:len(start)-len(s.text)], "\n")
	}
}

// entry reads one logical line. After an error nothing of it counts, as in sudo.
func (r *reader) entry(s *scanner, at Origin) error {
	if strings.HasPrefix(s.text, "#include") {
		if isInclude, err := r.includeLine(s, "#", at); isInclude {
			return err
		}
	}
	if s.atEnd() {
		return nil
	}
	if isInclude, err := r.includeLine(s, "@", at); isInclude {
		return err
	}
	for _, kind := range []aliasKind{userAlias, runasAlias, hostAlias, commandAlias} {
		if s.keyword(string(kind), " \t\\") || kind == commandAlias && s.keyword("Cmd_Alias", " \t\\") {
			return r.aliasLine(s, kind, at)
		}
	}
	if s.keyword("Defaults", " \t\\:@!>\n") {
		return r.defaultsLine(s, at)
	}
	return r.userLine(s, at)
}

func (r *reader) includeLine(s *scanner, sign string, at Origin) (isInclude bool, err error) {
	isDirectory := s.keyword(sign+"includedir", " \t")
	if !isDirectory && !s.keyword(sign+"include", " \t") {
		return false, nil
	}
	name, _, err := s.word(" \t\n")
	if err != nil || !s.atEnd() {
		return true, errors.New("expected one path")
	}
	shortHost, _, _ := strings.Cut(r.Host, ".")
	name = strings.ReplaceAll(name, "%h", shortHost)
	if !path.IsAbs(name) {
		name = path.Join("/", path.Dir(at.File), name)
	}
	if isDirectory {
		r.includeDirectory(path.Clean(name))
	} else {
		r.include(path.Clean(name), at)
	}
	return true, nil
}
