package checks

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// The code that updates, joins and provisions a node does one thing a line.
func TestOneStepALine(t *testing.T) {
	released := []string{"pkg/node/health/health.go", "pkg/node/installer/installer.go"} // left as 0.1.0 had them
	for _, name := range files(t, ".go") {
		covered := within(name, "pkg/update", "pkg/cluster", "pkg/node", "pkg/internal/update/config", "pkg/internal/cluster")
		if !covered || strings.HasSuffix(name, "_test.go") || slices.Contains(released, name) {
			continue
		}
		for _, finding := range foldedSteps(t, read(t, name)) {
			t.Errorf("%s:%s", name, finding)
		}
	}
}

const (
	hiddenEffect = "move the assignment or call before the semicolon to a line of its own"
	unnamedMix   = "&& and || are mixed: give the inner condition a name"
	joinedSteps  = "errors.Join runs a later call although an earlier one has failed: check each on a line of its own"
)

// foldedSteps returns "LINE: advice" for each place that does several things at once.
func foldedSteps(t *testing.T, source string) (findings []string) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, "", source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(file) {
		if advice := adviceFor(node); advice != "" {
			findings = append(findings, fmt.Sprintf("%d: %s", positions.Position(node.Pos()).Line, advice))
		}
	}
	return slices.Compact(findings)
}

func adviceFor(node ast.Node) string {
	switch node := node.(type) {
	case *ast.IfStmt:
		if hasEffect(node.Init) {
			return hiddenEffect
		}
	case *ast.SwitchStmt:
		if hasEffect(node.Init) {
			return hiddenEffect
		}
	case *ast.BinaryExpr:
		if mixes(node, node.X) || mixes(node, node.Y) {
			return unnamedMix
		}
	case *ast.CallExpr:
		if joinsSteps(node) {
			return joinedSteps
		}
	}
	return ""
}

// hasEffect reports whether the statement in a header is anything but a declaration.
func hasEffect(header ast.Stmt) bool {
	assignment, assigns := header.(*ast.AssignStmt)
	declares := assigns && assignment.Tok == token.DEFINE
	return header != nil && !declares
}

func mixes(outer *ast.BinaryExpr, operand ast.Expr) bool {
	switch inner := ast.Unparen(operand).(type) {
	case *ast.UnaryExpr:
		return mixes(outer, inner.X)
	case *ast.BinaryExpr:
		logical := []token.Token{token.LAND, token.LOR}
		return slices.Contains(logical, outer.Op) && slices.Contains(logical, inner.Op) && outer.Op != inner.Op
	}
	return false
}

// joinsSteps reports whether a call of errors.Join has a call that can fail, and after it one
// that is no clean-up.
func joinsSteps(call *ast.CallExpr) bool {
	if calledName(call) != "errors.Join" {
		return false
	}
	mayHaveFailed := false
	for _, argument := range call.Args {
		name := calledName(argument)
		if slices.Contains([]string{"", "errors.New", "fmt.Errorf", "ctx.Err"}, name) {
			continue
		}
		cleansUp := strings.HasSuffix(name, ".Close") || name == "os.RemoveAll"
		if mayHaveFailed && !cleansUp {
			return true
		}
		mayHaveFailed = true
	}
	return false
}

// calledName returns the function of a call as it is written, or "" for another expression.
func calledName(e ast.Expr) string {
	call, isCall := e.(*ast.CallExpr)
	if !isCall {
		return ""
	}
	return types.ExprString(call.Fun)
}

func TestFoldedSteps(t *testing.T) {
	for code, want := range map[string]string{
		"if err := f(); err != nil {}":               "",
		"if a = a || b; a {}":                        hiddenEffect,
		"if a {} else if n++; n > 1 {}":              hiddenEffect,
		"if cancel(); a {}":                          hiddenEffect,
		"switch a = f(); {}":                         hiddenEffect,
		"_ = a && b && !c":                           "",
		"_ = a || f(b && c)":                         "",
		"_ = a || b && c":                            unnamedMix,
		"_ = (a || b) && c":                          unnamedMix,
		"_ = a && !(b || c)":                         unnamedMix,
		"_ = errors.Join(err, undo())":               "",
		"_ = errors.Join(use(f), f.Close())":         "",
		`_ = errors.Join(errors.New("no"), undo())`:  "",
		"_ = errors.Join(save(), n.start())":         joinedSteps,
		"_ = errors.Join(err, f.Close(), publish())": joinedSteps,
	} {
		got := strings.Join(foldedSteps(t, "package p; func _() { "+code+" }"), "\n")
		if strings.TrimPrefix(got, "1: ") != want {
			t.Errorf("%s: got %q, want %q", code, got, want)
		}
	}
}
