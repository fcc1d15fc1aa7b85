package awk

import (
	"slices"
	"strconv"
	"strings"
)

// A table is an array. The elements that split has made need neither a key nor a cell, until one of them is deleted.
type table struct {
	pieces []value          // the elements from 1 on, which are older than all cells
	cells  map[string]*cell // all other elements
	peak   int              // the most elements that cells has had
	serial int              // of the newest cell
}

func (t *table) length() int { return len(t.pieces) + len(t.cells) }

// empty drops a map that has been large, because clearing it would take as long at each later call.
func (t *table) empty() {
	const small = 256
	if t.peak > small {
		*t = table{}
	}
	clear(t.cells)
	t.pieces = t.pieces[:0]
}

// piece returns nil if the key is not that of a piece.
func (t *table) piece(key string) *value {
	if len(t.pieces) == 0 || key == "" || key[0] < '1' || key[0] > '9' {
		return nil
	}
	if n, err := strconv.Atoi(key); err == nil && n <= len(t.pieces) {
		return &t.pieces[n-1]
	}
	return nil
}

// find returns nil for a missing element. The result is valid until the table changes.
func (t *table) find(key string) *value {
	if c := t.cells[key]; c != nil {
		return &c.value
	}
	return t.piece(key)
}

// element is like find, but creates a missing element.
func (t *table) element(key string) *value {
	if v := t.find(key); v != nil {
		return v
	}
	t.serial++
	c := &cell{serial: t.serial}
	t.add(strings.Clone(key), c) // or a field would keep its whole record
	return &c.value
}

func (t *table) add(key string, c *cell) {
	if t.cells == nil {
		t.cells = map[string]*cell{}
	}
	t.cells[key] = c
	t.peak = max(t.peak, len(t.cells))
}

func (t *table) delete(key string) {
	if t.piece(key) != nil {
		for i, v := range t.pieces {
			t.add(strconv.Itoa(i+1), &cell{value: v, serial: i - len(t.pieces)})
		}
		t.pieces = t.pieces[:0]
	}
	delete(t.cells, key)
}

// An entry names an element, and says how old it is.
type entry struct {
	key    string
	serial int
}

// entries lists the elements in the order of their creation.
func (t *table) entries() []entry {
	entries := make([]entry, 0, t.length())
	for i := range t.pieces {
		entries = append(entries, entry{key: strconv.Itoa(i + 1)})
	}
	for key, c := range t.cells {
		entries = append(entries, entry{key, c.serial})
	}
	slices.SortFunc(entries[len(t.pieces):], func(a, b entry) int { return a.serial - b.serial })
	return entries
}
