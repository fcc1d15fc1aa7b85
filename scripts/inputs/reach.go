package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	// selectsTests matches a string with which a test may run another in a new process.
	selectsTests = regexp.MustCompile(`test\.run.*|^\W*Test\S*$`)
	testName     = regexp.MustCompile(`\bTest\w+`)
)

// A declaration is one at the top level of a Go file, or a blank import.
type declaration struct {
	file     string
	text     string // with its comment, and the file's build constraint
	names    []string
	receiver string          // the type, if it is a method
	always   bool            // it has an effect whichever test runs
	uses     map[string]bool // identifiers, and the tests that it runs
	strings  string          // its string literals, each on the line where it stands
}

// declarationsIn returns the declarations of a package.
func (c *checkout) declarationsIn(dir string) (all []declaration) {
	for _, name := range c.in[dir] {
		if strings.HasSuffix(name, ".go") {
			all = append(all, c.declarations(name)...)
		}
	}
	return all
}

// reachable returns the declarations of test files that the tests can reach, or all without tests.
// It goes by names alone, and starts also from the package's other files.
// An exported method counts with its type, because any package may call it.
func reachable(rest []declaration, tests []string) (reached []declaration) {
	used := map[string]bool{}
	for _, name := range tests {
		used[name] = true
	}
	isUsed := func(name string) bool { return used[name] }
	for before := -1; before != len(rest); {
		before = len(rest)
		rest = slices.DeleteFunc(rest, func(d declaration) bool {
			isReached := slices.ContainsFunc(d.names, isUsed)
			if d.receiver != "" {
				isReached = used[d.receiver] && (isReached || token.IsExported(d.names[0]))
			}
			if !isReached && !d.always && tests != nil && isTest(d.file) {
				return false
			}
			maps.Copy(used, d.uses)
			if isTest(d.file) {
				reached = append(reached, d)
			}
			return true
		})
	}
	return reached
}

func parse(name, source string) (declarations []declaration) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return []declaration{{file: name, text: source, always: true}}
	}
	between := func(from, to token.Pos) string { return source[from-file.FileStart : to-file.FileStart] }
	header := between(file.FileStart, file.Name.End())
	var all []declaration
	for _, node := range file.Decls {
		if group, isGroup := node.(*ast.GenDecl); isGroup && group.Tok == token.IMPORT {
			continue
		}
		d := describe(node, positions)
		d.file, d.text = name, header+between(start(node), node.End())
		all = append(all, d)
	}
	for _, spec := range file.Imports {
		local := path.Base(unquote(spec.Path.Value))
		if spec.Name != nil {
			local = spec.Name.Name
		}
		if local == "_" {
			declarations = append(declarations, declaration{file: name, text: spec.Path.Value, always: true})
			continue
		}
		hasOtherName := !slices.ContainsFunc(all, func(d declaration) bool { return d.uses[local] })
		for i := range all {
			if all[i].uses[local] || hasOtherName {
				all[i].text += spec.Path.Value
			}
		}
	}
	return append(declarations, all...)
}

// start returns where a declaration begins with its comment, which may be a directive.
func start(node ast.Decl) token.Pos {
	for child := range ast.Preorder(node) {
		if comment, isComment := child.(*ast.CommentGroup); isComment {
			return min(comment.Pos(), node.Pos())
		}
	}
	return node.Pos()
}

func describe(node ast.Decl, positions *token.FileSet) declaration {
	d := declaration{uses: map[string]bool{}}
	hasCall, line := false, 0
	for child := range ast.Preorder(node) {
		switch child := child.(type) {
		case *ast.Ident:
			d.uses[child.Name] = true
		case *ast.CallExpr:
			hasCall = true
		case *ast.BasicLit:
			if child.Kind != token.STRING {
				continue
			}
			if positions.Position(child.Pos()).Line != line {
				d.strings += "\n"
			}
			line = positions.Position(child.End()).Line
			text := unquote(child.Value)
			d.strings += text + " "
			for _, test := range testName.FindAllString(strings.Join(selectsTests.FindAllString(text, -1), " "), -1) {
				d.uses[test] = true
			}
		}
	}
	switch node := node.(type) {
	case *ast.FuncDecl:
		d.names = []string{node.Name.Name}
		d.receiver = receiverOf(node)
		d.always = node.Name.Name == "init" || node.Name.Name == "TestMain"
	case *ast.GenDecl:
		d.names = namesOf(node)
		d.always = node.Tok == token.VAR && hasCall
	}
	return d
}

func receiverOf(function *ast.FuncDecl) string {
	if function.Recv == nil || len(function.Recv.List) == 0 {
		return ""
	}
	for child := range ast.Preorder(function.Recv.List[0].Type) {
		if name, isName := child.(*ast.Ident); isName {
			return name.Name
		}
	}
	return ""
}

func namesOf(group *ast.GenDecl) (names []string) {
	for _, spec := range group.Specs {
		switch spec := spec.(type) {
		case *ast.TypeSpec:
			names = append(names, spec.Name.Name)
		case *ast.ValueSpec:
			for _, name := range spec.Names {
				names = append(names, name.Name)
			}
		}
	}
	return names
}

func unquote(literal string) string {
	text, _ := strconv.Unquote(literal) // the compiler reports errors
	return text
}
