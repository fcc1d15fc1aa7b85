package agent

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// This file finds noded's routes in the source, so that TestEveryRouteIsListed sees a route that nobody has told it of.

// unknown stands for a part of a pattern that is no constant.
const unknown = "*"

// A source has files by the name of their package.
type source map[string][]*ast.File

// readSource leaves out tests, and the packages that serve HTTP outside noded.
func readSource(t *testing.T, dirs ...string) source {
	s := source{}
	read := func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case slices.Contains([]string{"dashboard", "testdata"}, entry.Name()):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go"), strings.HasSuffix(name, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err == nil {
			s[file.Name.Name] = append(s[file.Name.Name], file)
		}
		return err
	}
	for _, dir := range dirs {
		require.NoError(t, filepath.WalkDir(dir, read))
	}
	return s
}

func (s source) nodes(pkg string) (all []ast.Node) {
	for _, file := range s[pkg] {
		all = slices.AppendSeq(all, ast.Preorder(file))
	}
	return all
}

// routes returns "PACKAGE PATTERN" for each row of a table, each pattern of a ServeMux, and for each path that a handler compares itself.
func (s source) routes() (routes []string) {
	isPath := func(e ast.Expr) bool { return e != nil && strings.HasSuffix(types.ExprString(e), ".URL.Path") }
	for pkg := range s {
		var patterns []ast.Expr
		server := map[string]string{"nodeapi": "inspect", "inspect": "inspect", "blobserver": "blobserver"}[pkg] // of its table
		for _, node := range s.nodes(pkg) {
			switch n := node.(type) {
			case *ast.CallExpr:
				if f, isMethod := n.Fun.(*ast.SelectorExpr); isMethod && (f.Sel.Name == "Handle" || f.Sel.Name == "HandleFunc") && len(n.Args) == 2 {
					patterns = append(patterns, n.Args[0])
				}
			case *ast.KeyValueExpr:
				if types.ExprString(n.Key) == "Pattern" && server != "" {
					routes = append(routes, server+" "+s.evaluate(pkg, n.Value))
				}
			case *ast.BinaryExpr:
				if isPath(n.X) {
					patterns = append(patterns, n.Y)
				}
			case *ast.SwitchStmt:
				for _, clause := range n.Body.List {
					if isPath(n.Tag) {
						patterns = append(patterns, clause.(*ast.CaseClause).List...)
					}
				}
			}
		}
		for _, pattern := range patterns {
			if types.ExprString(pattern) != "route.Pattern" { // which is a row of the table
				routes = append(routes, pkg+" "+s.evaluate(pkg, pattern))
			}
		}
	}
	return routes
}

func (s source) evaluate(pkg string, expression ast.Expr) string {
	switch e := expression.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value) // a number is no part of a pattern
		return text
	case *ast.BinaryExpr:
		return s.evaluate(pkg, e.X) + s.evaluate(pkg, e.Y)
	case *ast.SelectorExpr:
		return s.evaluate(types.ExprString(e.X), e.Sel)
	case *ast.Ident:
		for _, node := range s.nodes(pkg) {
			if n, isSpec := node.(*ast.ValueSpec); isSpec && n.Names[0].Name == e.Name && len(n.Values) > 0 {
				return s.evaluate(pkg, n.Values[0])
			}
		}
	}
	return unknown
}

// listeners returns the functions of a package that call net.Listen.
func (s source) listeners(pkg string) (names []string) {
	function := ""
	for _, node := range s.nodes(pkg) {
		switch n := node.(type) {
		case *ast.FuncDecl:
			function = n.Name.Name
		case *ast.CallExpr:
			if strings.HasPrefix(types.ExprString(n.Fun), "net.Listen") {
				names = append(names, function)
			}
		}
	}
	return names
}
