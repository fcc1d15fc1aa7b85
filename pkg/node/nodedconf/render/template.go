// Package render expands templates over services, nodes and keys. It does no I/O: a Source
// supplies the data.
package render

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"text/template"
	"text/template/parse"

	"github.com/corebox-os/corebox/pkg/model/service"
)

// The limits of a template. They keep a mistake from stalling noded or filling its memory.
const (
	MaxSource = 64 << 10
	MaxOutput = 4 << 20
	maxSteps  = 1_000_000     // writes and loop iterations
	maxWork   = 8 * MaxOutput // bytes that functions return
)

// A Source supplies a template's data, all of one revision.
type Source interface {
	// Instances returns the instances of a service, or of all for "", sorted.
	Instances(name string) ([]service.Instance, error)
	Nodes() ([]Node, error)
	// Keys returns the key, or with prefix those that begin with it, sorted.
	Keys(key string, prefix bool) ([]Pair, error)
}

// A Pair is a key with its value.
type Pair struct{ Key, Value string }

// Expand parses and executes a template on the node self.
func Expand(name, text, self string, source Source) ([]byte, error) {
	f := &functions{source: source, self: self}
	t, err := parseBounded(name, text, f)
	if err != nil {
		return nil, err
	}
	var out output
	if err := t.Execute(&out, struct{}{}); err != nil {
		return nil, f.withoutSecrets(err, text)
	}
	return out.text.Bytes(), nil
}

// Check parses a template.
func Check(name, text string) error {
	_, err := parseBounded(name, text, &functions{})
	return err
}

func parseBounded(name, text string, f *functions) (*template.Template, error) {
	if len(text) > MaxSource {
		return nil, fmt.Errorf("the template is larger than %d KiB", MaxSource>>10)
	}
	t, err := template.New(name).Option("missingkey=error").Funcs(f.table()).Parse(strings.TrimPrefix(text, "\ufeff"))
	if err != nil || t.Tree == nil {
		return t, err
	}
	return t, countIterations(t.Root)
}

// countIterations makes every loop write at each iteration, if only nothing, so that output can
// count its steps. It rejects calls of templates, whose recursion is not a loop.
func countIterations(list *parse.ListNode) error {
	if list == nil {
		return nil
	}
	for _, node := range list.Nodes {
		var branch *parse.BranchNode
		switch n := node.(type) {
		case *parse.TemplateNode:
			return errors.New("the actions template and block are not supported")
		case *parse.IfNode:
			branch = &n.BranchNode
		case *parse.WithNode:
			branch = &n.BranchNode
		case *parse.RangeNode:
			branch = &n.BranchNode
			n.List.Nodes = append([]parse.Node{&parse.TextNode{NodeType: parse.NodeText, Pos: n.Pos}}, n.List.Nodes...)
		default:
			continue
		}
		if err := countIterations(branch.List); err != nil {
			return err
		}
		if err := countIterations(branch.ElseList); err != nil {
			return err
		}
	}
	return nil
}

type output struct {
	text  bytes.Buffer
	steps int
}

func (o *output) Write(p []byte) (int, error) {
	o.steps++
	if o.steps > maxSteps {
		return 0, fmt.Errorf("the template takes more than %d steps", maxSteps)
	}
	if o.text.Len()+len(p) > MaxOutput {
		return 0, fmt.Errorf("the output is larger than %d MiB", MaxOutput>>20)
	}
	return o.text.Write(p)
}
