// Package record writes keys and values as JSON, one object a line, and reads them back:
//
//	{"key":"/web/port","value":"8080"}
//	{"key":"/web/logo","value":"iVBORw0KGgo=","base64":true}
//
// People and other programs can read and change such a file, and it goes into any store.
// Revisions and leases stay behind; a snapshot has them.
package record

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"
)

// A Record is one key with its value.
type Record struct{ Key, Value []byte }

// line is a record in JSON. Base64 says that key and value, which are not both text, stand
// there in base64.
type line struct {
	Key    string `json:"key"`
	Value  string `json:"value"`
	Base64 bool   `json:"base64,omitempty"`
}

// Write writes a record as a line.
func Write(w io.Writer, r Record) error {
	l := line{Key: string(r.Key), Value: string(r.Value)}
	if !utf8.Valid(r.Key) || !utf8.Valid(r.Value) {
		l = line{base64.StdEncoding.EncodeToString(r.Key), base64.StdEncoding.EncodeToString(r.Value), true}
	}
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	return encoder.Encode(l)
}

// A Reader reads records.
type Reader struct {
	decoder *json.Decoder
	read    int
}

// NewReader returns a reader of what Write has written.
func NewReader(r io.Reader) *Reader {
	in := bufio.NewReader(r)
	if first, _, err := in.ReadRune(); err == nil && first != '\ufeff' { // editors on Windows write a byte order mark
		_ = in.UnreadRune() // cannot fail after ReadRune
	}
	return &Reader{decoder: json.NewDecoder(in)}
}

// Next returns the next record, or io.EOF.
func (r *Reader) Next() (Record, error) {
	var raw json.RawMessage
	if err := r.decoder.Decode(&raw); errors.Is(err, io.EOF) {
		return Record{}, io.EOF
	} else if err != nil {
		return Record{}, fmt.Errorf("cannot read record %d: %w", r.read+1, err)
	}
	r.read++
	l, err := parse(raw)
	if err != nil {
		return Record{}, fmt.Errorf("cannot read record %d: %w", r.read, err)
	}
	key, value := []byte(l.Key), []byte(l.Value)
	if l.Base64 {
		var keyErr, valueErr error
		key, keyErr = base64.StdEncoding.DecodeString(l.Key)
		value, valueErr = base64.StdEncoding.DecodeString(l.Value)
		if err := errors.Join(keyErr, valueErr); err != nil {
			return Record{}, fmt.Errorf("cannot read record %d: %w", r.read, err)
		}
	}
	if len(key) == 0 {
		return Record{}, fmt.Errorf("cannot read record %d: it has no key", r.read)
	}
	return Record{key, value}, nil
}
