package composefile

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/sops"
)

// This file reads a project's YAML BEFORE Compose does, which has no limits, and forgets how and where a value was written.

const (
	maxValues = 100_000 // of all files, with their aliases expanded
	maxLevels = 32
)

// A role says how a file has become a part of the project.
type role int

const (
	mainFile     role = iota // it was given to the command
	includedFile             // Compose drops its top-level extensions
	extendedFile             // Compose takes only services from it
)

// A source is a Compose file.
type source struct {
	name      string
	role      role
	text      []byte
	documents []*yaml.Node
	entries   []entry
	syntax    error // why the documents end early
}

// An entry is a key with its value, or an item of a list. What an alias refers to has entries wherever it is used.
type entry struct {
	file   *source
	parent []string   // the keys that lead to it
	key    string     // empty for an item
	line   int        // of the key or the item
	value  *yaml.Node // never an alias
}

func (e entry) path() []string { return append(slices.Clip(e.parent), e.key) }

func (e entry) errorf(format string, args ...any) error {
	return e.at(fmt.Errorf("%s:%d: %s", e.file.name, e.line, fmt.Sprintf(format, args...)))
}

// sources are the Compose files of a project. Each file comes after the files that it includes or extends, as Compose merges them.
type sources struct {
	files   []*source
	seen    map[reference]tally // with the files that it leads to
	aliased map[*yaml.Node]bool
	weights map[string]weight
	defined int // services
	tally
}

// A reference leads to a Compose file.
type reference struct {
	name string
	role role
	dir  string // where the relative paths in the file begin
}

func (all *sources) entries() (entries []entry) {
	return lists.FlatMap(all.files, func(s *source) []entry { return s.entries })
}

func (all *sources) parse(name string, as role) (*source, error) {
	if isStream(name) {
		return nil, fmt.Errorf("cannot read %s: it is a pipe or a device; save it to a file", name)
	}
	text, err := readLimited(name)
	if err != nil {
		return nil, cli.Cannot("read", name, err)
	}
	s := &source{name: name, role: as, text: text}
	for decoder := yaml.NewDecoder(bytes.NewReader(text)); ; {
		document := new(yaml.Node)
		if err := decoder.Decode(document); err != nil {
			if !errors.Is(err, io.EOF) {
				s.syntax = fmt.Errorf("%w%s", err, pastingHint(string(text)))
			}
			return s, nil
		}
		s.documents = append(s.documents, document)
		if err := all.walk(entry{file: s, value: document.Content[0]}, 0, map[string]bool{}); err != nil {
			return nil, err
		}
	}
}

// pastingHint returns a clause about the first line with a mistake that is hard to see, or "".
func pastingHint(text string) string {
	for i, line := range strings.Split(text, "\n") {
		switch {
		case strings.HasPrefix(strings.TrimLeft(line, " "), "\t"):
			return fmt.Sprintf("; line %d is indented with a tab, and YAML takes only spaces", i+1)
		case strings.ContainsAny(line, oddSpaces):
			return fmt.Sprintf("; line %d has a no-break or zero-width space, so retype it", i+1)
		case strings.HasPrefix(line, "```"):
			return fmt.Sprintf("; line %d is a code fence of Markdown, so remove it", i+1)
		}
	}
	return ""
}

// walk adds the entries below an entry. taken has the keys that its mapping has already, which a merge with << does not replace.
func (all *sources) walk(at entry, level int, taken map[string]bool) error {
	cost, err := substitutionCost(at.value.Value)
	if err != nil {
		return at.errorf("%v", err)
	}
	all.values++
	all.size += len(at.key) + len(at.value.Value) + cost
	if level > maxLevels || all.values > maxValues || all.size > maxExpansion {
		return at.errorf("the project is too large; with its aliases expanded, it may have %d values, %d MiB and %d levels", maxValues, maxExpansion>>20, maxLevels)
	}
	children, err := all.childrenOf(at)
	if err != nil {
		return err
	}
	for _, child := range children {
		keys := map[string]bool{}
		switch {
		case child.key == "<<", at.key == "<<" && child.key == "":
			child.key, keys = "<<", taken
		case child.key != "" && taken[child.key]:
			all.values++
			continue
		default:
			taken[child.key] = true
			at.file.entries = append(at.file.entries, child)
		}
		if err := all.walk(child, level+1, keys); err != nil {
			return err
		}
	}
	return nil
}

// childrenOf returns the items of a list, or the keys of a mapping with << as the last.
func (all *sources) childrenOf(at entry) (children []entry, err error) {
	parent := at.parent
	if at.key != "" && at.key != "<<" {
		parent = at.path()
	}
	var merges []entry
	lines := map[string]int{}
	for nodes := at.value.Content; len(nodes) > 0; nodes = nodes[1:] {
		child := entry{file: at.file, parent: parent, line: nodes[0].Line}
		if at.value.Kind == yaml.MappingNode {
			child.key, nodes = nodes[0].Value, nodes[1:]
			if first, isRepeated := lines[child.key]; isRepeated {
				return nil, child.errorf("%s is also in line %d, and YAML allows a key only once; keep one %[1]s, and put what the two have below it", child.key, first)
			}
			lines[child.key] = child.line
		}
		child.value = cmp.Or(nodes[0].Alias, nodes[0])
		if nodes[0].Alias != nil {
			all.aliased[child.value] = true
		}
		if child.key == "<<" {
			merges = append(merges, child)
		} else {
			children = append(children, child)
		}
	}
	return append(children, merges...), nil
}

