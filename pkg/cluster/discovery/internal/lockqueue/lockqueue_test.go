package lockqueue

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// Whoever is unfit, the queue comes to rest with one holder, which is fit if any node is.
func TestQueuesSettle(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		var q Queue
		for i := range 1 + random.IntN(6) {
			q = append(q, Entry{Key: fmt.Sprint(i), Claim: Claim{Unfit: []string{"", "drained", "failed"}[random.IntN(3)]}})
		}
		for turns := 0; q.Role(q[0].Key) == Yield; turns++ {
			if turns == len(q) {
				t.Fatalf("the lock goes round: %+v", q)
			}
			q = append(q[1:], q[0])
		}
		anyFit := slices.ContainsFunc(q, func(e Entry) bool { return e.Unfit == "" })
		if q.Role(q[0].Key) != Hold || anyFit != (q[0].Unfit == "") {
			t.Fatalf("the wrong holder: %+v", q)
		}
		for _, e := range append(q[1:], Entry{Key: "absent"}) {
			if q.Role(e.Key) != Wait {
				t.Fatalf("%s does not wait: %+v", e.Key, q)
			}
		}
	}
}
