// Package document parses YAML and JSON into one kind of tree whose nodes remember where
// they were written, so that a problem found after translation and merging still points at
// the user's line. It knows nothing of any config format.
package document

import (
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Limits on a document. Nodes and text are counted with YAML aliases expanded.
const (
	MaxSize  = 16 << 20
	MaxDepth = 32
	MaxItems = 4096 // of one list or map
	MaxNodes = 100_000
)

// A Kind is the type of a node.
type Kind int

// The kinds. A Plain scalar is unquoted: the field that takes it decides on its type.
const (
	Null Kind = iota
	Plain
	String
	List
	Map
)

// A Node is a value. A nil *Node reads as an absent one.
type Node struct {
	At       Position // of its key, if it is in a map
	Kind     Kind
	Name     string // its key, if it is in a map
	Text     string
	Children []*Node
}

// Empty reports whether a node is absent, null, or a collection without elements.
func (n *Node) Empty() bool {
	if n == nil || n.Kind == Null {
		return true
	}
	return n.Kind >= List && len(n.Children) == 0
}

// Value returns the text of a scalar, or "".
func (n *Node) Value() string {
	if n.Empty() {
		return ""
	}
	return n.Text
}

// Get returns the value of a key, or nil if it is absent or null.
func (n *Node) Get(name string) *Node {
	if n == nil || n.Kind != Map {
		return nil
	}
	return lists.First(n.Children, func(child *Node) bool { return child.Name == name && child.Kind != Null })
}

// Take is Get, and removes the key.
func (n *Node) Take(name string) *Node {
	child := n.Get(name)
	if n != nil {
		n.Children = slices.DeleteFunc(n.Children, func(c *Node) bool { return c.Name == name })
	}
	return child
}

// Set stores a shallow copy of value under a key, unless value is nil, and returns n.
func (n *Node) Set(name string, value *Node) *Node {
	if value != nil {
		named := *value
		named.Name = name
		n.Take(name)
		n.Children = append(n.Children, &named)
	}
	return n
}

// Append adds values to the list at a dotted path below n, which it creates if needed.
func (n *Node) Append(path string, values ...*Node) {
	name, rest, nested := strings.Cut(path, ".")
	child := n.Get(name)
	if child == nil {
		child = &Node{At: n.At, Kind: List, Name: name}
		if nested {
			child.Kind = Map
		}
		n.Take(name)
		n.Children = append(n.Children, child)
	}
	if nested {
		child.Append(rest, values...)
	} else {
		child.Children = append(child.Children, values...)
	}
}

// NewMap returns an empty map at n's position.
func (n *Node) NewMap() *Node { return &Node{At: n.At, Kind: Map} }

// NewScalar returns a plain scalar at n's position.
func (n *Node) NewScalar(text string) *Node { return &Node{At: n.At, Kind: Plain, Text: text} }

// Items returns the elements of a list. Any other value is reported.
func (r *Report) Items(n *Node) []*Node {
	if !r.Expect(n, List) {
		return nil
	}
	return n.Children
}

// Expect reports whether n is present and of a kind; String stands for any scalar. A value
// of another kind is reported.
func (r *Report) Expect(n *Node, kind Kind) bool {
	if n == nil || n.Kind == Null {
		return false
	}
	if max(n.Kind, String) != kind {
		names := [...]string{Plain: "a single value", String: "a single value", List: "a list", Map: "a mapping"}
		r.Errorf(n.At, "expected %s, found %s", names[kind], names[n.Kind])
		return false
	}
	return true
}

// Text returns a scalar's text. Any other value is reported.
func (r *Report) Text(n *Node) string {
	r.Expect(n, String)
	return n.Value()
}

// Bool reads a boolean in any spelling of YAML 1.1. An absent one is false.
func (r *Report) Bool(n *Node) bool {
	if !r.Expect(n, String) {
		return false
	}
	switch strings.ToLower(n.Text) {
	case "true", "yes", "on", "y":
		return true
	case "false", "no", "off", "n":
	default:
		r.Errorf(n.At, "expected true or false, found %.40q", n.Text)
	}
	return false
}

// Int reads an integer: decimal, or with the prefix 0, 0o, 0x or 0b.
func (r *Report) Int(n *Node) int {
	if !r.Expect(n, String) {
		return 0
	}
	value, err := strconv.ParseInt(n.Text, 0, 64)
	if err != nil {
		r.Errorf(n.At, "expected an integer, found %.40q", n.Text)
		return 0
	}
	return int(value)
}
