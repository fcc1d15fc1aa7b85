package recorddb

import (
	"bytes"
	"encoding/json"
	"slices"

	"go.etcd.io/bbolt"
)

type (
	object = map[string]json.RawMessage
	array  = []json.RawMessage
)

// Put stores a record. Fields of the stored one that T does not have are kept, at any
// depth, as long as the object around them exists. An undecodable record is replaced.
func Put[T any](bucket *bbolt.Bucket, key string, record T) error {
	next, err := json.Marshal(record)
	if err != nil {
		return err
	}
	var previous T
	if stored := bucket.Get([]byte(key)); json.Unmarshal(stored, &previous) == nil {
		known, err := json.Marshal(previous)
		if err != nil {
			return err
		}
		if next, err = merge(bytes.Clone(stored), known, next); err != nil {
			return err
		}
	}
	return bucket.Put([]byte(key), next)
}

// merge applies the change from known to next to stored. known is what is left of stored
// after decoding and encoding it; nil if that omits it.
func merge(stored, known, next []byte) ([]byte, error) {
	if bytes.Equal(stored, known) {
		return next, nil
	}
	if bytes.Equal(known, next) {
		return stored, nil
	}
	if s, n := as[object](stored), as[object](next); s != nil && n != nil {
		return mergeObjects(s, as[object](known), n)
	}
	if s, k, n := as[array](stored), as[array](known), as[array](next); len(s) == len(k) && n != nil {
		return mergeArrays(s, k, n)
	}
	return next, nil
}

func mergeObjects(stored, known, next object) (_ []byte, err error) {
	for key, value := range stored {
		if next[key] == nil && known[key] != nil {
			continue // deleted
		}
		if next[key], err = merge(value, known[key], next[key]); err != nil {
			return nil, err
		}
	}
	return json.Marshal(next)
}

// mergeArrays follows an unchanged element wherever it moves, and a changed one if it is
// in its old place in an array of the old length.
func mergeArrays(stored, known, next array) (_ []byte, err error) {
	index := func(a array, value []byte) int {
		return slices.IndexFunc(a, func(e json.RawMessage) bool { return bytes.Equal(e, value) })
	}
	merged := slices.Clone(next)
	for i, value := range next {
		from := index(known, value)
		if from < 0 && len(known) == len(next) && known[i] != nil && index(next, known[i]) < 0 {
			from = i
		}
		if from < 0 {
			continue
		}
		if merged[i], err = merge(stored[from], known[from], value); err != nil {
			return nil, err
		}
		known[from] = nil
	}
	return json.Marshal(merged)
}

// as returns nil if data is another kind of value.
func as[T object | array](data []byte) (value T) {
	if json.Unmarshal(data, &value) != nil {
		return nil
	}
	return value
}

// Salvage returns those top-level fields of an undecodable record that can be decoded. The
// result is incomplete and must never be stored.
func Salvage[T any](data []byte) T {
	var record T
	good := object{}
	for key, value := range as[object](data) {
		var attempt T
		good[key] = value
		if text, err := json.Marshal(good); err == nil && json.Unmarshal(text, &attempt) == nil {
			record = attempt
		} else {
			delete(good, key)
		}
	}
	return record
}
