// Package lists has the loops over slices that package slices lacks.
package lists

import (
	"cmp"
	"maps"
	"slices"
)

// Map returns the result of convert for each item, in order. It returns nil if there are no items.
func Map[From, To any](items []From, convert func(From) To) []To {
	converted := slices.Grow([]To(nil), len(items))
	for _, item := range items {
		converted = append(converted, convert(item))
	}
	return converted
}

// Find returns the first item that matches, or the zero value and false.
func Find[T any](items []T, matches func(T) bool) (first T, found bool) {
	if i := slices.IndexFunc(items, matches); i >= 0 {
		return items[i], true
	}
	return first, false
}

// First is Find for callers to whom the zero value means that no item matches.
func First[T any](items []T, matches func(T) bool) T {
	first, _ := Find(items, matches)
	return first
}

// Filter returns the items that match in a new slice, or nil if none does.
func Filter[S ~[]T, T any](items S, matches func(T) bool) (kept S) {
	for _, item := range items {
		if matches(item) {
			kept = append(kept, item)
		}
	}
	return kept
}

// Count returns how many items match.
func Count[T any](items []T, matches func(T) bool) (count int) {
	for _, item := range items {
		if matches(item) {
			count++
		}
	}
	return count
}

// InKeyOrder returns the values of a map, sorted by their keys. It returns nil for an empty map.
func InKeyOrder[Key cmp.Ordered, Value any](m map[Key]Value) []Value {
	return Map(slices.Sorted(maps.Keys(m)), func(key Key) Value { return m[key] })
}

// FlatMap concatenates what expand makes of each element.
func FlatMap[E, R any](all []E, expand func(E) []R) (results []R) {
	for _, e := range all {
		results = append(results, expand(e)...)
	}
	return results
}

// AppendNew appends each value that the slice does not have yet.
func AppendNew[S ~[]E, E comparable](all S, values ...E) S {
	for _, value := range values {
		if !slices.Contains(all, value) {
			all = append(all, value)
		}
	}
	return all
}
