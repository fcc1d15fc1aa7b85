package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/clusterfile"
	"github.com/corebox-os/corebox/pkg/model/labels"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// This file finds the configs that the groups of corebox.yaml name.

// addEntries takes the checkout that no path may leave, or "". A pattern leaves out what another entry names in full.
func (l *listing) addEntries(dir, checkout string, entries []clusterfile.Group) {
	var report document.Report
	var named []string
	isPlain := func(g clusterfile.Group) bool { return !g.IsPattern() }
	for _, g := range slices.Concat(lists.Filter(entries, isPlain), lists.Filter(entries, clusterfile.Group.IsPattern)) {
		paths, err := matchesOf(dir, checkout, g.Path)
		hasConfig := false
		for _, match := range paths {
			isTaken := g.IsPattern() && slices.Contains(named, match)
			hasConfig = isTaken || l.addMatch(g, match) || hasConfig
		}
		if !g.IsPattern() {
			named = append(named, paths...)
		}
		if !hasConfig {
			at := document.Position{File: filepath.Join(dir, clusterfile.Name), Line: g.Line, Column: 1}
			report.Errorf(at, "%s: %v", g.Path, cmp.Or(err, errors.New("no config is there; correct the path, or remove the entry")))
		}
	}
	l.ofSections[clusterfile.GroupsSection] = refusalOf(&report)
}

// matchesOf skips hidden files, as a shell does. For the file that Compose would choose in a directory, it returns that directory.
func matchesOf(dir, checkout, pattern string) (paths []string, err error) {
	rest := path.Clean(pattern)
	for rest == ".." || strings.HasPrefix(rest, "../") {
		dir, rest = filepath.Join(dir, ".."), path.Clean("./"+rest[2:])
	}
	if inCheckout, _ := filepath.Rel(checkout, dir); checkout != "" && !filepath.IsLocal(inCheckout) { // both are absolute
		return nil, errors.New("it leads out of the repository")
	}
	matches, err := fs.Glob(os.DirFS(dir), rest)
	for _, match := range matches {
		full := filepath.Join(dir, match)
		info, _ := os.Stat(full) // configAt reports the error
		lacksDir := strings.HasSuffix(pattern, "/") && info != nil && !info.IsDir()
		isHidden := strings.Count("/"+match, "/.") > strings.Count("/"+rest, "/.")
		switch {
		case lacksDir, isHidden, path.Base(match) == clusterfile.Name:
		case composeFileIn(filepath.Dir(full)) == full:
			paths = append(paths, filepath.Dir(full))
		default:
			paths = append(paths, full)
		}
	}
	return paths, err
}

// addMatch reports whether the path has a config.
func (l *listing) addMatch(g clusterfile.Group, match string) bool {
	name, config, err := configAt(match)
	meant := nameInEntry(g, cmp.Or(name, filepath.Base(match)), match)
	if config == "" && err == nil {
		stem, _, _ := strings.Cut(filepath.Base(match), ".") // as of web.bu.txt
		l.ignored[meant], l.ignored[nameInEntry(g, stem, match)] = match, match
		l.misses = append(l.misses, match)
		return false
	}
	l.put(meant, cmp.Or(config, match), err)
	l.entries[meant] = g
	return true
}

// nameInEntry takes the name that a config has by its path. A file such as compose.prod.yaml is named after its directory.
func nameInEntry(g clusterfile.Group, name, match string) string {
	isFile := name != filepath.Base(match)
	if isFile && (strings.HasPrefix(name, "compose") || strings.HasPrefix(name, "docker-compose") || filepath.Base(match) == butaneFileInDir) {
		name = filepath.Base(filepath.Dir(match))
	}
	name = strings.Trim(strings.NewReplacer("_", "-", ".", "-", " ", "-").Replace(strings.ToLower(name)), "-")
	return strings.ReplaceAll(cmp.Or(g.Name, "*"), "*", name)
}

// selecting adds the selector of a config's entry to the config's own.
func selecting(entry *labels.Selector, d Draft, o project.Options) (Draft, project.Options, error) {
	both := slices.Concat(*entry, *cmp.Or(o.Selector, new(labels.Selector)))
	selector, err := labels.ParseSelector(both.String())
	if err != nil {
		return d, o, fmt.Errorf("its own selector and that in %s: %w", clusterfile.Name, err)
	}
	o.Selector, d.content = &selector, rollout.Digest([]byte(d.content+selector.String()))
	return d, o, nil
}
