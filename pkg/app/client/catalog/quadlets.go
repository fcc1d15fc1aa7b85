package catalog

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/store/groupconfig"
	"github.com/corebox-os/corebox/pkg/base/hostfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/quadlet"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

const quadletDir = "/etc/containers/systemd"

func isQuadlet(name string) bool { return slices.Contains(quadlet.Extensions, filepath.Ext(name)) }

func isQuadletOrDropIn(name string) bool {
	dir, hasDropIns := strings.CutSuffix(path.Base(path.Dir(name)), ".d")
	return isQuadlet(name) || hasDropIns && isQuadlet("."+dir) && path.Ext(name) == ".conf"
}

// readQuadlets returns the config that puts one Quadlet file, or a directory with its drop-ins and the files that
// units use, into the generator's directory. unused has the paths that its other files would have there.
func (c *Catalog) readQuadlets(ctx context.Context, group, name string) (d provision.Document, unused []string, err error) {
	dir, top := name, "."
	if info, err := os.Stat(name); err != nil {
		return d, nil, err
	} else if !info.IsDir() {
		dir, top = filepath.Dir(name), filepath.Base(name)
	}
	files, config := os.DirFS(dir), groupconfig.New()
	all, err := listQuadletFiles(files, top)
	if err != nil {
		return d, nil, err
	}
	uses := usesAmong(files, all)
	for _, file := range all {
		onNode := path.Join(quadletDir, file)
		own := uses.of(onNode)
		if !isQuadletOrDropIn(file) && len(own) == 0 {
			own = c.usesByOthers(ctx, group, onNode)
		}
		if !isQuadletOrDropIn(file) && len(own) == 0 {
			unused = append(unused, onNode)
			continue
		}
		info, err := fs.Stat(files, file)
		if err != nil {
			return d, nil, err
		}
		original := hostfile.Mode(files, file, info)
		mode, isMounted := 0o644|original&0o111, slices.ContainsFunc(own, use.isMount)
		isOfRoot := slices.ContainsFunc(own, use.isOfRoot)
		text, _ := fs.ReadFile(files, file) // Bundle reports the error
		isPrivate := isOfRoot || original&0o004 == 0 || path.Ext(file) == ".env" || bytes.Contains(text, []byte("PRIVATE KEY-----"))
		switch {
		case isOfRoot && !isMounted:
			mode &= 0o700
		case isPrivate && len(own) > 0 && !slices.ContainsFunc(uses.of(quadletDir), use.isMount): // any user of a container may need it
			config.Storage.Directories = []groupconfig.File{{Path: quadletDir, Mode: 0o700}}
		}
		config.Add(onNode, mode, "local", file)
	}
	return provision.Document{Name: name, Text: config.Encode(), Files: files}, unused, nil
}

func listQuadletFiles(files fs.FS, top string) (all []string, err error) {
	err = fs.WalkDir(files, top, func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Name() == ".git" && entry.IsDir():
			return fs.SkipDir
		case entry.IsDir(), strings.HasPrefix(entry.Name(), ".git"), strings.HasPrefix(entry.Name(), "README"):
			return nil
		case isQuadlet(file) && path.Dir(file) != ".":
			return fmt.Errorf("%s is in a subdirectory; move it up, or make that directory a group of its own", file)
		case slices.Contains([]string{".pod", ".kube"}, path.Ext(file)):
			return fmt.Errorf("%s: %s files are not supported; use %s", file, path.Ext(file), strings.Join(quadlet.Extensions, ", "))
		case slices.Contains([]string{".service", ".timer", ".socket"}, path.Ext(file)):
			return fmt.Errorf("%s is a systemd unit and no Quadlet file; put it into a Butane config", file)
		}
		all = append(all, file)
		return nil
	})
	if err == nil && !slices.ContainsFunc(all, isQuadlet) {
		err = errors.New("it has neither a compose.yaml nor Quadlet files")
	}
	return all, err
}

// A use is a path of the node that a unit names. It is a pattern, because it may have specifiers and variables.
type use struct {
	key, pattern string
	user         string // the ID in the file's User=, or ""
}

