// Package jq reads and prints the JSON values that the language of jq works on, which is
// that of github.com/itchyny/gojq. Objects there are Go maps, which forget the order of
// their keys; this package remembers it, so that what comes out is in the order of what
// went in. The applet jq uses it.
package jq

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/itchyny/gojq"
)

// An Order knows in which order keys are to be printed.
type Order struct {
	filter   string
	read     map[uintptr]object  // objects of the present input, by where they are in memory
	kept     map[uintptr]object  // those that stay
	literals map[string][]string // the keys of the filter's {...}, by the same keys sorted
	seen     map[string]int      // when a key was first read
}

type object struct {
	value map[string]any // keeps the memory from being used again
	keys  []string
}

// NewOrder returns an Order that knows nothing.
func NewOrder() *Order {
	return &Order{read: map[uintptr]object{}, kept: map[uintptr]object{}, literals: map[string][]string{}, seen: map[string]int{}}
}

// learn takes the order of keys that a filter constructs objects with.
func (o *Order) learn(filter *gojq.Query) {
	o.filter = filter.String()
	entry := []string{"key", "value"} // of to_entries
	o.literals[name(entry)] = entry
	walk(reflect.ValueOf(filter), func(node any) {
		if literal, ok := node.(*gojq.Object); ok {
			if keys := literalKeys(literal); keys != nil {
				o.literals[name(keys)] = keys
			}
		}
	})
}

// literalKeys returns nil when a key is computed.
func literalKeys(literal *gojq.Object) []string {
	var keys []string
	for _, pair := range literal.KeyVals {
		switch {
		case pair.Key != "":
			keys = append(keys, strings.TrimPrefix(pair.Key, "$"))
		case pair.KeyString != nil && pair.KeyString.Queries == nil:
			keys = append(keys, pair.KeyString.Str)
		default:
			return nil
		}
	}
	return keys
}

func name(keys []string) string {
	return strings.Join(slices.Sorted(slices.Values(keys)), "\x00")
}

// Note remembers the order of an object's keys.
func (o *Order) Note(value map[string]any, keys []string) {
	for _, key := range keys {
		if _, ok := o.seen[key]; !ok {
			o.seen[key] = len(o.seen)
		}
	}
	o.read[reflect.ValueOf(value).Pointer()] = object{value, keys}
}

// Keep makes the order of what was read so far last: it is of the filter's variables.
func (o *Order) Keep() {
	maps.Copy(o.kept, o.read)
	clear(o.seen)
	o.Forget()
}

// Forget is called before each input, so that the memory of those before can be freed.
func (o *Order) Forget() { clear(o.read) }

// Keys returns the keys of an object: in the order in which it was read, or in which the
// filter constructs such an object, or else in which the keys were read elsewhere.
func (o *Order) Keys(value map[string]any) []string {
	for _, known := range []map[uintptr]object{o.read, o.kept} {
		if object, ok := known[reflect.ValueOf(value).Pointer()]; ok {
			return object.keys
		}
	}
	keys := slices.Collect(maps.Keys(value))
	if literal, ok := o.literals[name(keys)]; ok {
		return literal
	}
	rank := func(key string) int {
		if n, ok := o.seen[key]; ok {
			return n
		}
		return len(o.seen) + 1 + strings.Index(o.filter, key)
	}
	slices.SortFunc(keys, func(a, b string) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), strings.Compare(a, b))
	})
	return keys
}
