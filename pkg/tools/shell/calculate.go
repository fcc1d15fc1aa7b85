package shell

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

// This file evaluates expressions that have no expansions left. The library's evaluator would copy an array
// to change one element, and does not know set -u.

// deepestValue is how many variables' values may be expressions within each other, as in bash.
const deepestValue = 1024

// calculate evaluates text as an expression. An empty one is 0.
func (sh *Shell) calculate(text string) (int, error) {
	text = strings.TrimSpace(text)
	if text == "" || isNumber(text) {
		return parseNumber(cmp.Or(text, "0"))
	}
	if sh.calculating >= deepestValue {
		return 0, fmt.Errorf("%s: expression recursion level exceeded", text)
	}
	sh.calculating++
	defer func() { sh.calculating-- }()
	if syntax.ValidName(text) {
		return sh.valueOf(place{name: text})
	}
	x, err := syntax.NewParser().Arithmetic(strings.NewReader(parsable(text, false)))
	if err != nil || x == nil {
		return 0, fmt.Errorf("%s: arithmetic syntax error in expression", text)
	}
	return sh.compute(x)
}

// isNumber reports whether a text is one token that starts as a number does, such as -1, 0x1f or 2#101.
func isNumber(text string) bool {
	text = strings.TrimPrefix(text, "-")
	isForeign := func(c rune) bool {
		return (c < '0' || c > '9') && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && c != '#'
	}
	return text != "" && text[0] >= '0' && text[0] <= '9' && !strings.ContainsFunc(text, isForeign)
}

func parseNumber(text string) (int, error) {
	isOctal := len(text) > 1 && strings.HasPrefix(strings.TrimPrefix(text, "-"), "0")
	if n, err := strconv.Atoi(text); err == nil && !isOctal {
		return n, nil
	}
	return expand.Arithm(nil, wordOf(&syntax.SglQuoted{Value: text}))
}

func (sh *Shell) compute(x syntax.ArithmExpr) (int, error) {
	switch x := x.(type) {
	case *syntax.ParenArithm:
		return sh.compute(x.X)
	case *syntax.UnaryArithm:
		return sh.computeUnary(x)
	case *syntax.BinaryArithm:
		return sh.computeBinary(x)
	case *syntax.Word:
		if !isVariable(x) {
			return literalNumber(x)
		}
		p, err := sh.placeOf(x)
		if err != nil {
			return 0, err
		}
		return sh.valueOf(p)
	}
	return 0, errors.New("arithmetic syntax error in expression")
}

func literalNumber(word *syntax.Word) (int, error) {
	if word.Lit() == "" {
		return 0, fmt.Errorf("%s: arithmetic syntax error: operand expected", sourceText(word))
	}
	return parseNumber(word.Lit())
}

func (sh *Shell) computeUnary(x *syntax.UnaryArithm) (int, error) {
	if (x.Op == syntax.Inc || x.Op == syntax.Dec) && isVariable(x.X) {
		return sh.increment(x)
	}
	n, err := sh.compute(x.X)
	switch x.Op {
	case syntax.Not:
		return oneIf(n == 0), err
	case syntax.BitNegation:
		return ^n, err
	case syntax.Minus:
		return -n, err
	}
	return n, err // --5 has two signs
}

func (sh *Shell) increment(x *syntax.UnaryArithm) (int, error) {
	p, err := sh.placeOf(x.X)
	if err != nil {
		return 0, err
	}
	old, err := sh.valueOf(p)
	if err != nil {
		return 0, err
	}
	changed := old + 1
	if x.Op == syntax.Dec {
		changed = old - 1
	}
	err = sh.setElement(p.name, p.subscript, strconv.Itoa(changed))
	if x.Post {
		return old, err
	}
	return changed, err
}

func (sh *Shell) computeBinary(x *syntax.BinaryArithm) (int, error) {
	operator := x.Op.String()
	isComparison := x.Op == syntax.Eql || x.Op == syntax.Neq || x.Op == syntax.Leq || x.Op == syntax.Geq
	if before, ok := strings.CutSuffix(operator, "="); ok && !isComparison {
		return sh.computeAssignment(x, before)
	}
	left, err := sh.compute(x.X)
	switch {
	case err != nil, x.Op == syntax.AndArit && left == 0:
		return 0, err
	case x.Op == syntax.OrArit && left != 0:
		return 1, nil
	case x.Op == syntax.TernQuest && left != 0:
		return sh.compute(x.Y.(*syntax.BinaryArithm).X)
	case x.Op == syntax.TernQuest:
		return sh.compute(x.Y.(*syntax.BinaryArithm).Y)
	}
	right, err := sh.compute(x.Y)
	if err != nil {
		return 0, err
	}
	return operate(left, operator, right)
}

