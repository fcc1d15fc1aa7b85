package shell

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

// A parameter is what $name, ${name[i]} or $@ refers to.
type parameter struct {
	name      string
	subscript syntax.ArithmExpr // of one element
	values    []string          // none if it is unset; shared with the variable
	list      string            // "@" or "*" for all elements, else empty
	variable  expand.Variable
}

// parseParameter parses what stands between ${ and }.
func parseParameter(text string) (*syntax.ParamExp, error) {
	word, err := syntax.NewParser().Document(strings.NewReader("${" + parsable(text, true) + "}"))
	if err == nil && len(word.Parts) == 1 {
		if pe, ok := word.Parts[0].(*syntax.ParamExp); ok && pe.Param != nil {
			return pe, nil
		}
	}
	return nil, fmt.Errorf("cannot use %q as a variable's name", text)
}

// parseReference parses name or name[subscript].
func parseReference(text string) (name string, subscript syntax.ArithmExpr, err error) {
	if syntax.ValidName(text) {
		return text, nil, nil
	}
	pe, err := parseParameter(text)
	if err != nil || pe.Exp != nil || pe.Repl != nil || pe.Slice != nil || pe.Excl || pe.Length {
		return "", nil, fmt.Errorf("cannot use %q as a variable's name", text)
	}
	return pe.Param.Value, pe.Index, nil
}

func (sh *Shell) lookupReference(text string) (parameter, error) {
	name, subscript, err := parseReference(text)
	if err != nil {
		return parameter{}, err
	}
	return sh.lookup(name, subscript)
}

func (sh *Shell) lookup(name string, subscript syntax.ArithmExpr) (parameter, error) {
	if name == "@" || name == "*" {
		return parameter{name: name, list: name, values: sh.params}, nil
	}
	_, v := environ{sh}.Get(name).Resolve(environ{sh})
	if v.Kind == expand.String && v.Set {
		v.List = []string{v.Str}
	}
	p := parameter{name: name, subscript: subscript, variable: v}
	if word, ok := subscript.(*syntax.Word); ok && (word.Lit() == "@" || word.Lit() == "*") {
		p.list, p.values = word.Lit(), v.List
		for _, key := range sortedKeys(v.Map) {
			p.values = append(p.values, v.Map[key])
		}
		return p, nil
	}
	if v.Kind == expand.Associative {
		key, err := sh.key(subscript)
		if value, ok := v.Map[key]; ok {
			p.values = []string{value}
		}
		return p, err
	}
	i, err := sh.arithmetic(subscript)
	if at, ok := locate(v, i); ok {
		p.values = v.List[at : at+1]
	}
	return p, err
}

// locate finds an index in the list of an array, or else the place of the next element.
// A negative index counts from the end.
func locate(v expand.Variable, index int) (at int, ok bool) {
	if n := len(v.Indexes); index < 0 && n > 0 {
		index += v.Indexes[n-1] + 1
	} else if index < 0 {
		index += len(v.List)
	}
	switch {
	case index < 0:
		return len(v.List), false
	case v.Indexes != nil:
		return slices.BinarySearch(v.Indexes, index)
	}
	return min(index, len(v.List)), index < len(v.List)
}

// resolve finds the parameter of an expansion, through the forms that begin with "!".
func (sh *Shell) resolve(pe *syntax.ParamExp) (parameter, error) {
	if pe.Param == nil {
		return parameter{}, errors.New("cannot expand a parameter without a name")
	}
	p, err := sh.lookup(pe.Param.Value, pe.Index)
	switch {
	case err != nil || !pe.Excl:
	case pe.Names != 0:
		names, vars := sh.vars.all()
		p.list = pe.Names.String()
		p.values = slices.DeleteFunc(names, func(name string) bool { return !vars[name].Set || !strings.HasPrefix(name, p.name) })
	case p.list != "" && pe.Index != nil:
		p.values = sortedKeys(p.variable.Map)
		elements := arrayOf(p.variable)
		for _, i := range elements.indexes() {
			p.values = append(p.values, strconv.Itoa(i))
		}
	case sh.vars.get(p.name).Kind == expand.NameRef:
		p.values = []string{sh.vars.get(p.name).Str}
	case len(p.values) > 0 || syntax.ValidName(p.name):
		return sh.lookupReference(strings.Join(p.values, " "))
	}
	return p, err
}

