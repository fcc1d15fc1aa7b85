package shell

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

func stringVariable(s string) expand.Variable {
	return expand.Variable{Set: true, Kind: expand.String, Str: s}
}

// assignAll makes the assignments of a simple command; temporary ones are exported and go
// to the innermost scope. An error ends a script.
func (sh *Shell) assignAll(list []*syntax.Assign, temporary bool) bool {
	for _, as := range list {
		if err := sh.assign(as, temporary); err != nil {
			sh.fatalf(as.Pos(), "%v", err)
			return false
		}
	}
	return true
}

func (sh *Shell) assign(as *syntax.Assign, temporary bool) error {
	name := as.Name.Value
	if target, _ := sh.vars.get(name).Resolve(environ{sh}); target != "" {
		name = target
	}
	old := sh.vars.get(name)
	into := sh.vars
	if !temporary {
		into = into.owner(name)
	}
	v, err := sh.assigned(into.writable(name, old), as, sh.vars.conversion(name))
	if err != nil {
		return err
	}
	v.Exported = temporary || old.Exported
	if temporary && name == "SECONDS" { // for the command alone: the shell's own count goes on
		into.set(name, v)
		return nil
	}
	return sh.setWritten(into, name, v)
}

// assigned returns what a variable becomes by x=y, x+=y, x[i]=y or x=(...). It may change the elements of old.
func (sh *Shell) assigned(old expand.Variable, as *syntax.Assign, conversion rune) (expand.Variable, error) {
	if as.Array != nil && as.Index != nil {
		return old, errors.New("cannot assign a list to an element of an array")
	}
	if as.Array != nil {
		return sh.assignedArray(old, as)
	}
	value, err := sh.text(as.Value, inAssignment)
	if err != nil {
		return old, err
	}
	after := func(before string) (string, error) {
		if !as.Append {
			before = ""
		}
		return sh.converted(before, value, conversion)
	}
	switch {
	case as.Index == nil && old.Kind != expand.Indexed && old.Kind != expand.Associative:
		value, err = after(old.Str)
		return stringVariable(value), err
	case old.Kind == expand.Associative:
		key := "0"
		if as.Index != nil {
			if key, err = sh.key(as.Index); err != nil {
				return old, err
			}
		}
		m := old.Map
		if m == nil {
			m = map[string]string{}
		}
		if value, err = after(m[key]); err != nil {
			return old, err
		}
		m[key] = value
		return expand.Variable{Set: true, Kind: expand.Associative, Map: m}, nil
	}
	elements, at := arrayOf(old), 0
	if as.Index != nil {
		if at, err = sh.index(as.Index, &elements); err != nil {
			return old, err
		}
	}
	if value, err = after(elements.get(at)); err != nil {
		return old, err
	}
	elements.put(at, value)
	return elements.variable(), nil
}

// converted adds value to before, as declare -i, -l or -u says.
func (sh *Shell) converted(before, value string, conversion rune) (string, error) {
	switch conversion {
	case 'i':
		a, errA := sh.calculate(before)
		b, errB := sh.calculate(value)
		return strconv.Itoa(a + b), errors.Join(errA, errB)
	case 'l':
		value = changeCase(value, nil, true, strings.ToLower)
	case 'u':
		value = changeCase(value, nil, true, strings.ToUpper)
	}
	return sh.joiner.Join(before, value), nil
}

// key is the subscript of an associative array: a word, not a calculation.
func (sh *Shell) key(x syntax.ArithmExpr) (string, error) {
	if x == nil {
		return "0", nil
	}
	return sh.text(wordOf(flatten(nil, x, "")...), 0)
}

func (sh *Shell) assignedArray(old expand.Variable, as *syntax.Assign) (expand.Variable, error) {
	if old.Kind == expand.Associative {
		m := map[string]string{}
		if as.Append && old.Map != nil {
			m = old.Map
		}
		for _, e := range as.Array.Elems {
			if e.Index == nil {
				return old, errors.New("cannot fill an associative array without keys: write ([key]=value)")
			}
			key, err := sh.key(e.Index)
			if err != nil {
				return old, err
			}
			value, err := sh.text(e.Value, inAssignment)
			if err != nil {
				return old, err
			}
			m[key] = value
		}
		return expand.Variable{Set: true, Kind: expand.Associative, Map: m}, nil
	}
	elements := arrayOf(expand.Variable{})
	hasSubscript := func(e *syntax.ArrayElem) bool { return e.Index != nil }
	if as.Append && slices.ContainsFunc(as.Array.Elems, hasSubscript) {
		elements = arrayOf(unshared(old)) // the later words must see the earlier elements
	} else if as.Append {
		elements = arrayOf(old)
	}
	next := elements.next()
	for _, e := range as.Array.Elems {
		var values []string
		var err error
		if e.Index != nil {
			if next, err = sh.index(e.Index, &elements); err != nil {
				return old, err
			}
			var value string
			value, err = sh.text(e.Value, inAssignment)
			values = []string{value}
		} else {
			values, err = sh.fields([]*syntax.Word{e.Value})
		}
		if err != nil {
			return old, err
		}
		for _, value := range values {
			elements.put(next, value)
			next++
		}
	}
	return elements.variable(), nil
}
