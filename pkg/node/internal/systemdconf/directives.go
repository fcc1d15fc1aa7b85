package systemdconf

import (
	_ "embed"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

//go:embed directives.txt
var directivesText string

// A vocabulary has the keys of each section.
type vocabulary map[string][]string

var directives = sync.OnceValue(func() map[Program]vocabulary {
	all := map[Program]vocabulary{}
	var current vocabulary
	var sections []string
	for line := range strings.Lines(directivesText) {
		words := strings.Fields(line)
		switch {
		case len(words) == 0 || line[0] == '#':
		case line[0] == '\t':
			for _, section := range sections {
				current[section] = append(current[section], words...)
			}
		default:
			program := Program(words[0])
			if all[program] == nil {
				all[program] = vocabulary{}
			}
			current, sections = all[program], words[1:]
		}
	}
	return all
})

func (v vocabulary) sections() []string { return slices.Sorted(maps.Keys(v)) }

// hint says what was probably meant by an unknown key.
func (v vocabulary) hint(s Setting, sections []string) string {
	var homes []string
	for _, section := range sections {
		if slices.Contains(v[section], s.Key) {
			homes = append(homes, "["+section+"]")
		}
	}
	if len(homes) > 0 && len(homes) <= 3 {
		return "; it belongs in " + strings.Join(homes, " or ")
	}
	return suggest(s.Key, v[s.Section])
}

func suggest(given string, names []string) string {
	var table cli.Table
	for _, name := range names {
		if strings.EqualFold(name, given) {
			return "; did you mean " + name + "?"
		}
		table = append(table, cli.Applet{Name: name})
	}
	if near := table.Nearest(given[:min(len(given), 64)]); near != "" {
		return "; did you mean " + near + "?"
	}
	return ""
}
