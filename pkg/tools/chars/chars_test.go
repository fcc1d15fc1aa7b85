package chars

import (
	"math/rand/v2"
	"strings"
	"testing"
)

func TestSameAsSplitting(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{"a", "é", "€", "😀", "\xff", "\x82", "\xe2", "\xf0\x9f"}
	var texts []string
	for _, size := range []int{0, 5, minSize, minSize, 2 * minSize} {
		var text strings.Builder
		for range size {
			text.WriteString(pieces[random.IntN(len(pieces))])
		}
		texts = append(texts, text.String(), text.String()[:text.Len()/2])
	}
	texts = append(texts, "only ASCII in this text", "ASCII, and then é", "é and then ASCII")
	var c Cursor
	for range 200 {
		text := texts[random.IntN(len(texts))]
		all := strings.Split(text, "")
		for range 10 {
			index, count := random.IntN(len(all)+5)-2, random.IntN(len(text)+5)-2
			rest := all[min(max(index, 0), len(all)):]
			want := strings.Join(rest[:min(max(count, 0), len(rest))], "")
			if got := c.Slice(text, index, count); got != want || c.Count(text) != len(all) {
				t.Fatalf("%d from %d of %q: got %q of %d, want %q of %d", count, index, text, got, c.Count(text), want, len(all))
			}
		}
	}
}