// parameter expands $name and ${...} (POSIX, 2.6.2).
func (e *expansion) parameter(pe *syntax.ParamExp, at position) error {
	if count, ok := e.sh.countOfKeys(pe); ok {
		e.add(strconv.Itoa(count), at.result())
		return nil
	}
	p, err := e.sh.resolve(pe)
	if err != nil {
		return err
	}
	if pe.Exp != nil && strings.ContainsAny(pe.Exp.Op.String(), "-+=?") {
		return e.conditional(p, pe.Exp, at)
	}
	if len(p.values) == 0 && p.list == "" && e.sh.opts[nounset] && (!pe.Length || !p.variable.Set) {
		return fmt.Errorf("%s: unbound variable", p.name)
	}
	switch {
	case pe.Length && p.list != "":
		p = parameter{values: []string{strconv.Itoa(len(p.values))}}
	case pe.Length:
		p.values = []string{strconv.Itoa(e.sh.cursor.Count(strings.Join(p.values, "")))}
	case pe.Slice != nil:
		p.values, err = e.sh.slice(p, pe.Slice)
	case len(p.values) == 0:
	case pe.Repl != nil && pe.Rbrace.Offset()-pe.Param.End().Offset() == uint(len("//")) && pe.Repl.All: // no pattern
	case pe.Repl != nil:
		p.values, err = e.sh.replaceIn(p.values, pe.Repl)
	case pe.Exp != nil:
		p.values, err = e.sh.transform(p, pe.Exp)
	}
	e.values(p, at)
	return err
}

// countOfKeys is ${#name[@]} for an associative array, whose values resolve would sort.
func (sh *Shell) countOfKeys(pe *syntax.ParamExp) (count int, ok bool) {
	word, isWord := pe.Index.(*syntax.Word)
	if !pe.Length || !isWord || word.Lit() != "@" && word.Lit() != "*" {
		return 0, false
	}
	_, v := sh.vars.get(pe.Param.Value).Resolve(environ{sh})
	return len(v.Map), v.Map != nil
}

func (e *expansion) values(p parameter, at position) {
	between := piece{" ", boundaryPiece}
	if p.list == "*" {
		if between.text = firstCharacter(e.sh.separators()); at&inQuotes != 0 {
			between.kind = quotedPiece
		}
	}
	e.emptyList = e.emptyList || p.list == "@" && len(p.values) == 0 && at&inOperand == 0
	for i, value := range p.values {
		if i > 0 {
			e.add(between.text, between.kind)
		}
		e.add(value, at.result())
	}
}

// conditional expands ${x-word} and its kin. The word is expanded only if it is used.
func (e *expansion) conditional(p parameter, exp *syntax.Expansion, at position) error {
	op, orEmpty := strings.CutPrefix(exp.Op.String(), ":")
	between := " "
	if p.list == "*" && at&inQuotes != 0 {
		between = firstCharacter(e.sh.separators())
	}
	missing := len(p.values) == 0 || orEmpty && strings.Join(p.values, between) == ""
	if missing == (op == "+") {
		e.values(p, at)
		return nil
	}
	if op == "+" || op == "-" {
		if exp.Word == nil {
			return nil
		}
		return e.parts(exp.Word.Parts, at|inOperand)
	}
	text, err := e.sh.text(exp.Word, at|inOperand)
	switch {
	case err != nil:
		return err
	case op == "?":
		return fmt.Errorf("%s: %s", p.name, cmp.Or(text, "parameter is empty or not set"))
	}
	e.add(text, at.result())
	return e.sh.setElement(p.name, p.subscript, text)
}
