// Package slicesx has the loops over slices that package slices lacks.
// Each function calls its callback in the order of the elements, and a result without elements is nil.
package slicesx

import "slices"

// Map returns what convert makes of each element.
func Map[E, R any](all []E, convert func(E) R) (results []R) {
	for _, e := range all {
		results = append(results, convert(e))
	}
	return results
}

// FlatMap concatenates what expand makes of each element.
func FlatMap[E, R any](all []E, expand func(E) []R) (results []R) {
	for _, e := range all {
		results = append(results, expand(e)...)
	}
	return results
}

// Filter returns a new slice with the elements that match.
func Filter[S ~[]E, E any](all S, matches func(E) bool) (some S) {
	for _, e := range all {
		if matches(e) {
			some = append(some, e)
		}
	}
	return some
}

// Find returns the first element that matches, or the zero value and false.
func Find[E any](all []E, matches func(E) bool) (first E, found bool) {
	if at := slices.IndexFunc(all, matches); at >= 0 {
		return all[at], true
	}
	return first, false
}

// First is Find for a caller to which the zero value means that none matches.
func First[E any](all []E, matches func(E) bool) E {
	first, _ := Find(all, matches)
	return first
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

// Count returns how many elements match.
func Count[E any](all []E, matches func(E) bool) (count int) {
	for _, e := range all {
		if matches(e) {
			count++
		}
	}
	return count
}
