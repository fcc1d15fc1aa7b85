package reader

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// This file is about values that a parser would silently read as something else than was typed.

// asTyped returns the spelling of a key's value that YAML has taken for a number, a date or a boolean: 012345 is not 5349.
// text is the value as YAML would write it.
func (r *reader) asTyped(key string, value any, text string) (string, error) {
	if _, isText := value.(string); isText || value == nil {
		return text, nil
	}
	spellings := map[string]bool{}
	var visit func(*yaml.Node)
	visit = func(parent *yaml.Node) {
		for i, node := range parent.Content {
			visit(node)
			if parent.Kind != yaml.MappingNode || i%2 == 0 || parent.Content[i-1].Value != key {
				continue
			}
			var read any
			if node.Decode(&read) == nil && reflect.DeepEqual(read, value) {
				spellings[cmp.Or(node.Alias, node).Value] = true
			}
		}
	}
	for _, name := range slices.Concat(r.request.Files, r.included) {
		source, _ := os.ReadFile(name) // without it the value is refused
		documents := yaml.NewDecoder(bytes.NewReader(source))
		for top := new(yaml.Node); documents.Decode(top) == nil; top = new(yaml.Node) {
			visit(top)
		}
	}
	if len(spellings) != 1 {
		return "", fmt.Errorf("put the value of %s in quotes, because YAML does not read it as text", key)
	}
	return slices.Collect(maps.Keys(spellings))[0], nil
}

// checkVariableFiles is for the project's own, and comes BEFORE the errors that their misreading would cause.
func (r *reader) checkVariableFiles() error {
	if len(r.request.EnvFiles) > 0 || len(r.request.Files) == 0 {
		return r.checkEnvFiles(r.request.EnvFiles...)
	}
	return r.checkEnvFiles(filepath.Join(cmp.Or(r.request.Dir, filepath.Dir(r.request.Files[0])), ".env"))
}

func (d *draft) checkOwnEnvFiles() error {
	for _, file := range d.project.Services[d.Name].EnvFiles {
		if err := d.checkEnvFiles(file.Path); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) checkEnvFiles(names ...string) error {
	for _, name := range names {
		if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
			continue
		}
		text, _ := os.ReadFile(name) // Compose reports that
		for i, line := range strings.Split(string(text), "\n") {
			switch {
			case strings.Contains(strings.TrimSpace(line), "\r"):
				return fmt.Errorf("%s:%d: lines end with a carriage return alone, and would be read as one; save the file with LF or CRLF line ends", name, i+1)
			case strings.ContainsAny(line, "\u00a0\u202f\u200b") && !strings.HasPrefix(line, "#"):
				r.warnf("%s:%d has a no-break or zero-width space, which is not read as a space; retype the line if it was pasted", name, i+1)
			}
		}
	}
	return nil
}
