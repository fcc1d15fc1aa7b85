package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
)

// omissionsOf returns the changes by which code fails to act on a check: it skips a refusal, ignores
// the error of a step, or leaves out one part of a list, such as a match of a rule or a salt.
func omissionsOf(info *types.Info, e ast.Expr, stack []ast.Node) []change {
	t := info.Types[e]
	call, isCall := e.(*ast.CallExpr)
	switch {
	case t.Value != nil:
	case isBool(t.Type) && leadsToRefusal(info, e, stack):
		return []change{{open: "mutated(%d, ", close: ")", effects: []string{"skipped", ""}}}
	case isCall && isError(t.Type) && isStep(info, call, stack[len(stack)-1]):
		return []change{{open: "mutantZero(%d, ", close: ")", effects: []string{"ignored"}}}
	case isPartOfList(info, e, stack[len(stack)-1]):
		return []change{{open: "mutantZero(%d, ", close: ")", effects: []string{"left out"}}}
	}
	return nil
}

// leadsToRefusal reports whether a condition is by itself enough to return an error.
func leadsToRefusal(info *types.Info, e ast.Expr, stack []ast.Node) bool {
	if hasOperator(e, token.LOR) {
		return false
	}
	for hasOperator(stack[len(stack)-1], token.LOR) {
		stack = stack[:len(stack)-1]
	}
	passesErrorOn := types.ExprString(e) == "err != nil"
	switch branch := stack[len(stack)-1].(type) {
	case *ast.IfStmt:
		if passesErrorOn {
			return followsRefusal(info, branch, stack[len(stack)-2])
		}
		return returnsError(info, branch.Body.List)
	case *ast.CaseClause:
		return !passesErrorOn && returnsError(info, branch.Body)
	}
	return false
}

func returnsError(info *types.Info, body []ast.Stmt) bool {
	if len(body) == 0 {
		return false
	}
	last, returns := body[len(body)-1].(*ast.ReturnStmt)
	if !returns || len(last.Results) == 0 {
		return false
	}
	errorType := types.Universe.Lookup("error").Type().Underlying().(*types.Interface)
	return types.Implements(info.TypeOf(last.Results[len(last.Results)-1]), errorType)
}

// isStep excludes decoding, and the standard library's I/O, which few tests can make fail.
func isStep(info *types.Info, call *ast.CallExpr, parent ast.Node) bool {
	switch parent := parent.(type) {
	case *ast.DeferStmt, *ast.GoStmt, *ast.ExprStmt:
		return false
	case *ast.AssignStmt:
		if types.ExprString(parent.Lhs[0]) == "_" {
			return false
		}
	}
	if function, isFunction := info.TypeOf(call.Fun).(*types.Signature); isFunction && strings.Contains(function.String(), "format string") {
		return false // it only makes an error
	}
	name := callee(info, call)
	return !unobserved.MatchString(name) && (refusing.MatchString(name) || !plumbing.MatchString(name))
}

var plumbing = regexp.MustCompile(`^(os|io|bufio|net|syscall|encoding|archive|compress|path|golang.org/x/sys)[./]|\.Unmarshal$`)

// isPartOfList recognizes a slice among the variadic arguments of a call.
func isPartOfList(info *types.Info, e ast.Expr, parent ast.Node) bool {
	call, isArgument := parent.(*ast.CallExpr)
	_, isSlice := info.TypeOf(e).Underlying().(*types.Slice)
	if !isArgument || !isSlice || unobserved.MatchString(callee(info, call)) {
		return false
	}
	function, isFunction := info.TypeOf(call.Fun).(*types.Signature)
	return isFunction && function.Variadic() && slices.Index(call.Args, e) >= function.Params().Len()-1
}
