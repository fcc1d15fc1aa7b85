package document

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
)

func (p *parser) json() *Node {
	// Unmarshal knows the offset of a syntax error; the token reader does not.
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(p.text, new(json.RawMessage))); ok {
		p.stop(p.advance(int(syntax.Offset)-1), "invalid JSON: %v", syntax)
		return nil
	}
	decoder := json.NewDecoder(bytes.NewReader(p.text))
	decoder.UseNumber()
	return p.jsonNode(decoder, p.cursor, 0)
}

func (p *parser) token(d *json.Decoder) json.Token {
	token, err := d.Token()
	if err != nil {
		p.stop(p.cursor, "invalid JSON: %v", err)
	}
	return token
}

func (p *parser) jsonNode(d *json.Decoder, at Position, depth int) *Node {
	n := &Node{At: at}
	if !p.admit(at, depth, 0) {
		return n
	}
	switch token := p.token(d).(type) {
	case string:
		n.Kind, n.Text = String, token
	case json.Number, bool:
		n.Kind, n.Text = Plain, fmt.Sprint(token)
	case json.Delim:
		n.Kind = List
		if token == '{' {
			n.Kind = Map
		}
		for i := 0; !p.stopped && d.More(); i++ {
			start := p.advance(len(p.text) - len(bytes.TrimLeft(p.text[d.InputOffset():], ", \t\n")))
			name := strconv.Itoa(i)
			if n.Kind == Map {
				name, _ = p.token(d).(string)
			}
			child := p.jsonNode(d, at.child(name, start.Line, start.Column), depth+1)
			child.Name = name
			n.Children = append(n.Children, child)
		}
		p.token(d)
		p.unique(n, nil)
	}
	return p.checkLength(n)
}