// computeAssignment is x = y if the operator is empty, and otherwise x += y or the like.
func (sh *Shell) computeAssignment(x *syntax.BinaryArithm, operator string) (int, error) {
	p, err := sh.placeOf(x.X)
	old := 0
	if err == nil && operator != "" {
		old, err = sh.valueOf(p)
	}
	if err != nil {
		return 0, err
	}
	n, err := sh.compute(x.Y)
	if err == nil && operator != "" {
		n, err = operate(old, operator, n)
	}
	if err != nil {
		return 0, err
	}
	return n, sh.setElement(p.name, p.subscript, strconv.Itoa(n))
}

// operate applies a binary operator. Results wrap around, as in bash.
func operate(x int, operator string, y int) (int, error) {
	switch operator {
	case "+":
		return x + y, nil
	case "-":
		return x - y, nil
	case "*":
		return x * y, nil
	case "/", "%":
		if y == 0 {
			return 0, errors.New("division by zero")
		}
		if operator == "%" {
			return x % y, nil
		}
		return x / y, nil
	case "**":
		return power(x, y)
	case "<<":
		return x << (y & 63), nil
	case ">>":
		return x >> (y & 63), nil
	case "&":
		return x & y, nil
	case "|":
		return x | y, nil
	case "^":
		return x ^ y, nil
	case "==", "!=":
		return oneIf((x == y) == (operator == "==")), nil
	case "<", ">=":
		return oneIf((x < y) == (operator == "<")), nil
	case ">", "<=":
		return oneIf((x > y) == (operator == ">")), nil
	case "&&", "||": // x has not decided
		return oneIf(y != 0), nil
	case ",":
		return y, nil
	}
	return 0, fmt.Errorf("cannot use the operator %s here", operator)
}

func power(base, exponent int) (int, error) {
	if exponent < 0 {
		return 0, errors.New("exponent less than 0")
	}
	result := 1
	for ; exponent > 0; exponent, base = exponent/2, base*base {
		if exponent%2 == 1 {
			result *= base
		}
	}
	return result, nil
}

func oneIf(holds bool) int { return 1 - truth(holds) }

// A place is a variable or an element. Its subscript is already evaluated, because that may have effects.
type place struct {
	name      string
	subscript syntax.ArithmExpr
}

// elementIn returns the a[i] that is all of a word, or nil.
func elementIn(word *syntax.Word) *syntax.ParamExp {
	if pe, ok := word.Parts[0].(*syntax.ParamExp); ok && len(word.Parts) == 1 && !pe.Dollar.IsValid() {
		return pe
	}
	return nil
}

func isVariable(x syntax.ArithmExpr) bool {
	word, ok := x.(*syntax.Word)
	return ok && (elementIn(word) != nil || syntax.ValidName(word.Lit()))
}

func (sh *Shell) placeOf(x syntax.ArithmExpr) (place, error) {
	if !isVariable(x) {
		return place{}, errors.New("attempted assignment to non-variable")
	}
	word := x.(*syntax.Word)
	element := elementIn(word)
	if element == nil {
		return place{name: word.Lit()}, nil
	}
	name := element.Param.Value
	if _, v := sh.vars.get(name).Resolve(environ{sh}); v.Kind == expand.Associative {
		key, err := sh.key(element.Index)
		return place{name, quotedWord(key)}, err
	}
	index, err := sh.arithmetic(element.Index)
	return place{name, wordOf(&syntax.Lit{Value: strconv.Itoa(index)})}, err
}

// valueOf evaluates what a place holds as an expression.
func (sh *Shell) valueOf(p place) (int, error) {
	_, v := environ{sh}.Get(p.name).Resolve(environ{sh})
	switch {
	case v.Kind == expand.String && p.subscript == nil:
		return sh.calculate(v.Str)
	case v.Kind == expand.Unknown && !v.Set && sh.opts[nounset]:
		return 0, expansionError{fmt.Errorf("%s: unbound variable", p.name)}
	}
	element, err := sh.lookup(p.name, p.subscript)
	if err != nil {
		return 0, err
	}
	return sh.calculate(strings.Join(element.values, ""))
}
