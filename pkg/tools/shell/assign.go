package shell

import (
	"errors"
	"maps"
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
	v, err := sh.assigned(old, as, sh.vars.conversion(name))
	if err != nil {
		return err
	}
	v.Exported = temporary || old.Exported
	into := sh.vars
	if !temporary {
		into = into.owner(name)
	}
	if temporary && name == "SECONDS" { // for the command alone: the shell's own count goes on
		into.set(name, v)
		return nil
	}
	return sh.setVar(into, name, v)
}

// assigned returns what a variable becomes by x=y, x+=y, x[i]=y or x=(...).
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
		m := maps.Clone(old.Map)
		if m == nil {
			m = map[string]string{}
		}
		m[key], err = after(m[key])
		return expand.Variable{Set: true, Kind: expand.Associative, Map: m}, err
	}
	elements, at := elementsOf(old), 0
	if as.Index != nil {
		if at, err = sh.index(as.Index, elements); err != nil {
			return old, err
		}
	}
	elements[at], err = after(elements[at])
	return indexed(elements), err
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
	return before + value, nil
}

// key is the subscript of an associative array: a word, not a calculation.
func (sh *Shell) key(x syntax.ArithmExpr) (string, error) {
	if x == nil {
		return "0", nil
	}
	return sh.text(wordOf(flatten(nil, x, "")...), 0)
}

func (sh *Shell) index(x syntax.ArithmExpr, elements map[int]string) (int, error) {
	i, err := sh.arithmetic(x)
	if i < 0 && len(elements) > 0 { // from the end
		i += slices.Max(slices.Collect(maps.Keys(elements))) + 1
	}
	if err == nil && i < 0 {
		err = errors.New("cannot use a subscript before the array's first element")
	}
	return i, err
}

// elementsOf returns an indexed array by index; a string is its first element.
func elementsOf(v expand.Variable) map[int]string {
	elements := map[int]string{}
	if v.Kind == expand.String && v.Set {
		elements[0] = v.Str
	}
	for i, value := range v.List {
		if v.Indexes != nil {
			elements[v.Indexes[i]] = value
		} else {
			elements[i] = value
		}
	}
	return elements
}

func indexed(elements map[int]string) expand.Variable {
	v := expand.Variable{Set: true, Kind: expand.Indexed, List: []string{}}
	v.Indexes = slices.Sorted(maps.Keys(elements))
	for _, i := range v.Indexes {
		v.List = append(v.List, elements[i])
	}
	if n := len(v.Indexes); n == 0 || v.Indexes[n-1] == n-1 {
		v.Indexes = nil // dense
	}
	return v
}

func (sh *Shell) assignedArray(old expand.Variable, as *syntax.Assign) (expand.Variable, error) {
	if old.Kind == expand.Associative {
		m := map[string]string{}
		if as.Append {
			maps.Copy(m, old.Map)
		}
		for _, e := range as.Array.Elems {
			if e.Index == nil {
				return old, errors.New("cannot fill an associative array without keys: write ([key]=value)")
			}
			key, err := sh.key(e.Index)
			if err != nil {
				return old, err
			}
			if m[key], err = sh.text(e.Value, inAssignment); err != nil {
				return old, err
			}
		}
		return expand.Variable{Set: true, Kind: expand.Associative, Map: m}, nil
	}
	elements, next := map[int]string{}, 0
	if as.Append {
		elements = elementsOf(old)
		for i := range elements {
			next = max(next, i+1)
		}
	}
	for _, e := range as.Array.Elems {
		var values []string
		var err error
		if e.Index != nil {
			if next, err = sh.index(e.Index, elements); err != nil {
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
			elements[next] = value
			next++
		}
	}
	return indexed(elements), nil
}
