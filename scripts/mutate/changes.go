package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
)

// A change wraps an expression in a call of a function of switch.go.txt.
type change struct {
	open, close string   // %d in open is the ID of the first mutant
	operator    string   // replaces that of a binary expression, unless it is empty
	effects     []string // names the mutants, by their IDs; "" is none
}

// changesOf returns the changes to an expression, the outermost first. stack has its ancestors.
func changesOf(info *types.Info, e ast.Expr, stack []ast.Node) (changes []change) {
	parent, t := stack[len(stack)-1], info.Types[e]
	if t.Value != nil {
		return flip(info, e, parent)
	}
	if isBool(t.Type) && isOperand(e, parent) && !isLogical(e) {
		changes = append(changes, force(info, e, stack))
	}
	switch e := e.(type) {
	case *ast.BinaryExpr:
		changes = append(changes, swap(e)...)
	case *ast.UnaryExpr:
		if e.Op == token.SUB && is(t.Type, types.IsInteger) {
			changes = append(changes, change{open: "mutantNegate(%d, ", close: ")", effects: []string{"positive"}})
		}
	case *ast.CallExpr:
		changes = append(changes, drop(info, e, parent)...)
	}
	return changes
}

func is(t types.Type, kind types.BasicInfo) bool {
	basic, isBasic := t.Underlying().(*types.Basic)
	return isBasic && basic.Info()&kind != 0
}

func isBool(t types.Type) bool {
	return t == types.Typ[types.Bool] || t == types.Typ[types.UntypedBool]
}

func isError(t types.Type) bool { return t == types.Universe.Lookup("error").Type() }

func hasOperator(n ast.Node, operators ...token.Token) bool {
	binary, isBinary := n.(*ast.BinaryExpr)
	return isBinary && slices.Contains(operators, binary.Op)
}

func isLogical(e ast.Expr) bool { return hasOperator(ast.Unparen(e), token.LAND, token.LOR) }

// isOperand reports whether a value decides a branch, or is stored or passed on.
func isOperand(e ast.Expr, parent ast.Node) bool {
	switch parent := parent.(type) {
	case *ast.IfStmt, *ast.ForStmt, *ast.CaseClause, *ast.ReturnStmt, *ast.CompositeLit, *ast.CallExpr:
		return true
	case *ast.BinaryExpr:
		return isLogical(parent)
	case *ast.KeyValueExpr:
		return parent.Value == e
	case *ast.AssignStmt:
		return slices.Contains(parent.Rhs, e)
	}
	return false
}

// force makes a boolean false, and true. A test for an error is only made false, since an invented
// error proves nothing. That is left out too if it passes on a failure of I/O, or if drop covers it.
func force(info *types.Info, e ast.Expr, stack []ast.Node) change {
	c := change{open: "mutated(%d, ", close: ")", effects: []string{"false", "true"}}
	if types.ExprString(e) != "err != nil" {
		return c
	}
	c.effects[1] = ""
	if branch, isIf := stack[len(stack)-1].(*ast.IfStmt); isIf && !followsRefusal(info, branch, stack[len(stack)-2]) {
		c.effects[0] = ""
	}
	return c
}

var refusing = regexp.MustCompile(`(?i)check|verify|valid|spend|unlock|unseal|authenticate|admit|permit`)

// followsRefusal recognizes `x, err := verify(...)` before or in the header of an if.
func followsRefusal(info *types.Info, branch *ast.IfStmt, parent ast.Node) bool {
	before := branch.Init
	if block, inBlock := parent.(*ast.BlockStmt); inBlock && before == nil {
		before = block.List[max(0, slices.Index(block.List, ast.Stmt(branch))-1)]
	}
	assignment, assigns := before.(*ast.AssignStmt)
	if !assigns {
		return false
	}
	call, calls := assignment.Rhs[0].(*ast.CallExpr)
	return calls && !isError(info.TypeOf(call)) && refusing.MatchString(types.ExprString(call.Fun))
}

// flip turns true into false and back, and gives a constant of an enumeration another value.
func flip(info *types.Info, e ast.Expr, parent ast.Node) []change {
	constant, isConstant := info.Uses[nameOf(e)].(*types.Const)
	if !isConstant || !isOperand(e, parent) {
		return nil
	}
	t := constant.Type()
	_, isNamed := t.(*types.Named)
	switch {
	case constant.Name() == "true" && isBool(info.TypeOf(e)):
		return []change{{open: "mutated(%d, ", close: ")", effects: []string{"false", ""}}}
	case constant.Name() == "false" && isBool(info.TypeOf(e)):
		return []change{{open: "mutated(%d, ", close: ")", effects: []string{"", "true"}}}
	case !isNamed || t.String() == "time.Duration":
		return nil
	case is(t, types.IsInteger):
		return []change{{open: "mutantNumber(%d, ", close: ")", effects: []string{"another"}}}
	case is(t, types.IsString):
		return []change{{open: "mutantText(%d, ", close: ")", effects: []string{"another"}}}
	}
	return nil
}

// nameOf returns the last name of x or x.y, or nil.
func nameOf(e ast.Expr) *ast.Ident {
	if selector, selects := e.(*ast.SelectorExpr); selects {
		return selector.Sel
	}
	name, _ := e.(*ast.Ident)
	return name
}

// swap exchanges < with <=, and > with >=. Tests that notice both results of force also notice
// the opposite comparison.
func swap(e *ast.BinaryExpr) []change {
	other, orders := map[token.Token]struct{ operator, tie string }{
		token.LSS: {"<=", "-1"}, token.LEQ: {"<", "1"}, token.GTR: {">=", "1"}, token.GEQ: {">", "-1"},
	}[e.Op]
	testsForEmpty := strings.HasPrefix(types.ExprString(e.X), "len(") && types.ExprString(e.Y) == "0"
	if !orders || testsForEmpty {
		return nil
	}
	return []change{{open: "(mutantCompare(%d, " + other.tie + ", ", operator: ",", close: ") " + e.Op.String() + " 0)", effects: []string{other.operator}}}
}

// unobserved matches the functions that only report, make errors, lock or release.
var unobserved = regexp.MustCompile(`^(fmt|log|errors|cmp|context|sync|github.com/sirupsen/logrus)\.|\.(Close|cancel|Stop|say|note|panic|recover|close)$`)

// drop leaves out a call that is a statement, or that returns only an error.
func drop(info *types.Info, call *ast.CallExpr, parent ast.Node) []change {
	if info.Types[call.Fun].IsType() || unobserved.MatchString(callee(info, call)) {
		return nil
	}
	switch parent.(type) {
	case *ast.DeferStmt, *ast.GoStmt:
		return nil
	case *ast.ExprStmt:
		return []change{{open: "mutantDo(%d, func() { ", close: " })", effects: []string{"dropped"}}}
	}
	if !isError(info.TypeOf(call)) {
		return nil
	}
	return []change{{open: "mutantTry(%d, func() error { return ", close: " })", effects: []string{"dropped"}}}
}

// callee returns PACKAGE.NAME, also for a method.
func callee(info *types.Info, call *ast.CallExpr) string {
	function := info.Uses[nameOf(call.Fun)]
	switch {
	case function == nil:
		return ""
	case function.Pkg() == nil:
		return "." + function.Name()
	}
	return function.Pkg().Path() + "." + function.Name()
}