func (u use) isMount() bool  { return u.key == "Volume" || u.key == "Mount" }
func (u use) isOfRoot() bool { return u.key == "EnvironmentFile" || u.key == "AuthFile" }

type uses []use

// of returns the uses of a file, and of the directories above it. Those at the top, such as /etc, do not count.
func (all uses) of(name string) (found uses) {
	for ; strings.Count(name, "/") > 1; name = path.Dir(name) {
		for _, u := range all {
			if matches, _ := path.Match(u.pattern, name); matches || u.pattern == name {
				found = append(found, u)
			}
		}
	}
	return found
}

func usesIn(unit []byte) (all uses) {
	text := strings.NewReplacer("\\\n", " ", "%E", "/etc", "[Build]", "Context="+quadletDir).Replace(string(document.Normalize(unit)))
	text = regexp.MustCompile(`%\w|\$\{?\w+\}?`).ReplaceAllString(text, "*")
	user := strings.TrimPrefix(regexp.MustCompile(`(?m)^User=\d+`).FindString(text), "User=")
	for _, setting := range regexp.MustCompile(`(?m)^\s*([\w-]+)\s*=(.*)`).FindAllStringSubmatch(text, -1) {
		first, _, _ := strings.Cut(setting[2], ":") // it may have spaces
		words := strings.FieldsFunc(setting[2], func(r rune) bool { return strings.ContainsRune(" \t\"'=,:;", r) })
		for _, word := range append(words, strings.Trim(first, ` "`)) {
			u := use{setting[1], strings.TrimLeft(word, "-@+!"), user}
			isRelative := u.isOfRoot() && u.pattern != "" || u.isMount() && strings.HasPrefix(word, ".")
			if isRelative && !path.IsAbs(u.pattern) {
				u.pattern = quadletDir + "/" + u.pattern
			}
			all = append(all, use{u.key, path.Clean(u.pattern), user})
		}
	}
	return all
}

// usesAmong adds what the units' scripts mention, by the first word of its path.
func usesAmong(files fs.FS, names []string) (all uses) {
	for _, name := range lists.Filter(names, isQuadletOrDropIn) {
		text, _ := fs.ReadFile(files, name) // Bundle reports the error
		all = append(all, usesIn(text)...)
	}
	for _, script := range lists.Filter(names, func(name string) bool { return len(all.of(quadletDir+"/"+name)) > 0 }) {
		text, _ := fs.ReadFile(files, script)
		for _, name := range names {
			if top, _, _ := strings.Cut(name, "/"); bytes.HasPrefix(text, []byte("#!")) && bytes.Contains(text, []byte(top)) {
				all = append(all, use{pattern: quadletDir + "/" + top})
			}
		}
	}
	return all
}

// usesByOthers returns how the units of other groups use a file that a group has in effect, so that they do not lose it.
func (c *Catalog) usesByOthers(ctx context.Context, group, name string) (all uses) {
	now, _ := c.stored(ctx, group, c.InEffect(group)) // a new revision may repair that
	if !bytes.Contains(now.Text, []byte(`"`+name+`"`)) {
		return nil
	}
	for _, other := range slices.DeleteFunc(c.configsInEffect(ctx), func(d Draft) bool { return d.Group == group }) {
		all = append(all, usesAfter(c.changes(other.Group, nil, other.Text)).of(name)...)
	}
	return all
}

func usesAfter(changes []change.Change) uses {
	return lists.FlatMap(changes, func(c change.Change) []use { return usesIn(c.New.Data) })
}

// citeQuadlet moves a problem from a config that readQuadlets has made, or from its bundle, to the owner's file.
func citeQuadlet(p document.Problem, text []byte) document.Problem {
	var config groupconfig.Config
	_ = json.Unmarshal(text, &config) // any other config has no files then
	for i, f := range config.Storage.Files {
		name, isBeside := strings.CutPrefix(f.Path, quadletDir+"/")
		if isBeside && strings.HasPrefix(p.Key+".", fmt.Sprintf("storage.files.%d.", i)) {
			p.Position = document.Position{File: filepath.Join(strings.TrimSuffix(p.File, name), name)}
		}
	}
	return p
}
