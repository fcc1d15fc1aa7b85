// Package sshconfig reads sshd_config(5) and decides what it allows a login. It is pure:
// files come in as an fs.FS. The SSH server and the provisioning checks use it.
package sshconfig

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/corebox-os/corebox/pkg/login/authorized"
)

const (
	directory  = "etc/ssh"
	dropIns    = directory + "/sshd_config.d"
	maxSize    = 1 << 20 // of a file
	maxInclude = 256     // files read, which also ends a cycle
)

// A Config is the directives in the order read. The zero value has OpenSSH's defaults.
type Config []Directive

// A Directive is one line.
type Directive struct {
	Origin
	Name  string // as it is written
	Key   string // in lower case
	Args  []string
	Match []Criterion // all must hold; none for a global directive
}

// A Criterion is a part of a Match line.
type Criterion struct{ Kind, Patterns string }

type reader struct {
	root       fs.FS
	config     Config
	problems   Problems
	files      int
	sawDropIns bool
}

// A Source says where a configuration comes from.
type Source struct {
	Root    fs.FS    // has etc/ssh, and what Include names
	Options []string // lines that come first, as those of `sshd -o`
	// File names Text, which is read in place of sshd_config and the drop-ins. It may be empty.
	File, Text string
}

// Load reads etc/ssh/sshd_config. The files sshd_config.d/*.conf come before it, unless it
// includes them itself. After a Fatal problem the Config must not be used.
func Load(source Source) (Config, Problems) {
	r := reader{root: source.Root}
	r.parse("command line", strings.Join(source.Options, "\n"), nil)
	options := r.config
	r.config = nil
	if source.File != "" {
		r.parse(source.File, source.Text, nil)
	} else {
		r.readStandardFiles()
	}
	config := slices.Concat(options, r.config)
	r.problems.reviewWhole(config)
	return config, r.problems
}

func (r *reader) readStandardFiles() {
	r.include(directory+"/sshd_config", nil)
	if main := r.config; !r.sawDropIns {
		r.config = nil
		r.include(dropIns+"/*.conf", nil)
		r.config = append(r.config, main...)
	}
}

func (r *reader) fail(at Origin, format string, args ...any) {
	r.problems = append(r.problems, Problem{Severity: Fatal, Origin: at, Text: fmt.Sprintf(format, args...)})
}

func (r *reader) include(pattern string, match []Criterion) {
	r.sawDropIns = r.sawDropIns || strings.HasPrefix(pattern, dropIns+"/")
	names, err := glob(r.root, pattern)
	if err != nil {
		r.fail(Origin{}, "cannot include /%s: %v", pattern, err)
	}
	for _, name := range names {
		if path.Base(name)[0] == '.' && path.Base(pattern)[0] != '.' {
			continue
		}
		text, err := r.read(name)
		if err != nil {
			r.fail(Origin{}, "cannot read /%s: %v", name, err)
			return
		}
		r.parse("/"+name, string(text), match)
	}
}

// glob is fs.Glob, except that a directory that cannot be read is an error: it may hold
// restrictions.
func glob(root fs.FS, pattern string) ([]string, error) {
	watched := &watchedFS{FS: root}
	names, err := fs.Glob(watched, pattern)
	return names, errors.Join(err, watched.failure)
}

// A watchedFS remembers a failure other than a missing file.
type watchedFS struct {
	fs.FS
	failure error
}

func (w *watchedFS) Stat(name string) (fs.FileInfo, error) {
	info, err := fs.Stat(w.FS, name)
	w.note(err)
	return info, err
}

func (w *watchedFS) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := fs.ReadDir(w.FS, name)
	w.note(err)
	return entries, err
}

func (w *watchedFS) note(err error) {
	isMissing := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
	if err != nil && !isMissing {
		w.failure = err
	}
}

func (r *reader) read(name string) ([]byte, error) {
	if r.files++; r.files > maxInclude {
		return nil, fmt.Errorf("more than %d files are included; is there a cycle?", maxInclude)
	}
	f, err := r.root.Open(name)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(f, maxSize+1))
	if len(text) > maxSize {
		err = errors.New("it is larger than 1 MiB")
	}
	return text, errors.Join(err, f.Close())
}

