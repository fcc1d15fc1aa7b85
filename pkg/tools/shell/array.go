package shell

import (
	"errors"
	"maps"
	"slices"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

// writable returns a variable whose elements may be changed in place, for setWritten. Subshells and other scopes can
// share the elements, so only the first of a row of changes has to copy them.
func (s *scope) writable(name string, v expand.Variable) expand.Variable {
	if s.unshared[name] {
		return v
	}
	return unshared(v)
}

func unshared(v expand.Variable) expand.Variable {
	v.List, v.Indexes, v.Map = slices.Clone(v.List), slices.Clone(v.Indexes), maps.Clone(v.Map)
	return v
}

// setWritten is setVar for a variable whose elements nothing else has.
func (sh *Shell) setWritten(s *scope, name string, v expand.Variable) error {
	if err := sh.setVar(s, name, v); err != nil || v.Kind == expand.String {
		return err
	}
	if s.unshared == nil {
		s.unshared = map[string]bool{}
	}
	s.unshared[name] = true
	return nil
}

// An array is the value of an indexed array. It has Indexes only if it has gaps.
type array expand.Variable

// arrayOf shares the elements of a variable. A string is the first element.
func arrayOf(v expand.Variable) array {
	a := array{Set: true, Kind: expand.Indexed, List: v.List, Indexes: v.Indexes}
	if v.Kind == expand.String && v.Set {
		a.List = []string{v.Str}
	}
	if a.List == nil {
		a.List = []string{}
	}
	return a
}

func (a *array) variable() expand.Variable { return expand.Variable(*a) }

// indexAt returns the index of the element at a place in the list.
func (a *array) indexAt(at int) int {
	if a.Indexes == nil {
		return at
	}
	return a.Indexes[at]
}

// next returns the index behind the last element.
func (a *array) next() int {
	if len(a.List) == 0 {
		return 0
	}
	return a.indexAt(len(a.List)-1) + 1
}

func (a *array) get(index int) string {
	if at, ok := locate(a.variable(), index); ok {
		return a.List[at]
	}
	return ""
}

func (a *array) put(index int, value string) {
	at, exists := locate(a.variable(), index)
	if exists {
		a.List[at] = value
		return
	}
	if a.Indexes != nil || index != at {
		a.Indexes = slices.Insert(a.indexes(), at, index)
	}
	a.List = slices.Insert(a.List, at, value)
}

func (a *array) remove(index int) {
	at, exists := locate(a.variable(), index)
	switch {
	case !exists:
	case a.Indexes == nil && at == len(a.List)-1:
		a.List = a.List[:at]
	case at == 0: // as in a queue
		a.Indexes, a.List = a.indexes()[1:], a.List[1:]
	default:
		a.Indexes = slices.Delete(a.indexes(), at, at+1)
		a.List = slices.Delete(a.List, at, at+1)
	}
}

func (a *array) indexes() []int {
	if a.Indexes != nil {
		return a.Indexes
	}
	all := make([]int, len(a.List))
	for i := range all {
		all[i] = i
	}
	return all
}

// index evaluates a subscript. A negative one counts from the end.
func (sh *Shell) index(x syntax.ArithmExpr, a *array) (int, error) {
	i, err := sh.arithmetic(x)
	if i < 0 {
		i += a.next()
	}
	if err == nil && i < 0 {
		err = errors.New("cannot use a subscript before the array's first element")
	}
	return i, err
}
