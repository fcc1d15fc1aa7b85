// Package diff finds what was changed between two texts and prints it. It compares as few
// lines as it can get away with: E. W. Myers, "An O(ND) Difference Algorithm and Its
// Variations" (1986), in linear space. The applet diff reads the files and folders.
package diff

import "bytes"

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
	d := differ{a: number(a), b: number(b), inA: make([]bool, len(a)), inB: make([]bool, len(b))}
	d.forward = make([]int, 2*(len(a)+len(b))+3)
	d.backward = make([]int, len(d.forward))
	d.compare(0, len(a), 0, len(b))
	slide(d.a, d.inA, d.inB)
	slide(d.b, d.inB, d.inA)

	var changes []Change
	for i, j := 0, 0; i < len(a) || j < len(b); {
		if (i == len(a) || !d.inA[i]) && (j == len(b) || !d.inB[j]) {
			i, j = i+1, j+1
			continue
		}
		change := Change{A: i, B: j}
		for i < len(a) && d.inA[i] {
			i++
		}
		for j < len(b) && d.inB[j] {
			j++
		}
		change.AEnd, change.BEnd = i, j
		changes = append(changes, change)
	}
	return changes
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

// middle returns a point on a shortest path from the start to the end: the one where
// searches from both sides meet.
func (d *differ) middle(a, aEnd, b, bEnd int) (x, y int) {
	zero := len(d.b) + 1 // where diagonal 0 stands in the slices
	start, end := a-b, aEnd-bEnd
	odd := (start-end)%2 != 0
	d.forward[zero+start], d.backward[zero+end] = a, aEnd
	for low, high, endLow, endHigh := start, start, end, end; ; {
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