// readMainFiles reads the Compose files of the request.
func (r *reader) readMainFiles() (files []*source, err error) {
	for _, name := range r.request.Files {
		s, err := r.sources.parse(name, mainFile)
		if err != nil {
			return nil, err
		}
		files = append(files, s)
	}
	return files, nil
}

// joined returns the files as one YAML stream, which Compose merges as it does the files.
func joined(files []*source) (all []byte) {
	for i, s := range files {
		if i > 0 {
			all = fmt.Appendf(all, "\n--- # %s\n", filepath.Base(s.name))
		}
		all = append(all, s.text...)
	}
	return all
}

// addSource adds a file after the files that it includes or extends. Its relative paths begin in dir.
func (r *reader) addSource(ctx context.Context, s *source, dir string, variables types.Mapping) error {
	if err := r.weigh(s, variables); err != nil {
		return err
	}
	for _, e := range s.entries {
		if err := r.checkByHand(e, variables); err != nil {
			return err
		}
	}
	for _, e := range s.entries {
		var err error
		switch {
		case e.key == "" && slices.Equal(e.parent, []string{"include"}) && s.role != extendedFile:
			err = r.addIncluded(ctx, e.value, dir, variables)
		case e.key == "file" && len(e.parent) == 3 && e.parent[0] == "services" && e.parent[2] == "extends":
			name := r.locate(e.value.Value, dir, variables)
			err = r.follow(ctx, reference{name, extendedFile, filepath.Dir(name)}, variables)
		}
		if errors.Is(err, errOutside) {
			return e.errorf("%v", err)
		}
		if err != nil {
			return err
		}
	}
	r.sources.files = append(r.sources.files, s)
	return nil
}

// expand substitutes the variables of a value.
func (r *reader) expand(written string, variables types.Mapping) string {
	text, _ := template.Substitute(written, func(variable string) (string, bool) { // Compose reports the error
		value, found := variables.Resolve(variable)
		return r.insert(value), found
	})
	return text
}

// locate returns the file that a path with variables names.
func (r *reader) locate(written, dir string, variables types.Mapping) string {
	name := r.expand(written, variables)
	r.trail.noteWritten(name, name)
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(dir, name)
}

func (r *reader) follow(ctx context.Context, to reference, variables types.Mapping) error {
	if err := r.confineSource(to.name); err != nil {
		return err
	}
	info, err := os.Stat(to.name)
	if err != nil || info.IsDir() { // Compose fetches a remote file, and reports a missing file or a cycle
		return nil
	}
	all := &r.sources
	known, isSeen := all.seen[to]
	if to.role == includedFile { // Compose loads it anew each time
		all.tally = all.plus(known)
		all.includes++
	}
	if err := all.check(); err != nil || isSeen {
		return err
	}
	before := all.tally
	all.seen[to] = tally{}
	defer func() { all.seen[to] = all.minus(before) }()
	s, err := r.sources.parse(to.name, to.role)
	if err != nil {
		return err
	}
	return r.addSource(ctx, s, to.dir, variables)
}

// addIncluded takes an item of include.
func (r *reader) addIncluded(ctx context.Context, item *yaml.Node, dir string, variables types.Mapping) error {
	include := types.IncludeConfig{Path: types.StringList{item.Value}}
	if item.Kind == yaml.MappingNode {
		var keys map[string]any
		include.Path = nil
		if item.Decode(&keys) != nil || loader.Transform(keys, &include) != nil || len(include.Path) == 0 {
			return nil // Compose reports it
		}
	}
	ownDir := filepath.Dir(r.locate(include.Path[0], dir, variables))
	if include.ProjectDirectory != "" {
		ownDir = r.locate(include.ProjectDirectory, dir, variables)
	}
	envDir := dir
	if len(include.EnvFile) == 0 {
		include.EnvFile, envDir = types.StringList{".env"}, ownDir
	}
	var envFiles []types.EnvFile
	for _, written := range include.EnvFile {
		name := r.locate(written, envDir, variables)
		if err := r.confine(name); err != nil {
			return cli.Cannot("read", name, err)
		}
		if isStream(name) { // Compose reads it again
			return fmt.Errorf("cannot read %s for an included file: it is a pipe or a device; save it to a file", name)
		}
		if text, _ := readLimited(name); sops.IsEncrypted(text) && r.inProject(name) != r.inProject(r.projectEnvFile()) { // likewise
			return fmt.Errorf("cannot read %s for an included file: it is encrypted with SOPS; move its variables to the project's .env", name)
		}
		if info, err := os.Stat(name); err == nil && !info.IsDir() {
			envFiles = append(envFiles, types.EnvFile{Path: name})
		}
	}
	own, err := r.readVariables(ctx, variables, envFiles)
	if err != nil {
		return err
	}
	for _, written := range include.Path {
		to := reference{r.locate(written, dir, variables), includedFile, ownDir}
		if err := r.follow(ctx, to, variables.Clone().Merge(own)); err != nil {
			return err
		}
	}
	return nil
}
