package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// A mutant is one change to the code.
type mutant struct {
	name string // has no line number, so that it outlasts edits elsewhere in the file
	line int
	id   int // even: it forces a condition to false; the next odd one forces it to true

	overlay map[string]string // only for an edit, which needs a binary of its own
}

// A program is a package with all its conditions wrapped in calls of mutated, so that one test
// binary has all mutants. The environment says which of them is in effect.
type program struct {
	target
	overlay map[string]string // contents by path
	mutants []mutant
	nextID  int
}

// switchSource is added to each package that is mutated. With MUTANT_TRACE, it appends to that
// file the ID of each mutant that would have changed a value.
const switchSource = `

import (
	mutantos "os"
	mutantstrconv "strconv"
	mutantsync "sync"
)

var (
	mutantID, _  = mutantstrconv.Atoi(mutantos.Getenv("MUTANT"))
	mutantTrace  = mutantos.Getenv("MUTANT_TRACE")
	mutantTraced mutantsync.Map
)

func mutated(id int, value bool) bool {
	if !value {
		id++
	}
	if id == mutantID {
		return !value
	}
	if mutantTrace == "" {
		return value
	}
	if _, traced := mutantTraced.LoadOrStore(id, true); !traced {
		file, err := mutantos.OpenFile(mutantTrace, mutantos.O_WRONLY|mutantos.O_APPEND, 0)
		if err != nil {
			panic(err)
		}
		file.WriteString(mutantstrconv.Itoa(id) + "\n")
		file.Close()
	}
	return value
}
`

func instrument(tree fs.FS, t target) (*program, error) {
	p := &program{target: t, overlay: map[string]string{}, nextID: 2} // 0 is no mutant
	for _, entry := range t.code {
		words := strings.Fields(entry)
		if err := p.addFile(tree, path.Join(t.dir, words[0]), words[1:]); err != nil {
			return nil, err
		}
	}
	for _, e := range t.edits {
		name := path.Join(t.dir, e.file)
		source, err := fs.ReadFile(tree, name)
		if err != nil {
			return nil, err
		}
		if strings.Count(string(source), e.old) != 1 {
			return nil, fmt.Errorf("%s does not have %q exactly once: update scripts/mutate/targets.go", name, e.old)
		}
		before, after, _ := strings.Cut(string(source), e.old)
		p.mutants = append(p.mutants, mutant{
			name: name + ": " + e.effect, line: strings.Count(before, "\n") + 1, overlay: map[string]string{name: before + e.new + after},
		})
	}
	return p, nil
}

type insertion struct {
	offset int
	text   string
}

// addFile wraps the conditions of some functions of a file, or of all if none is named.
func (p *program) addFile(tree fs.FS, name string, functions []string) error {
	source, err := fs.ReadFile(tree, name)
	if err != nil {
		return err
	}
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, source, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	var insertions []insertion
	missing := slices.Clone(functions)
	seen := map[string]int{}
	for _, declaration := range file.Decls {
		function, isFunction := declaration.(*ast.FuncDecl)
		if !isFunction {
			continue
		}
		if len(functions) > 0 && !slices.Contains(functions, function.Name.Name) {
			continue
		}
		missing = slices.DeleteFunc(missing, func(name string) bool { return name == function.Name.Name })
		for _, c := range conditions(function) {
			start, end := positions.Position(c.Pos()), positions.Position(c.End())
			title := fmt.Sprintf("%s %s: %s", name, function.Name.Name, abridge(source[start.Offset:end.Offset]))
			seen[title]++
			if seen[title] > 1 {
				title += fmt.Sprint(" #", seen[title])
			}
			p.mutants = append(p.mutants, mutant{name: title + " -> false", line: start.Line, id: p.nextID})
			if !c.onlyFalse {
				p.mutants = append(p.mutants, mutant{name: title + " -> true", line: start.Line, id: p.nextID + 1})
			}
			insertions = append(insertions, insertion{start.Offset, fmt.Sprintf("mutated(%d, ", p.nextID)}, insertion{end.Offset, ")"})
			p.nextID += 2
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("%s has no function %s: update scripts/mutate/targets.go", name, missing[0])
	}
	p.overlay[name] = insert(source, insertions)
	p.overlay[path.Join(path.Dir(name), "mutant_switch.go")] = "package " + file.Name.Name + switchSource
	return nil
}

func abridge(code []byte) string {
	return fmt.Sprintf("%.80s", strings.Join(strings.Fields(string(code)), " "))
}

func insert(source []byte, insertions []insertion) string {
	slices.SortStableFunc(insertions, func(a, b insertion) int { return cmp.Compare(a.offset, b.offset) })
	var result strings.Builder
	done := 0
	for _, i := range insertions {
		result.Write(source[done:i.offset])
		result.WriteString(i.text)
		done = i.offset
	}
	result.Write(source[done:])
	return result.String()
}
