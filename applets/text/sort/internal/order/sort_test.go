package order

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestRanksGiveTheOrderOfComparisons(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{"0", "1", "9", "-", ".", " ", " ", "a", "B", "\x00", "K", "M", "e", "nan", "inf", "Jan", "feb", "12345678", "abcdefg", strings.Repeat("x", 300)}
	rules := func() Rules {
		return Rules{Kind: Kind(random.IntN(6)), Reverse: random.IntN(3) == 0, Fold: random.IntN(4) == 0, SkipStart: random.IntN(4) == 0}
	}
	for range 1000 {
		o := Order{Separator: -1, Last: random.IntN(2) == 0, Reverse: random.IntN(3) == 0}
		if random.IntN(2) == 0 {
			o.Rules = rules()
		}
		for range random.IntN(3) {
			field := 1 + random.IntN(2)
			o.Keys = append(o.Keys, Key{Field: field, Char: 1, EndField: field * random.IntN(2), Rules: rules()})
		}
		random.Shuffle(len(pieces), func(i, j int) { pieces[i], pieces[j] = pieces[j], pieces[i] })
		choices := 2 + random.IntN(6) // few, so that lines have much in common
		lines := make([][]byte, random.IntN(150))
		for i := range lines {
			for range random.IntN(5) {
				lines[i] = append(lines[i], pieces[random.IntN(choices)]...)
			}
		}
		want := slices.Clone(lines)
		slices.SortStableFunc(want, o.Compare)
		if got := o.Sort(lines, false); !slices.EqualFunc(got, want, bytes.Equal) {
			t.Fatalf("%+v:\n%q\nwant:\n%q", o, got, want)
		}
	}
}
