package jq

import (
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"slices"
)

// A Decoder reads values one after another.
type Decoder struct {
	json  *jsontext.Decoder
	order *Order
	// lastKeys has the keys of the latest object at each depth. The next one mostly has the same, and shares their memory.
	lastKeys [][]string
}

// NewDecoder returns a Decoder that tells order of the objects it reads.
func NewDecoder(r io.Reader, order *Order) *Decoder {
	return &Decoder{json: jsontext.NewDecoder(r, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)), order: order}
}

// Decode returns the next value, and io.EOF when there is none.
func (d *Decoder) Decode() (any, error) {
	value, err := d.value()
	syntax, isSyntax := errors.AsType[*jsontext.SyntacticError](err)
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return nil, errors.New("unexpected end of JSON input")
	case isSyntax:
		return nil, fmt.Errorf("%w, at byte %d", syntax.Err, syntax.ByteOffset+1)
	}
	return value, err
}

func (d *Decoder) value() (any, error) {
	token, err := d.json.ReadToken() // which allows 10,000 levels, as jq does
	if err != nil {
		return nil, err
	}
	switch token.Kind() {
	case '[':
		return d.list()
	case '{':
		return d.object()
	case '"':
		return token.String(), nil
	case '0':
		return json.Number(token.String()), nil
	case 'n':
		return nil, nil
	}
	return token.Bool(), nil
}

func (d *Decoder) list() ([]any, error) {
	list := []any{}
	for d.json.PeekKind() != ']' {
		item, err := d.value()
		if err != nil {
			return nil, err
		}
		list = append(list, item)
	}
	_, err := d.json.ReadToken()
	return list, err
}

func (d *Decoder) object() (map[string]any, error) {
	depth := d.json.StackDepth()
	for len(d.lastKeys) <= depth {
		d.lastKeys = append(d.lastKeys, nil)
	}
	value, last, keys := map[string]any{}, d.lastKeys[depth], make([]string, 0, 16)
	for d.json.PeekKind() != '}' {
		token, err := d.json.ReadToken()
		if err != nil {
			return nil, err
		}
		key := token.String()
		if len(keys) < len(last) && last[len(keys)] == key {
			key = last[len(keys)]
		}
		if _, twice := value[key]; !twice {
			keys = append(keys, key)
		}
		if value[key], err = d.value(); err != nil {
			return nil, err
		}
	}
	if !slices.Equal(keys, last) {
		d.lastKeys[depth] = append(make([]string, 0, len(keys)), keys...)
	}
	d.order.Note(value, d.lastKeys[depth])
	_, err := d.json.ReadToken()
	return value, err
}
