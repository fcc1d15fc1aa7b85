package shell

import (
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

// changedElement returns the element that an expression such as count[key]++ changes, or nil. It also returns
// a copy of the expression in which elementName stands for the element.
func changedElement(x syntax.ArithmExpr) (element *syntax.ParamExp, scalar syntax.ArithmExpr) {
	var target syntax.ArithmExpr
	stand := wordOf(&syntax.Lit{Value: elementName})
	switch x := x.(type) {
	case *syntax.UnaryArithm:
		if x.Op == syntax.Inc || x.Op == syntax.Dec {
			target, scalar = x.X, &syntax.UnaryArithm{Op: x.Op, Post: x.Post, X: stand}
		}
	case *syntax.BinaryArithm:
		if x.Op == syntax.Assgn || x.Op == syntax.AddAssgn || x.Op == syntax.SubAssgn {
			target, scalar = x.X, &syntax.BinaryArithm{Op: x.Op, X: stand, Y: x.Y}
		}
	}
	if word, ok := target.(*syntax.Word); ok && len(word.Parts) == 1 {
		element, _ = word.Parts[0].(*syntax.ParamExp)
	}
	if element == nil || element.Index == nil || element.Dollar.IsValid() {
		return nil, nil
	}
	return element, scalar
}

const elementName = "_corebox_element"

// An elementEnviron shows the library's arithmetic one element as a variable. It would copy the array to change an element.
type elementEnviron struct {
	expand.WriteEnviron
	sh        *Shell
	name      string
	subscript syntax.ArithmExpr // already evaluated, because it may have effects
}

func (sh *Shell) newElementEnviron(element *syntax.ParamExp, others expand.WriteEnviron) (elementEnviron, error) {
	e := elementEnviron{WriteEnviron: others, sh: sh, name: element.Param.Value}
	if _, v := sh.vars.get(e.name).Resolve(environ{sh}); v.Kind == expand.Associative {
		key, err := sh.key(element.Index)
		e.subscript = quotedWord(key)
		return e, err
	}
	index, err := sh.arithmetic(element.Index)
	e.subscript = wordOf(&syntax.Lit{Value: strconv.Itoa(index)})
	return e, err
}

func (e elementEnviron) Get(name string) expand.Variable {
	if name != elementName {
		return e.WriteEnviron.Get(name)
	}
	p, _ := e.sh.lookup(e.name, e.subscript) // which only an evaluation can fail
	return stringVariable(strings.Join(p.values, ""))
}

func (e elementEnviron) Set(name string, v expand.Variable) error {
	if name != elementName {
		return e.WriteEnviron.Set(name, v)
	}
	return e.sh.setElement(e.name, e.subscript, v.Str)
}
