package codec

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"slices"
	"strings"
)

// An object is a JSON object that keeps the order of its keys and the bytes of their values, because digests cover both.
// It matches keys as encoding/json matches fields: case does not count, and the last of two wins.
// It keeps its first error, which MarshalJSON returns.
type object struct {
	members []member
	err     error
}

type member struct {
	key   string
	value jsontext.Value
}

func (o *object) UnmarshalJSON(text []byte) error {
	text = bytes.Clone(text) // the members outlive the caller's buffer
	in := jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if start, err := in.ReadToken(); err != nil || start.Kind() != jsontext.KindBeginObject {
		return cmp.Or(err, errors.New("expected a JSON object"))
	}
	for in.PeekKind() != jsontext.KindEndObject {
		token, err := in.ReadToken()
		if err != nil {
			return err
		}
		key := token.String()
		value, err := in.ReadValue()
		if err != nil {
			return err
		}
		end := int(in.InputOffset())
		o.members = append(o.members, member{key, text[end-len(value) : end]})
	}
	return nil
}

func (o object) MarshalJSON() ([]byte, error) {
	text := []byte{'{'}
	for i, m := range o.members {
		if i > 0 {
			text = append(text, ',')
		}
		text, _ = jsontext.AppendQuote(text, m.key) // it replaces invalid UTF-8
		text = append(append(text, ':'), m.value...)
	}
	return append(text, '}'), o.err
}

func (o *object) clone() *object { return &object{members: slices.Clone(o.members)} }

// index returns the position of a key, or -1.
func (o *object) index(key string) int {
	for i, m := range slices.Backward(o.members) {
		if strings.EqualFold(m.key, key) {
			return i
		}
	}
	return -1
}

func (o *object) has(key string) bool { return o.index(key) >= 0 }

// get returns the zero value if the key is missing.
func (o *object) get[T any](key string) (value T) {
	if i := o.index(key); i >= 0 {
		o.fail(json.Unmarshal(o.members[i].value, &value))
	}
	return value
}

// take is get, and deletes the key.
func (o *object) take[T any](key string) T {
	value := o.get[T](key)
	o.delete(key)
	return value
}

func (o *object) delete(key string) {
	o.members = slices.DeleteFunc(o.members, func(m member) bool { return strings.EqualFold(m.key, key) })
}

// set leaves a key in its position, and puts a new key last.
func (o *object) set[T any](key string, value T) { o.setText(key, o.encode(value)) }

func (o *object) setText(key string, value jsontext.Value) {
	if i := o.index(key); i >= 0 {
		o.members[i].value = value
		return
	}
	o.members = append(o.members, member{key, value})
}

func (o *object) insert[T any](at int, key string, value T) {
	o.members = slices.Insert(o.members, at, member{key, o.encode(value)})
}

// move gives the value of a key, if it has one, to a key of another object.
func (o *object) move(key string, to *object, as string) {
	if i := o.index(key); i >= 0 {
		value := o.members[i].value
		o.delete(key)
		to.setText(as, value)
	}
}

// sort orders the keys as encoding/json orders those of a map.
func (o *object) sort() {
	slices.SortStableFunc(o.members, func(a, b member) int { return cmp.Compare(a.key, b.key) })
}

func (o *object) encode[T any](value T) jsontext.Value {
	text, err := json.Marshal(value)
	o.fail(err)
	return text
}

func (o *object) fail(err error) { o.err = cmp.Or(o.err, err) }
