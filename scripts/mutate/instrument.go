package main

import (
	"bytes"
	"cmp"
	_ "embed"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
)

//go:embed switch.go.txt
var switchSource string

// A mutant is one change to the code.
type mutant struct {
	name string // has no line number, so that it outlasts edits elsewhere in the file
	line int
	id   int
}

func (m mutant) String() string { return fmt.Sprintf("(line %d) %s", m.line, m.name) }

// A program is a package with all its mutants, so that one test binary serves for all. The
// environment says which of them is in effect.
type program struct {
	target
	overlay   map[string]string // contents by path
	mutants   []mutant
	lastID    int // 0 is no mutant
	positions *token.FileSet
	info      *types.Info
}

func instrument(t target) (*program, error) {
	dir := t.dir
	names, exports, err := list(dir)
	if err != nil {
		return nil, err
	}
	p := &program{target: t, overlay: map[string]string{}, positions: token.NewFileSet()}
	var files []*ast.File
	for _, name := range names {
		name = path.Join(dir, name)
		source, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		file, err := parser.ParseFile(p.positions, name, source, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		p.overlay[name] = string(source)
		files = append(files, file)
	}
	p.info = &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}}
	lookup := func(name string) (io.ReadCloser, error) { return os.Open(exports[name]) }
	config := types.Config{Importer: importer.ForCompiler(p.positions, "gc", lookup)}
	checked, err := config.Check(dir, p.positions, files, p.info)
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		p.addFile(file)
	}
	p.overlay[path.Join(dir, "mutant_switch.go")] = "package " + checked.Name() + "\n\n" + switchSource
	return p, nil
}

// list returns a package's files, and by import path the compiled packages that it depends on.
func list(dir string) (files []string, exports map[string]string, err error) {
	cmd := exec.Command("go", "list", "-deps", "-export", "-json=ImportPath,Export,GoFiles", "./"+dir)
	cmd.Stderr = os.Stderr
	output, err := cmd.Output()
	if err != nil {
		return nil, nil, fmt.Errorf("cannot list the package: %w", err)
	}
	exports = map[string]string{}
	for decoder := json.NewDecoder(bytes.NewReader(output)); decoder.More(); {
		var listed struct {
			ImportPath, Export string
			GoFiles            []string
		}
		if err := decoder.Decode(&listed); err != nil {
			return nil, nil, err
		}
		exports[listed.ImportPath], files = listed.Export, listed.GoFiles // the package itself comes last
	}
	return files, exports, nil
}

// An edit replaces some bytes, mostly none.
type edit struct {
	offset, length int
	text           string
	order          int // at one offset: inner calls close first, and outer ones open first
}

func (p *program) addFile(file *ast.File) {
	positions := p.positions.File(file.Pos())
	name, offset := positions.Name(), positions.Offset
	source := p.overlay[name]
	var edits []edit
	seen := map[string]int{}
	ast.PreorderStack(file, nil, func(node ast.Node, stack []ast.Node) bool {
		if declaration, declares := node.(*ast.GenDecl); declares {
			return declaration.Tok == token.VAR
		}
		e, isExpression := node.(ast.Expr)
		t, isTyped := p.info.Types[e]
		if !isExpression || !isTyped {
			return true
		}
		if t.IsType() {
			return false
		}
		function := name + " " + functionOf(stack)
		if !p.mutates(function) {
			return false
		}
		title := fmt.Sprintf("%s: %s", function, abridge(source[offset(labelled(e, stack).Pos()):offset(e.End())]))
		var changes []change
		if p.onlyOmissions || slices.Contains(p.actors, function) {
			changes = omissionsOf(p.info, e, stack)
		} else {
			changes = changesOf(p.info, e, stack)
		}
		if len(changes) > 0 {
			seen[title]++
		}
		if seen[title] > 1 {
			title += fmt.Sprint(" #", seen[title])
		}
		for _, c := range changes {
			first := p.lastID + 1
			for _, effect := range c.effects {
				p.lastID++
				if effect != "" {
					p.mutants = append(p.mutants, mutant{name: title + " -> " + effect, line: positions.Line(e.Pos()), id: p.lastID})
				}
			}
			edits = append(edits, edit{offset(e.Pos()), 0, fmt.Sprintf(c.open, first), first}, edit{offset(e.End()), 0, c.close, -first})
			if binary, isBinary := e.(*ast.BinaryExpr); isBinary && c.operator != "" {
				edits = append(edits, edit{offset(binary.OpPos), len(binary.Op.String()), c.operator, 0})
			}
		}
		return t.Value == nil // the parts of a constant must stay constant
	})
	p.overlay[name] = apply(source, edits)
}

func functionOf(stack []ast.Node) string {
	if function, isFunction := stack[1].(*ast.FuncDecl); isFunction {
		return function.Name.Name
	}
	return "var"
}

// labelled returns `Key: e` if there is a key, which tells one true from another.
func labelled(e ast.Expr, stack []ast.Node) ast.Node {
	if pair, isPair := stack[len(stack)-1].(*ast.KeyValueExpr); isPair {
		return pair
	}
	return e
}

func abridge(code string) string {
	return strings.TrimSpace(fmt.Sprintf("%.80s", strings.Join(strings.Fields(code), " ")))
}

func apply(source string, edits []edit) string {
	slices.SortFunc(edits, func(a, b edit) int { return cmp.Or(a.offset-b.offset, a.order-b.order) })
	var result strings.Builder
	done := 0
	for _, e := range edits {
		result.WriteString(source[done:e.offset] + e.text)
		done = e.offset + e.length
	}
	return result.String() + source[done:]
}
