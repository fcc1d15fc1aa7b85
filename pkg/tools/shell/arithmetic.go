package shell

import (
	"fmt"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

// arithmetic evaluates an expression; nil is 0. Expansions in it yield text, not operands
// (POSIX, 2.6.4): with x=1+2, $(($x*3)) is 7.
func (sh *Shell) arithmetic(x syntax.ArithmExpr) (int, error) {
	if x == nil {
		return 0, nil
	}
	if isLiteral(x) {
		return sh.compute(x)
	}
	parts := flatten(nil, x, " ")
	if !slices.ContainsFunc(parts, func(part syntax.WordPart) bool { _, ok := part.(*syntax.Lit); return !ok }) {
		return sh.compute(x)
	}
	text, err := sh.text(wordOf(parts...), inQuotes)
	if err != nil {
		return 0, err
	}
	return sh.calculate(text)
}

// isLiteral reports whether an expression has only names and numbers.
func isLiteral(x syntax.ArithmExpr) bool {
	switch x := x.(type) {
	case *syntax.Word:
		return x.Lit() != ""
	case *syntax.BinaryArithm:
		return isLiteral(x.X) && isLiteral(x.Y)
	case *syntax.ParenArithm:
		return isLiteral(x.X)
	case *syntax.UnaryArithm:
		return isLiteral(x.X)
	}
	return false
}

// calculate evaluates text as an expression.
func (sh *Shell) calculate(text string) (int, error) {
	if strings.Contains(text, "[") {
		x, err := syntax.NewParser().Arithmetic(strings.NewReader(text))
		element, _ := changedElement(x)
		if err == nil && element != nil && int(x.End().Offset()) == len(strings.TrimRight(text, " ")) && !strings.ContainsAny(text, "$`") {
			return sh.compute(x)
		}
	}
	return sh.compute(wordOf(&syntax.SglQuoted{Value: text}))
}

func (sh *Shell) compute(x syntax.ArithmExpr) (int, error) {
	element, scalar := changedElement(x)
	if !sh.opts[nounset] && element == nil {
		return expand.Arithm(&sh.config, x)
	}
	config, env := sh.config, &watchedEnviron{environ: environ{sh}}
	config.Env = env
	if element != nil {
		var err error
		if config.Env, err = sh.newElementEnviron(element, env); err != nil {
			return 0, err
		}
		x = scalar
	}
	n, err := expand.Arithm(&config, x)
	for _, name := range env.missing {
		if sh.opts[nounset] && !assigns(x, name) {
			return 0, expansionError{fmt.Errorf("%s: unbound variable", name)}
		}
	}
	return n, err
}

// assigns reports whether an expression holds name=..., which does not read the variable.
func assigns(x syntax.ArithmExpr, name string) bool {
	found := false
	syntax.Walk(x, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.SglQuoted: // from calculate
			inner, err := syntax.NewParser().Arithmetic(strings.NewReader(n.Value))
			found = found || err == nil && inner != nil && assigns(inner, name)
		case *syntax.BinaryArithm:
			if target, ok := n.X.(*syntax.Word); ok && n.Op == syntax.Assgn {
				found = found || strings.HasPrefix(sourceText(target)+"[", name+"[")
			}
		}
		return !found
	})
	return found
}

// A watchedEnviron notes the unset variables that are read, for set -u.
type watchedEnviron struct {
	environ
	missing []string
}

func (e *watchedEnviron) Get(name string) expand.Variable {
	v := e.environ.Get(name)
	if !v.Set && v.Kind == expand.Unknown && name != "IFS" {
		e.missing = append(e.missing, name)
	}
	return v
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
