package order

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/corebox-os/corebox/pkg/tools/versionsort"
)

// Sort returns the lines in order. Equal lines keep their order, and with unique only the first of them stays.
func (o *Order) Sort(lines [][]byte, unique bool) [][]byte {
	t := o.tabulate(lines, nil)
	entries := make([]entry, len(lines))
	for i := range entries {
		entries[i].line = i
	}
	t.sort(entries, 0, 0)
	if unique {
		entries = slices.CompactFunc(entries, func(a, b entry) bool { return t.compare(a.line, b.line) == 0 })
	}
	sorted := make([][]byte, len(entries))
	for i, e := range entries {
		sorted[i] = lines[e.line]
	}
	return sorted
}

// A table has the keys of all lines, so that each is found once. It has a column for each key, one more for the stem of a version,
// and one for the last resort.
type table []column

type column struct {
	rules Rules
	keys  [][]byte // by line
}

// tabulate uses the memory of an earlier table for as many lines, if there is one.
func (o *Order) tabulate(lines [][]byte, earlier table) table {
	t := earlier[:0]
	keys := o.Keys
	if len(keys) == 0 {
		keys = []Key{{Field: 1, Char: 1}}
	}
	lastResort := column{Rules{Reverse: o.Reverse}, lines}
	if len(o.Keys) == 0 && o.Rules == lastResort.rules {
		return append(t, lastResort)
	}
	add := func(rules Rules, keyOf func(line int) []byte) {
		c := column{rules: rules}
		if len(t) < len(earlier) {
			c.keys = earlier[len(t)].keys
		} else {
			c.keys = make([][]byte, len(lines))
		}
		for i := range lines {
			c.keys[i] = keyOf(i)
		}
		t = append(t, c)
	}
	for _, key := range keys {
		rules := cmp.Or(key.Rules, o.Rules)
		keyOf := func(i int) []byte { return rules.filter(o.part(&key, rules, lines[i])) }
		if rules.Kind == Version {
			add(Rules{Reverse: rules.Reverse}, func(i int) []byte { return versionsort.StemKey(keyOf(i)) })
		}
		add(rules, keyOf)
	}
	if o.Last {
		t = append(t, lastResort)
	}
	return t
}

func (t table) compare(a, b int) int {
	for i := range t {
		if result := t[i].rules.compare(t[i].keys[a], t[i].keys[b]); result != 0 {
			return result
		}
	}
	return 0
}

// An entry stands for a line while it is sorted. Comparing ranks needs no look at the lines, which are all over memory.
type entry struct {
	rank uint64
	line int
}

const (
	rankBytes = 7   // of a text that one rank holds, beside their number
	fewLines  = 12  // are compared directly
	maxDepth  = 256 // from here on in a text, lines are compared directly
)

// sort orders entries whose keys are equal in the columns before first, and in depth bytes of that one.
// It sorts them by rank, and then each run of one rank by what follows.
func (t table) sort(entries []entry, first, depth int) {
	isRanked := first < len(t) && t[first].rules.Kind != Version && len(entries) > fewLines && depth < maxDepth
	if !isRanked {
		t[first:].sortDirectly(entries)
		return
	}
	c := &t[first]
	isExact := true // equal ranks mean equal keys, or equal bytes of a text
	for i := range entries {
		rank, fits := c.rules.rank(c.keys[entries[i].line][depth:])
		if c.rules.Reverse {
			rank = ^rank
		}
		entries[i].rank, isExact = rank, isExact && fits
	}
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.rank, b.rank) })
	for len(entries) > 0 {
		size := 1
		for size < len(entries) && entries[size].rank == entries[0].rank {
			size++
		}
		switch run := entries[:size]; {
		case size == 1:
		case !isExact:
			t[first:].sortDirectly(run)
		case c.rules.Kind == Text && len(c.keys[run[0].line]) >= depth+rankBytes:
			t.sort(run, first, depth+rankBytes)
		default:
			t.sort(run, first+1, 0)
		}
		entries = entries[size:]
	}
}

func (t table) sortDirectly(entries []entry) {
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Or(t.compare(a.line, b.line), a.line-b.line) })
}

// rank returns a number that is never larger for an earlier key. It fits if no key that compares otherwise has it too.
func (r *Rules) rank(key []byte) (rank uint64, fits bool) {
	switch r.Kind {
	case Number:
		return rankDecimal(number(key))
	case Size:
		const units = 16 // more than there are, on either side of zero
		rank, _ = rankDecimal(number(key))
		return uint64(unit(key)+units)<<58 | rank>>6, false
	case Float:
		return rankFloat(float(key)), true
	case Month:
		return uint64(month(key)), true
	}
	var start [rankBytes + 1]byte
	start[rankBytes] = byte(copy(start[:rankBytes], key))
	return binary.BigEndian.Uint64(start[:]), true
}

// rankDecimal has the number of whole digits, and then the first digits.
func rankDecimal(d decimal) (rank uint64, fits bool) {
	const kept, zero = 16, 1 << 63
	rank = uint64(min(len(d.whole), kept+1))
	for i := range kept {
		rank *= 10
		switch at := i - len(d.whole); {
		case len(d.whole) > kept:
		case at < 0:
			rank += uint64(d.whole[i] - '0')
		case at < len(d.decimal):
			rank += uint64(d.decimal[at] - '0')
		}
	}
	if d.negative {
		rank = -rank
	}
	return zero + rank, len(d.whole)+len(d.decimal) <= kept
}

func rankFloat(value float64, isNumber bool) uint64 {
	switch {
	case !isNumber:
		return 0
	case math.IsNaN(value):
		return 1
	case value < 0:
		return ^math.Float64bits(value)
	}
	return math.Float64bits(value) | 1<<63
}
