// Package diff finds what was changed between two texts and prints it. It compares as few
// lines as it can get away with: E. W. Myers, "An O(ND) Difference Algorithm and Its
// Variations" (1986), in linear space. The applet diff reads the files and folders.
package diff

import (
	"bytes"
	"slices"
)

// A Change says that the lines From[A:AEnd] became To[B:BEnd], counted from 0. One of the
// two may be empty.
type Change struct{ A, AEnd, B, BEnd int }

// Lines splits text into lines with their ends.
func Lines(text []byte) [][]byte {
	if len(text) == 0 {
		return nil
	}
	lines := bytes.SplitAfter(text, []byte{'\n'})
	if len(lines[len(lines)-1]) == 0 {
		lines = lines[:len(lines)-1]
	}
	return lines
}

// Changes returns the changes that turn a into b, in their order. Lines are equal when
// key gives the same for both.
func Changes(a, b [][]byte, key func(line []byte) string) []Change {
	numbers := map[string]int{}
	number := func(lines [][]byte) []int {
		list := make([]int, len(lines))
		for i, line := range lines {
			text := key(line)
			n, ok := numbers[text]
			if !ok {
				n = len(numbers)
				numbers[text] = n
			}
			list[i] = n
		}
		return list
	}
	from, to := number(a), number(b)
	inA, inB := changedLines(from, to, len(numbers))
	slide(from, inA, inB)
	slide(to, inB, inA)

	var changes []Change
	for i, j := 0, 0; i < len(a) || j < len(b); {
		if (i == len(a) || !inA[i]) && (j == len(b) || !inB[j]) {
			i, j = i+1, j+1
			continue
		}
		change := Change{A: i, B: j}
		for i < len(a) && inA[i] {
			i++
		}
		for j < len(b) && inB[j] {
			j++
		}
		change.AEnd, change.BEnd = i, j
		changes = append(changes, change)
	}
	return changes
}

// changedLines marks the lines of a that go, and those of b that come. Lines are numbers below count.
// A line that the other text lacks takes no part in the search, whose time grows with the square of the changes.
func changedLines(a, b []int, count int) (inA, inB []bool) {
	sharedA, placesA := shared(a, b, count)
	sharedB, placesB := shared(b, a, count)
	d := differ{a: sharedA, b: sharedB, inA: make([]bool, len(sharedA)), inB: make([]bool, len(sharedB))}
	d.forward = make([]int, len(d.a)+len(d.b)+3)
	d.backward = make([]int, len(d.forward))
	d.compare(0, len(d.a), 0, len(d.b))
	inA, inB = slices.Repeat([]bool{true}, len(a)), slices.Repeat([]bool{true}, len(b))
	for i, place := range placesA {
		inA[place] = d.inA[i]
	}
	for i, place := range placesB {
		inB[place] = d.inB[i]
	}
	return inA, inB
}

// shared returns the lines of a text that the other has too, and their places in the text.
func shared(text, other []int, count int) (lines, places []int) {
	isInOther := make([]bool, count)
	for _, line := range other {
		isInOther[line] = true
	}
	for place, line := range text {
		if isInOther[line] {
			lines, places = append(lines, line), append(places, place)
		}
	}
	return lines, places
}

// A differ marks the lines of a that go, and those of b that come.
type differ struct {
	a, b              []int
	inA, inB          []bool
	forward, backward []int // the furthest points of a on each diagonal
}

func (d *differ) compare(a, aEnd, b, bEnd int) {
	for a < aEnd && b < bEnd && d.a[a] == d.b[b] {
		a, b = a+1, b+1
	}
	for a < aEnd && b < bEnd && d.a[aEnd-1] == d.b[bEnd-1] {
		aEnd, bEnd = aEnd-1, bEnd-1
	}
	switch {
	case a == aEnd:
		for ; b < bEnd; b++ {
			d.inB[b] = true
		}
	case b == bEnd:
		for ; a < aEnd; a++ {
			d.inA[a] = true
		}
	default:
		x, y := d.middle(a, aEnd, b, bEnd)
		d.compare(a, x, b, y)
		d.compare(x, aEnd, y, bEnd)
	}
}

// maxSteps bounds one search. The changes are the fewest possible unless there are more than twice as many among the shared lines.
const maxSteps = 4096

// middle returns a point on a shortest path from the start to the end: the one where
// searches from both sides meet. After maxSteps, it settles for the furthest point so far.
func (d *differ) middle(a, aEnd, b, bEnd int) (x, y int) {
	zero := len(d.b) + 1 // where diagonal 0 stands in the slices
	start, end := a-b, aEnd-bEnd
	odd := (start-end)%2 != 0
	d.forward[zero+start], d.backward[zero+end] = a, aEnd
	low, high, endLow, endHigh := start, start, end, end
	for range maxSteps {
		low, high = spread(d.forward, zero, low, high, a-bEnd, aEnd-b, -1)
		for k := high; k >= low; k -= 2 {
			x := max(d.forward[zero+k-1]+1, d.forward[zero+k+1])
			for x < aEnd && x-k < bEnd && d.a[x] == d.b[x-k] {
				x++
			}
			d.forward[zero+k] = x
			if odd && k >= endLow && k <= endHigh && d.backward[zero+k] <= x {
				return x, x - k
			}
		}
		endLow, endHigh = spread(d.backward, zero, endLow, endHigh, a-bEnd, aEnd-b, int(^uint(0)>>1))
		for k := endHigh; k >= endLow; k -= 2 {
			x := min(d.backward[zero+k-1], d.backward[zero+k+1]-1)
			for x > a && x-k > b && d.a[x-1] == d.b[x-k-1] {
				x--
			}
			d.backward[zero+k] = x
			if !odd && k >= low && k <= high && x <= d.forward[zero+k] {
				return x, x - k
			}
		}
	}
	x, y = a, b
	for k := high; k >= low; k -= 2 {
		reached := min(d.forward[zero+k], aEnd, bEnd+k) // a path may have gone past the end of a text
		if reached+reached-k > x+y {
			x, y = reached, reached-k
		}
	}
	return x, y
}

// spread widens the range of diagonals by one on each side, within its limits, and sets
// those outside of it to a value that no path comes from.
func spread(furthest []int, zero, low, high, least, most, never int) (int, int) {
	if low > least {
		low--
		furthest[zero+low-1] = never
	} else {
		low++
	}
	if high < most {
		high++
		furthest[zero+high+1] = never
	} else {
		high--
	}
	return low, high
}
