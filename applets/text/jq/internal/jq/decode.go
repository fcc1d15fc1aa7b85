package jq

import (
	"encoding/json"
	"fmt"
	"io"
)

// A Decoder reads values one after another.
type Decoder struct {
	json  *json.Decoder
	order *Order
}

// NewDecoder returns a Decoder that tells order of the objects it reads.
func NewDecoder(r io.Reader, order *Order) *Decoder {
	d := json.NewDecoder(r)
	d.UseNumber()
	return &Decoder{d, order}
}

// Decode returns the next value, and io.EOF when there is none.
func (d *Decoder) Decode() (any, error) {
	return d.value(0)
}

const deepest = 10000 // levels, as in encoding/json and jq

func (d *Decoder) value(depth int) (any, error) {
	token, err := d.json.Token()
	if err != nil {
		if depth > 0 && err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return nil, err
	}
	if depth > deepest {
		return nil, fmt.Errorf("it has more than %d levels", deepest)
	}
	switch token {
	case json.Delim('['):
		list := []any{}
		for d.json.More() {
			item, err := d.value(depth + 1)
			if err != nil {
				return nil, err
			}
			list = append(list, item)
		}
		return list, d.end()
	case json.Delim('{'):
		value, keys := map[string]any{}, []string(nil)
		for d.json.More() {
			token, err := d.inner()
			if err != nil {
				return nil, err
			}
			key, ok := token.(string)
			if !ok {
				return nil, fmt.Errorf("an object key is not a string: %v", token)
			}
			item, err := d.value(depth + 1)
			if err != nil {
				return nil, err
			}
			if _, twice := value[key]; !twice {
				keys = append(keys, key)
			}
			value[key] = item
		}
		d.order.Note(value, keys)
		return value, d.end()
	}
	return token, nil
}

// end reads the delimiter behind a list or an object.
func (d *Decoder) end() error {
	_, err := d.inner()
	return err
}

// inner reads a token that has to be there.
func (d *Decoder) inner() (json.Token, error) {
	token, err := d.json.Token()
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return token, err
}
