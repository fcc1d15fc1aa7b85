package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
)

// A condition is a boolean expression without && or ||.
type condition struct {
	ast.Expr
	onlyFalse bool // it tests for an error, and a mutant that makes one up would prove nothing
}

// conditions returns what a function decides by: the operands of && and ||, the conditions of if
// and case, and the comparisons that it returns. It leaves out the passing on of errors, unless
// they come from a function whose name says that it refuses things.
func conditions(function *ast.FuncDecl) []condition {
	var found []condition
	add := func(e ast.Expr) {
		if !isCompound(e) {
			found = append(found, condition{Expr: e, onlyFalse: types.ExprString(e) == "err != nil"})
		}
	}
	for node := range ast.Preorder(function) {
		switch node := node.(type) {
		case *ast.BinaryExpr:
			if isCompound(node) {
				add(node.X)
				add(node.Y)
			}
		case *ast.IfStmt:
			if !passesErrorOn(node) || refuses(node.Init) {
				add(node.Cond)
			}
		case *ast.SwitchStmt:
			for _, e := range caseConditions(node) {
				add(e)
			}
		case *ast.ReturnStmt:
			for _, e := range node.Results {
				if isComparison(e) {
					add(e)
				}
			}
		}
	}
	return found
}

func isCompound(e ast.Expr) bool { return hasOperator(e, token.LAND, token.LOR) }

func isComparison(e ast.Expr) bool {
	return hasOperator(e, token.EQL, token.NEQ, token.LSS, token.LEQ, token.GTR, token.GEQ)
}

func hasOperator(e ast.Expr, operators ...token.Token) bool {
	binary, isBinary := ast.Unparen(e).(*ast.BinaryExpr)
	return isBinary && slices.Contains(operators, binary.Op)
}

func caseConditions(s *ast.SwitchStmt) (list []ast.Expr) {
	if s.Tag != nil {
		return nil
	}
	for _, clause := range s.Body.List {
		list = append(list, clause.(*ast.CaseClause).List...)
	}
	return list
}

// passesErrorOn recognizes `if err != nil { return ..., err }`.
func passesErrorOn(s *ast.IfStmt) bool {
	if types.ExprString(s.Cond) != "err != nil" || len(s.Body.List) != 1 {
		return false
	}
	exit, returns := s.Body.List[0].(*ast.ReturnStmt)
	return returns && len(exit.Results) > 0 && types.ExprString(exit.Results[len(exit.Results)-1]) == "err"
}

func refuses(header ast.Stmt) bool {
	assignment, assigns := header.(*ast.AssignStmt)
	if !assigns {
		return false
	}
	call, calls := assignment.Rhs[0].(*ast.CallExpr)
	return calls && regexp.MustCompile(`(?i)check|verify|valid|spend|unlock|survives`).MatchString(types.ExprString(call.Fun))
}
