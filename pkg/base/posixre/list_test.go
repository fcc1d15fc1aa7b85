package posixre

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
)

func randomText(r *rand.Rand, pieces []string, most int) string {
	var text strings.Builder
	for range 1 + r.IntN(most) {
		text.WriteString(pieces[r.IntN(len(pieces))])
	}
	return text.String()
}

func TestListMatchesAsOneExpression(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	simple := []string{"a", "b", "c", "B", "-", "é", ".", `\.`}
	special := append([]string{"^", "$", "b*", "[ab]", "(a)", "+"}, simple...)
	for round := range 600 {
		flags := []Flags{0, Extended, Fixed}[r.IntN(3)] | []Flags{0, FoldCase}[r.IntN(2)] | []Flags{0, Word, Line}[r.IntN(3)]
		var patterns []string
		for range manyPatterns {
			patterns = append(patterns, randomText(r, [][]string{simple, special}[round%2], 4))
		}
		list, listErr := CompileAny(patterns, flags)
		one, err := compileAlternatives(patterns, flags)
		if (listErr == nil) != (err == nil) {
			t.Fatalf("%q: the list says %v, the expression %v", patterns, listErr, err)
		}
		for i := 0; err == nil && i < 20; i++ {
			text := []byte(randomText(r, []string{"a", "b", "c", "A", "B", "-", ".", " ", "é", "\xff"}, 10))
			if list.Match(text) != one.Match(text) {
				t.Fatalf("%q with flags %b on %q: the list says %v", patterns, flags, text, list.Match(text))
			}
			for _, n := range []int{-1, 1} {
				if got, want := list.FindAll(text, n), one.FindAll(text, n); !reflect.DeepEqual(got, want) {
					t.Fatalf("%q with flags %b on %q: found %v, want %v", patterns, flags, text, got, want)
				}
			}
		}
	}
}

func TestAddressesNeedNoExpression(t *testing.T) {
	var patterns []string
	for i := range 10000 {
		patterns = append(patterns, fmt.Sprintf("10.7.%d.%d", i/250, i%250))
	}
	for _, flags := range []Flags{0, Fixed, Extended | Word, Fixed | FoldCase | Line} {
		re, err := CompileAny(patterns, flags)
		if err != nil {
			t.Fatal(err)
		}
		if re.list == nil || re.list.rest != nil {
			t.Errorf("with flags %b, some addresses are not in the trie", flags)
		}
		if !re.Match([]byte("10.7.39.249")) || re.Match([]byte("10.8.0.1")) {
			t.Errorf("with flags %b, the list matches the wrong addresses", flags)
		}
	}
}
