package firewall

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// TestIntervalsCoverTheSameNumbers reads the elements as the kernel does: the last one at or
// below a number decides.
func TestIntervalsCoverTheSameNumbers(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var spans []span
		var want [256]bool
		for range random.IntN(8) {
			first := random.IntN(256)
			last := min(first+random.IntN(60), 255)
			spans = append(spans, span{[]byte{byte(first)}, []byte{byte(last)}})
			for i := first; i <= last; i++ {
				want[i] = true
			}
		}
		var got [256]bool
		previous := -1
		for i, e := range intervals(slices.Clone(spans)) {
			if int(e.Key[0]) <= previous || e.IntervalEnd != (i%2 == 1) {
				t.Fatalf("%v: element %d is out of order", spans, i)
			}
			previous = int(e.Key[0])
			for number := previous; number < len(got); number++ {
				got[number] = !e.IntervalEnd
			}
		}
		if got != want {
			t.Fatalf("%v: the intervals cover other numbers", spans)
		}
	}
}
