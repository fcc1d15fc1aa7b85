package diff

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
)

func apply(a, b [][]byte, changes []Change) []byte {
	var out []byte
	at := 0
	for _, c := range changes {
		out = append(out, bytes.Join(a[at:c.A], nil)...)
		out = append(out, bytes.Join(b[c.B:c.BEnd], nil)...)
		at = c.AEnd
	}
	return append(out, bytes.Join(a[at:], nil)...)
}

// shortest is the number of lines that have to change, by the textbook's table.
func shortest(a, b [][]byte) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range a {
		corner := row[0]
		row[0] = i + 1
		for j := range b {
			next := min(row[j], row[j+1]) + 1
			if bytes.Equal(a[i], b[j]) {
				next = corner
			}
			corner, row[j+1] = row[j+1], next
		}
	}
	return row[len(b)]
}

func check(t *testing.T, a, b []byte) {
	from, to := Lines(a), Lines(b)
	changes := Changes(from, to, func(line []byte) string { return string(line) })
	if got := apply(from, to, changes); !bytes.Equal(got, b) {
		t.Fatalf("%q to %q: the changes %v give %q", a, b, changes, got)
	}
	size := 0
	for _, c := range changes {
		size += c.AEnd - c.A + c.BEnd - c.B
	}
	if want := shortest(from, to); size != want {
		t.Fatalf("%q to %q: %v changes %d lines, want %d", a, b, changes, size, want)
	}
}

func TestChanges(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	text := func() []byte {
		var b bytes.Buffer
		for range random.IntN(12) {
			fmt.Fprintln(&b, random.IntN(4))
		}
		return b.Bytes()
	}
	for range 20000 {
		check(t, text(), text())
	}
}

func TestManyChangesAreStillRight(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	text := func(lines, kinds int) (text []byte) {
		for range lines {
			text = fmt.Appendln(text, random.IntN(kinds))
		}
		return text
	}
	for _, sizes := range [][2]int{{2 * maxSteps, 2 * maxSteps}, {3 * maxSteps, 200}, {200, 3 * maxSteps}} {
		a, b := Lines(text(sizes[0], 50)), Lines(text(sizes[1], 50))
		changes := Changes(a, b, func(line []byte) string { return string(line) })
		if !bytes.Equal(apply(a, b, changes), bytes.Join(b, nil)) {
			t.Errorf("the changes between %d and %d lines give another text", len(a), len(b))
		}
	}
}

func FuzzChanges(f *testing.F) {
	f.Add([]byte("a\nb\na"), []byte("b\na\n\na\n"))
	f.Fuzz(func(t *testing.T, a, b []byte) {
		if len(a)+len(b) < 200 {
			check(t, a, b)
		}
	})
}