func (r *reader) parse(name, text string, outer []Criterion) {
	match := outer
	for i, line := range strings.Split(strings.TrimPrefix(text, "\uFEFF"), "\n") {
		at := Origin{name, i + 1}
		line = strings.TrimSpace(line)
		if strings.ContainsAny(line, "\x00\r") {
			r.fail(at, "save the file as UTF-8 with LF or CRLF line ends")
			return
		}
		if line == "" || line[0] == '#' {
			continue
		}
		d, err := split(line)
		d.Origin, d.Match = at, match
		switch {
		case err != nil:
		case d.Key == "match":
			match, err = criteria(d.Args)
			match = append(match, outer...)
		case d.Key == "include":
			for _, pattern := range d.Args {
				if !path.IsAbs(pattern) {
					pattern = "/" + directory + "/" + pattern
				}
				r.include(path.Clean(pattern)[1:], match)
			}
		default:
			if reviewed, counts := r.problems.review(d); counts {
				r.config = append(r.config, reviewed)
			}
		}
		if err != nil {
			r.problems.add(Fatal, d, "%v", err)
		}
	}
}

// split takes a line apart into its keyword and arguments.
func split(line string) (d Directive, err error) {
	d.Name = line[:strings.IndexAny(line+" ", " \t=")]
	d.Key = canonical(d.Name)
	rest := strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(line[len(d.Name):]), "="))
	if d.Args, err = words(rest); err != nil {
		return d, err
	}
	if d.Key == "" || strings.Trim(d.Key, "abcdefghijklmnopqrstuvwxyz0123456789") != "" {
		return d, errors.New("not a keyword")
	}
	isKeyCommand := d.Key == "authorizedkeyscommand" || d.Key == "authorizedprincipalscommand"
	isNone := len(d.Args) == 1 && strings.EqualFold(d.Args[0], "none")
	if isKeyCommand && isNone { // also in quotes, or before a comment
		d.Args = []string{"none"}
	} else if keywords()[d.Key].is(wholeLine) {
		d.Args = []string{rest}
	}
	return d, nil
}

// words splits arguments at blanks outside quotes, up to a comment.
func words(text string) ([]string, error) {
	var list []string
	for ; text != "" && text[0] != '#'; text = strings.TrimLeft(text, " \t") {
		var word []byte
		var quote byte
		for ; text != "" && (quote != 0 || text[0] != ' ' && text[0] != '\t'); text = text[1:] {
			switch c := text[0]; {
			case c == '\\' && len(text) > 1 && strings.IndexByte(`\"' `, text[1]) >= 0:
				word, text = append(word, text[1]), text[1:]
			case c == quote:
				quote = 0
			case quote == 0 && (c == '"' || c == '\''):
				quote = c
			default:
				word = append(word, c)
			}
		}
		if quote != 0 {
			return nil, errors.New("a quote is not closed")
		}
		list = append(list, string(word))
	}
	if len(list) == 0 || list[0] == "" {
		return nil, errors.New("the value is missing")
	}
	return list, nil
}

func criteria(args []string) ([]Criterion, error) {
	if len(args) == 1 && strings.EqualFold(args[0], "all") {
		return []Criterion{{Kind: "all"}}, nil
	}
	var list []Criterion
	var pairs []string
	for _, arg := range args {
		if kind, value, isJoined := strings.Cut(arg, "="); isJoined && len(pairs)%2 == 0 {
			pairs = append(pairs, kind, value)
		} else {
			pairs = append(pairs, arg)
		}
	}
	for pair := range slices.Chunk(pairs, 2) {
		kind := strings.ToLower(pair[0])
		var err error
		switch {
		case len(pair) < 2 || pair[1] == "":
			err = fmt.Errorf("%s needs a value", pair[0])
		case kind == "address" || kind == "localaddress":
			err = authorized.CheckPatterns(strings.Split(pair[1], ","))
		case kind == "localport":
			err = checkPort(pair[1])
		case kind != "user" && kind != "group" && kind != "host":
			err = fmt.Errorf("%s is not supported; use User, Group, Host, Address, LocalAddress, LocalPort or All", pair[0])
		}
		if err != nil {
			return nil, err
		}
		list = append(list, Criterion{kind, pair[1]})
	}
	return list, nil
}
