package render

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"text/template"
	"text/template/parse"
)

// Lint returns the uses of fields that do not exist, and the calls with a wrong number of
// arguments. An execution finds only those that it reaches, so a mistake in the loop over a service
// would otherwise appear with the service's first instance. An invalid template has none: see Check.
func Lint(name, text string) []string {
	f := &functions{}
	t, err := parseBounded(name, text, f)
	if err != nil || t.Tree == nil {
		return nil
	}
	l := linter{tree: t.Tree, functions: f.table()}
	l.list(t.Root, scope{".": reflect.TypeFor[struct{}]()})
	return l.mistakes
}

// A linter infers types. A nil type is unknown, and nothing is wrong with it.
type linter struct {
	tree      *parse.Tree
	functions template.FuncMap
	mistakes  []string
}

// A scope has the types of the dot and of the variables.
type scope map[string]reflect.Type

func (l *linter) report(at parse.Node, format string, args ...any) {
	position, _ := l.tree.ErrorContext(at)
	l.mistakes = append(l.mistakes, position+": "+fmt.Sprintf(format, args...))
}

func (l *linter) list(list *parse.ListNode, s scope) {
	if list == nil {
		return
	}
	for _, node := range list.Nodes {
		switch n := node.(type) {
		case *parse.ActionNode:
			l.pipeline(n.Pipe, s)
		case *parse.IfNode:
			l.branch(&n.BranchNode, s)
		case *parse.WithNode:
			l.branch(&n.BranchNode, s)
		case *parse.RangeNode:
			l.branch(&n.BranchNode, s)
		}
	}
}

func (l *linter) branch(n *parse.BranchNode, outer scope) {
	otherwise := maps.Clone(outer)
	value := l.pipeline(n.Pipe, otherwise)
	body := maps.Clone(otherwise)
	if n.NodeType == parse.NodeRange {
		value = elementOf(value)
		for i, variable := range n.Pipe.Decl {
			body[variable.Ident[0]] = nil
			if i == len(n.Pipe.Decl)-1 {
				body[variable.Ident[0]] = value
			}
		}
	}
	if n.NodeType != parse.NodeIf {
		body["."] = value
	}
	l.list(n.List, body)
	l.list(n.ElseList, otherwise)
	for name := range outer { // a branch may have assigned a value of another type
		if name != "." && !sameIn(name, outer, body, otherwise) {
			outer[name] = nil
		}
	}
}

func sameIn(name string, a, b, c scope) bool { return a[name] == b[name] && a[name] == c[name] }

func elementOf(t reflect.Type) reflect.Type {
	if t == nil || !slices.Contains([]reflect.Kind{reflect.Slice, reflect.Map}, t.Kind()) {
		return nil
	}
	return t.Elem()
}

func (l *linter) pipeline(pipe *parse.PipeNode, s scope) (value reflect.Type) {
	for i, command := range pipe.Cmds {
		for _, argument := range command.Args[1:] {
			l.operand(argument, 0, s)
		}
		piped := min(i, 1)
		value = l.operand(command.Args[0], len(command.Args)-1+piped, s)
	}
	for _, variable := range pipe.Decl {
		s[variable.Ident[0]] = value
	}
	return value
}

func (l *linter) operand(node parse.Node, arguments int, s scope) reflect.Type {
	switch n := node.(type) {
	case *parse.DotNode:
		return s["."]
	case *parse.FieldNode:
		return l.fields(n, s["."], n.Ident)
	case *parse.VariableNode:
		return l.fields(n, s[n.Ident[0]], n.Ident[1:])
	case *parse.ChainNode:
		return l.fields(n, l.operand(n.Node, 0, s), n.Field)
	case *parse.PipeNode:
		return l.pipeline(n, s)
	case *parse.IdentifierNode:
		function := reflect.TypeOf(l.functions[n.Ident])
		if function == nil { // one of text/template's own
			return nil
		}
		if !function.IsVariadic() && function.NumIn() != arguments {
			l.report(n, "%s takes %d argument(s), not %d", n.Ident, function.NumIn(), arguments)
		}
		return function.Out(0)
	}
	return nil
}

func (l *linter) fields(at parse.Node, t reflect.Type, names []string) reflect.Type {
	for _, name := range names {
		if t == nil || t.Kind() == reflect.Map {
			t = elementOf(t)
			continue
		}
		members := membersOf(t)
		next, exists := members[name]
		switch {
		case exists:
		case t.Kind() == reflect.String:
			l.report(at, "there is no field %s: the value is a string, so use it as it is, as in {{.}}", name)
		case len(members) == 0:
			l.report(at, "there is no field %s: the value has no fields", name)
		default:
			l.report(at, "there is no field %s: use one of %s", name, strings.Join(slices.Sorted(maps.Keys(members)), ", "))
		}
		t = next
	}
	return t
}

// membersOf returns the types of what a template can select from a value.
func membersOf(t reflect.Type) map[string]reflect.Type {
	members := map[string]reflect.Type{}
	if t.Kind() == reflect.Struct {
		for field := range t.Fields() {
			if field.IsExported() {
				members[field.Name] = field.Type
			}
		}
	}
	for method := range t.Methods() {
		if method.Type.NumOut() > 0 {
			members[method.Name] = method.Type.Out(0)
		}
	}
	return members
}
