package shell

import (
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// arithmetic evaluates an expression; nil is 0. Expansions in it yield text, not operands
// (POSIX, 2.6.4): with x=1+2, $(($x*3)) is 7.
func (sh *Shell) arithmetic(x syntax.ArithmExpr) (int, error) {
	if x == nil {
		return 0, nil
	}
	e := operandExpansion{sh: sh}
	x = e.expand(x)
	if e.err != nil {
		return 0, e.err
	}
	if !e.changesSyntax {
		return sh.compute(x)
	}
	var text strings.Builder
	for _, part := range flatten(nil, x, " ") {
		text.WriteString(part.(*syntax.Lit).Value)
	}
	return sh.calculate(text.String())
}

// An operandExpansion expands the words of an expression, from left to right.
type operandExpansion struct {
	sh            *Shell
	changesSyntax bool // a result is neither a number nor a name, so the expression must be parsed again
	err           error
}

// expand copies only the nodes that change.
func (e *operandExpansion) expand(x syntax.ArithmExpr) syntax.ArithmExpr {
	switch x := x.(type) {
	case *syntax.Word:
		if x.Lit() != "" || elementIn(x) != nil || e.err != nil {
			return x
		}
		text, err := e.sh.text(wordOf(flatten(nil, x, " ")...), inQuotes)
		e.err = err
		e.changesSyntax = e.changesSyntax || !isNumber(text) && !syntax.ValidName(text)
		return wordOf(&syntax.Lit{Value: text})
	case *syntax.BinaryArithm:
		if left, right := e.expand(x.X), e.expand(x.Y); left != x.X || right != x.Y {
			return &syntax.BinaryArithm{Op: x.Op, X: left, Y: right}
		}
	case *syntax.ParenArithm:
		if inner := e.expand(x.X); inner != x.X {
			return &syntax.ParenArithm{X: inner}
		}
	case *syntax.UnaryArithm:
		if inner := e.expand(x.X); inner != x.X {
			return &syntax.UnaryArithm{Op: x.Op, Post: x.Post, X: inner}
		}
	}
	return x
}

// flatten appends the parts of the word that an expression was parsed from, with gap
// around its operators.
func flatten(parts []syntax.WordPart, x syntax.ArithmExpr, gap string) []syntax.WordPart {
	lit := func(s string) syntax.WordPart { return &syntax.Lit{Value: gap + s + gap} }
	switch x := x.(type) {
	case *syntax.Word:
		for _, part := range x.Parts {
			if pe, ok := part.(*syntax.ParamExp); ok && !pe.Dollar.IsValid() {
				part = lit(sourceText(pe)) // a[i] may be assigned to
			}
			parts = append(parts, part)
		}
	case *syntax.BinaryArithm:
		return flatten(append(flatten(parts, x.X, gap), lit(x.Op.String())), x.Y, gap)
	case *syntax.ParenArithm:
		return append(flatten(append(parts, lit("(")), x.X, gap), lit(")"))
	case *syntax.UnaryArithm:
		if x.Post {
			return append(flatten(parts, x.X, gap), lit(x.Op.String()))
		}
		return flatten(append(parts, lit(x.Op.String())), x.X, gap)
	}
	return parts
}

// letClause is `let` as the parser knows it: its operands are words, quotes and all.
func (sh *Shell) letClause(cm *syntax.LetClause) {
	args := make([]string, len(cm.Exprs))
	for i, x := range cm.Exprs {
		var err error
		if args[i], err = sh.text(wordOf(flatten(nil, x, " ")...), 0); err != nil {
			sh.fatalf(cm.Pos(), "%v", err)
			return
		}
	}
	sh.status = letBuiltin(sh, args)
}

func letBuiltin(sh *Shell, args []string) int {
	n := 0
	for _, arg := range args {
		var err error
		if n, err = sh.calculate(arg); err != nil {
			return min(sh.conditionError(syntax.Pos{}, err, false), 1)
		}
	}
	return truth(n != 0)
}
