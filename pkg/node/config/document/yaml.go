package document

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

func (p *parser) yaml() *Node {
	root := &Node{At: p.cursor, Kind: Map}
	for decoder := yaml.NewDecoder(bytes.NewReader(p.text)); !p.stopped; {
		var doc yaml.Node
		at := p.cursor
		switch err := decoder.Decode(&doc); {
		case errors.Is(err, io.EOF):
			return root
		case err != nil:
			message := strings.TrimPrefix(err.Error(), "yaml: ")
			if _, err := fmt.Sscanf(message, "line %d:", &at.Line); err == nil {
				_, message, _ = strings.Cut(message, ": ")
			}
			p.stop(at, "invalid YAML: %s%s", message, syntaxHint(string(p.text), at.Line))
		case len(doc.Content) == 0 || doc.Content[0].Tag == "!!null":
		case !root.Empty():
			at.Line = doc.Line
			p.stop(at, "a second YAML document; a config is one document")
		default:
			root = p.yamlNode(doc.Content[0], at, 0)
		}
	}
	return nil
}

// syntaxHint names what copying and editing often leave in a file, and is hard to see. The
// parser may notice it a line late.
func syntaxHint(text string, failed int) string {
	number := 0
	for line := range strings.Lines(text) {
		number++
		if number < failed-1 || number > failed+1 {
			continue
		}
		switch content := strings.TrimLeft(line, " "); {
		case strings.HasPrefix(content, "```"):
			return "; remove the Markdown fence"
		case strings.HasPrefix(content, "\t"):
			return fmt.Sprintf("; line %d is indented with a tab", number)
		case strings.HasPrefix(content, "//"):
			return "; neither YAML nor JSON has // comments"
		case strings.Contains(content, "\u00a0"):
			return fmt.Sprintf("; line %d has a non-breaking space", number)
		}
	}
	return ""
}

func (p *parser) yamlNode(y *yaml.Node, at Position, depth int) *Node {
	if y.Kind == yaml.AliasNode {
		y = y.Alias
	}
	n := &Node{At: at}
	if !p.admit(at, depth, len(y.Value)) {
		return n
	}
	switch {
	case !strings.HasPrefix(y.ShortTag(), "!!"):
		p.Errorf(at, "the YAML tag %.40s is not supported", y.Tag)
	case y.Kind == yaml.SequenceNode:
		n.Kind = List
		for i, item := range y.Content {
			n.Children = append(n.Children, p.yamlNode(item, at.child(strconv.Itoa(i), item.Line, item.Column), depth+1))
		}
	case y.Kind == yaml.MappingNode:
		n.Kind = Map
		p.yamlMap(n, y, depth)
	case y.Tag == "!!null":
	case y.Tag == "!!binary":
		n.Kind = String
		if err := y.Decode(&n.Text); err != nil {
			p.Errorf(at, "invalid base64")
		}
	case y.Style == 0:
		n.Kind, n.Text = Plain, y.Value
	default:
		n.Kind, n.Text = String, y.Value
	}
	return p.checkLength(n)
}

func (p *parser) yamlMap(n *Node, y *yaml.Node, depth int) {
	var inherited []*Node
	for i := 0; i+1 < len(y.Content); i += 2 {
		key := y.Content[i]
		child := p.yamlNode(y.Content[i+1], n.At.child(key.Value, key.Line, key.Column), depth+1)
		if key.Tag != "!!merge" {
			child.Name = key.Value
			p.size += len(key.Value)
			n.Children = append(n.Children, child)
			continue
		}
		bases := []*Node{child}
		if child.Kind == List {
			bases = child.Children
		}
		for _, base := range bases {
			if p.Expect(base, Map) {
				inherited = append(inherited, base.Children...)
			}
		}
	}
	p.unique(n, inherited)
}
