package codec

import (
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
)

// A Format converts between the plain form of a type, which has one key for each field, and its stored form.
type Format struct {
	store func(*object) // from plain to stored
	load  func(*object) // from stored to plain
}

// Encode returns the stored form. It takes the value as a type without methods, because MarshalJSON calls it.
func (f Format) Encode[T any](plain T) ([]byte, error) {
	text, err := json.Marshal(plain)
	if err != nil {
		return nil, err
	}
	return convert(text, f.store)
}

// Decode undoes Encode.
func (f Format) Decode[T any](stored []byte, plain *T) error {
	text, err := convert(stored, f.load)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, plain)
}

func convert(text []byte, change func(*object)) ([]byte, error) {
	if jsontext.Value(text).Kind() == jsontext.KindNull {
		return text, nil
	}
	var o object
	if err := o.UnmarshalJSON(text); err != nil {
		return nil, err
	}
	change(&o)
	return o.MarshalJSON()
}

// Unknown has the keys of an object that this release does not know, in their order. As the last field of a struct,
// with the tag `json:",embed"`, it keeps them through a read, a change and a write.
type Unknown = jsontext.Value

// ErrLaterRelease says that some data needs an ability that this release lacks.
var ErrLaterRelease = errors.New("it needs a later release")

// CheckNeeds is for whoever is about to act on a value. A release that writes a key which nobody may ignore also names an
// ability under the key "needs". All abilities of this release are older than that key, so it lacks each that is named there.
func CheckNeeds(u Unknown) error {
	var later struct {
		Needs []string `json:"needs"`
	}
	if len(u) > 0 && json.Unmarshal(u, &later) != nil {
		return ErrLaterRelease
	}
	if len(later.Needs) > 0 {
		return fmt.Errorf("%w, which has the ability %.40q", ErrLaterRelease, later.Needs[0])
	}
	return nil
}
