package spec

import (
	"reflect"
	"strings"
	"text/template/parse"

	"github.com/docker/cli/templates"
	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// checkTag finds the mistakes that do not depend on a container: syntax, and unknown fields.
// The others show when a container is created.
func checkTag(c container.LogConfig) error {
	tag, err := templates.Parse(c.Config["tag"])
	if err != nil {
		return invalid("invalid log opt 'tag': %v", err)
	}
	if _, err := (LogSource{Config: c.Config}).Tag(); err == nil {
		return nil
	}
	for _, chain := range fieldsOf(tag.Root) {
		if !mayHave(reflect.TypeFor[tagData](), chain) {
			return invalid("invalid log opt 'tag': can't evaluate field %s", strings.Join(chain, "."))
		}
	}
	return nil
}

// fieldsOf returns a template's chains of fields. It leaves out the branches, which not every container takes.
func fieldsOf(node parse.Node) [][]string {
	var children []parse.Node
	switch n := node.(type) {
	case *parse.FieldNode:
		return [][]string{n.Ident}
	case *parse.VariableNode:
		if n.Ident[0] == "$" {
			return [][]string{n.Ident[1:]}
		}
	case *parse.ChainNode:
		return fieldsOf(n.Node)
	case *parse.ActionNode:
		return fieldsOf(n.Pipe)
	case *parse.IfNode:
		return fieldsOf(n.Pipe)
	case *parse.WithNode:
		return fieldsOf(n.Pipe)
	case *parse.RangeNode:
		return fieldsOf(n.Pipe)
	case *parse.ListNode:
		children = n.Nodes
	case *parse.PipeNode:
		for _, command := range n.Cmds {
			children = append(children, command.Args...)
		}
	}
	return lists.FlatMap(children, fieldsOf)
}

// mayHave follows a chain of fields as far as the first method or map.
func mayHave(t reflect.Type, chain []string) bool {
	if len(chain) == 0 || t.Kind() == reflect.Map {
		return true
	}
	if _, isMethod := t.MethodByName(chain[0]); isMethod {
		return true
	}
	if t.Kind() != reflect.Struct {
		return false
	}
	field, exists := t.FieldByName(chain[0])
	return exists && mayHave(field.Type, chain[1:])
}
