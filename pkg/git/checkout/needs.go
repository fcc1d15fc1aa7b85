package checkout

import (
	"context"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/go-git/go-git/v5/plumbing"

	"github.com/corebox-os/corebox/pkg/box/quadlet"
	"github.com/corebox-os/corebox/pkg/model/clusterfile"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// This file decides which large files the groups need, without loading the groups. It errs on the side of fetching.

// writeNeeded replaces the placeholders of the files that the configs in a directory need.
func (w *writer) writeNeeded(ctx context.Context, applied string) error {
	top, err := filepath.EvalSymlinks(w.root.Name())
	if err != nil {
		return err
	}
	for len(w.omitted) > 0 { // a large file may be a config, which names others
		s := survey{top: top, needs: map[string]need{}}
		s.visit(applied, unneeded)
		s.visitGroups(applied)
		if names := s.among(w.omitted, needed); len(names) > 0 {
			if err := w.replace(ctx, names); err != nil {
				return err
			}
			continue
		}
		err := w.replace(ctx, s.among(w.omitted, possible))
		if isTooLarge(err) && w.bytes <= maxBytes { // the placeholders stay
			return nil
		}
		return err
	}
	return nil
}

func (w *writer) replace(ctx context.Context, names []string) error {
	ids := map[plumbing.Hash]bool{}
	for _, name := range names {
		ids[w.omitted[name].Hash] = true
	}
	if err := w.objects.fetch(ctx, slices.Collect(maps.Keys(ids)), maxBytes-w.bytes); err != nil {
		return err
	}
	for _, name := range names {
		if err := w.writeEntry(ctx, name, w.omitted[name]); err != nil {
			return err
		}
		delete(w.omitted, name)
	}
	return nil
}

// A need is how sure it is that a group reads a file.
type need int

const (
	unneeded need = iota + 1
	possible      // it lies beside a config that need not spell its name out
	needed        // it may be a config, or a config names it or its directory
)

// A survey follows the paths in configs. No link below top leads out of it any more.
type survey struct {
	top   string
	needs map[string]need // by the path without links
}

func (s survey) among(files map[string]file, n need) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(name string) bool { return s.needs[name] != n })
}

// visit skips a path that does not exist, because most words of a config are no paths.
func (s survey) visit(name string, n need) {
	if !fs.ValidPath(name) {
		return
	}
	full, err := filepath.EvalSymlinks(filepath.Join(s.top, name))
	if err != nil {
		return
	}
	if mayBeConfig(name) {
		n = needed
	}
	real := strings.TrimPrefix(full, s.top+"/")
	if s.needs[real] >= n {
		return
	}
	s.needs[real] = n
	entries, _ := os.ReadDir(full) // a file has none
	for _, entry := range entries {
		s.visit(path.Join(name, entry.Name()), n)
	}
	if mayBeConfig(name) {
		text, _ := os.ReadFile(full) // a directory has none
		s.visitPathsIn(name, string(document.Normalize(text)))
	}
}

// visitGroups looks at what corebox.yaml names outside its directory.
func (s survey) visitGroups(dir string) {
	text, _ := os.ReadFile(filepath.Join(s.top, dir, clusterfile.Name)) // it is optional
	if groups := document.Parse("", document.Normalize(text), new(document.Report)).Get("groups"); groups != nil {
		for _, g := range groups.Children {
			matches, _ := fs.Glob(os.DirFS(s.top), path.Join(dir, g.Get("path").Value())) // reading the directory reports a bad pattern
			for _, match := range matches {
				s.visit(match, unneeded)
			}
		}
	}
}

func isQuadlet(name string) bool { return slices.Contains(quadlet.Extensions, path.Ext(name)) }

func mayBeConfig(name string) bool {
	return isQuadlet(name) || slices.Contains([]string{".yaml", ".yml", ".bu", ".butane", ".ign", ".env"}, path.Ext(name))
}

// ofGroup tells Compose and Butane from other YAML, such as a Taskfile.
var ofGroup = regexp.MustCompile(`(?m)(^|[{,] *)"?(services|include|variant|configs|secrets)"? *:`)

func (s survey) visitPathsIn(config, text string) {
	isYAML := path.Ext(config) == ".yaml" || path.Ext(config) == ".yml"
	if isYAML && !ofGroup.MatchString(text) {
		return
	}
	dir := path.Dir(config)
	endsPath := func(r rune) bool { return strings.ContainsRune("\"':,[]{}=$#\n", r) }
	for word := range strings.FieldsFuncSeq(text, endsPath) {
		word = strings.TrimSpace(strings.TrimLeft(word, "- \t"))
		if word != "" && !path.IsAbs(word) {
			s.visit(path.Join(dir, word), needed)
		}
	}
	if isQuadlet(config) || strings.Contains(text, "$") { // a variable may come from a secret
		s.visit(dir, possible)
	}
}
