package catalog

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"

	"go.yaml.in/yaml/v3"

	"github.com/corebox-os/corebox/pkg/app/store/groupconfig"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// optionsComment is how the formats without extension keys say what a Compose file's x-corebox does.
// It begins its line, so the text of a file within a Butane config cannot be mistaken for it.
var optionsComment = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?mi)^#[ \t]*x-corebox[ \t]*:(.*)$`) })

const optionsHint = `write one line such as '# x-corebox: {selector: "role=web,zone=a", parallel: 2, timeout: 5m, settle: 5s}'`

// An optionsError follows the name of its file. Its line is 0 if that is not known.
type optionsError struct {
	line int
	text string
}

func (e optionsError) Error() string { return e.text }

// commentedOptions returns the options of a config, or of the Quadlet files that it was made from.
func commentedOptions(path string, d provision.Document) (o project.Options, err error) {
	texts := [][]byte{d.Text}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		names, _ := fs.Glob(d.Files, "*") // the pattern is valid
		for _, name := range names {
			texts = append(texts, quadletText(filepath.Join(path, name)))
		}
	} else {
		texts = append(texts, quadletText(path))
	}
	if err := checkPlacesOfOptions(path, d); err != nil {
		return o, err
	}
	found := lists.FlatMap(texts, func(text []byte) [][][]byte { return optionsComment().FindAllSubmatch(document.Normalize(text), -1) })
	switch len(found) {
	case 0:
		return o, nil
	case 1:
		o, err = parseOptions(found[0][1])
	default:
		err = errors.New("there is more than one")
	}
	if err != nil {
		return o, fmt.Errorf("%s: %w", d.Name, optionsError{line: lineOfOptions(d.Text), text: fmt.Sprintf("invalid x-corebox comment: %v; %s", err, optionsHint)})
	}
	return o, nil
}

// CheckOptions reports what a group would refuse in the x-corebox comment of a config.
func CheckOptions(d provision.Document, report *document.Report) {
	_, err := commentedOptions("", d)
	if err == nil {
		return
	}
	at := document.Start(d.Name)
	found, _ := errors.AsType[optionsError](err)
	at.Line = cmp.Or(found.line, at.Line)
	report.Errorf(at, "%s", cmp.Or(found.text, err.Error()))
}

// checkPlacesOfOptions looks at a config, or at the Quadlet files that it was made from.
func checkPlacesOfOptions(path string, d provision.Document) error {
	info, err := os.Stat(path)
	isDir := err == nil && info.IsDir()
	if !isDir && !isQuadlet(path) {
		return checkNoStrayOptions(d.Name, d.Text, true)
	}
	var config groupconfig.Config
	if err := json.Unmarshal(d.Text, &config); err != nil {
		return err
	}
	for _, f := range config.Storage.Files {
		name := f.Contents["local"]
		text, _ := fs.ReadFile(d.Files, name) // Bundle reports a file that cannot be read
		if err := checkNoStrayOptions(name, text, isQuadlet(name)); err != nil {
			return err
		}
	}
	return nil
}

// quadletText returns nil for any other file.
func quadletText(path string) []byte {
	if !isQuadlet(path) {
		return nil
	}
	text, _ := os.ReadFile(path) // Bundle reports a file that cannot be read
	return text
}

func parseOptions(text []byte) (o project.Options, err error) {
	var values map[string]yaml.Node
	if !bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) || yaml.Unmarshal(text, &values) != nil {
		return o, errors.New("it is no YAML mapping in braces")
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		switch value := values[key]; {
		case value.Kind != yaml.ScalarNode, value.Tag == "!!null":
			err = errors.New("it needs one value")
		case value.Style&yaml.TaggedStyle != 0: // YAML would read !canary as a tag, and the selector as empty
			err = errors.New("a value that begins with ! needs quotes")
		default:
			err = o.Set(key, value.Value)
		}
		if err != nil {
			return o, fmt.Errorf("%.40s: %w", key, err)
		}
	}
	return o, nil
}

// lineOfOptions returns the line of the first x-corebox comment, or 0.
func lineOfOptions(text []byte) int {
	text = document.Normalize(text)
	span := optionsComment().FindIndex(text)
	if span == nil {
		return 0
	}
	return 1 + bytes.Count(text[:span[0]], []byte("\n"))
}

func withoutOptionsComment(text []byte) (rest []byte) {
	for line := range bytes.Lines(document.Normalize(text)) {
		if !optionsComment().Match(line) {
			rest = append(rest, line...)
		}
	}
	return rest
}

// differOnlyInOptions reports whether two streams of Compose files are the same, apart from the options of the rollout.
func differOnlyInOptions(a, b []byte) bool {
	if bytes.Equal(a, b) {
		return true
	}
	restOfA, errOfA := withoutOptionKeys(a)
	restOfB, errOfB := withoutOptionKeys(b)
	return errOfA == nil && errOfB == nil && bytes.Equal(restOfA, restOfB)
}

// withoutOptionKeys keeps the comments of the files.
func withoutOptionKeys(files []byte) (rest []byte, err error) {
	decoder := yaml.NewDecoder(bytes.NewReader(files))
	for {
		var file yaml.Node
		err := decoder.Decode(&file)
		if errors.Is(err, io.EOF) {
			return rest, nil
		}
		if err != nil {
			return nil, err
		}
		for _, top := range file.Content {
			deleteKeys(top, func(key string, value *yaml.Node) bool {
				if key != "x-corebox" {
					return false
				}
				deleteKeys(value, func(key string, _ *yaml.Node) bool { return slices.Contains(project.OptionNames(), key) })
				return len(value.Content) == 0
			})
		}
		text, err := yaml.Marshal(&file)
		if err != nil {
			return nil, err
		}
		rest = append(rest, text...)
	}
}

func deleteKeys(mapping *yaml.Node, deletes func(key string, value *yaml.Node) bool) {
	if mapping.Kind != yaml.MappingNode {
		return
	}
	var kept []*yaml.Node
	for pair := range slices.Chunk(mapping.Content, 2) {
		if !deletes(pair[0].Value, pair[1]) {
			kept = append(kept, pair...)
		}
	}
	mapping.Content = kept
}
