package concat

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

func TestEarlierResultsStayAsTheyWere(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var j Joiner
	got := []string{strings.Repeat("x", minSize-10)}
	want := []string{got[0]}
	for i := range 2000 {
		from := max(0, len(got)-1-random.IntN(3))
		got, want = append(got, j.Join(got[from], strconv.Itoa(i))), append(want, want[from]+strconv.Itoa(i))
	}
	for i := range got {
		if got[i] != want[i] {
			t.Fatalf("result %d ends with %q, want %q", i, got[i][minSize-10:], want[i][minSize-10:])
		}
	}
}

func TestAGrowingStringIsRarelyCopied(t *testing.T) {
	copies := testing.AllocsPerRun(1, func() {
		var j Joiner
		s := strings.Repeat("x", minSize)
		for range 100_000 {
			s = j.Join(s, "y")
		}
	})
	if copies > 50 {
		t.Errorf("%v copies", copies)
	}
}
