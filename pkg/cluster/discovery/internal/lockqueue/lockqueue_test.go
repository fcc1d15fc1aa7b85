package lockqueue

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

// Whoever is unfit, the queue comes to rest with one holder, which is fit if any node is.
func TestQueuesSettle(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		var q Queue
		for i := range 1 + random.IntN(6) {
			q = append(q, Entry{Key: fmt.Sprint(i), Candidacy: Candidacy{Unfit: []string{"", "drained", "failed"}[random.IntN(3)]}})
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

func TestAnUnreadableClaimKeepsItsPlace(t *testing.T) {
	store := kvtest.New()
	store.Put(Key("web", "z", "boot"), "{", 0)
	store.Put(Key("web", "a", "boot"), `{"addresses":["192.0.2.9"]}`, 0)
	store.Put(Key("db", "a", "boot"), `{"addresses":["192.0.2.9"]}`, 0)
	q, err := Read(t.Context(), store.Client(), Prefix("web"))
	require.NoError(t, err)
	require.Equal(t, Yield, q.Role(Key("web", "z", "boot")))
	require.Equal(t, Wait, q.Role(Key("web", "a", "boot")))
	require.Equal(t, Wait, Queue{}.Role(Key("web", "a", "boot")))

	q, err = Read(t.Context(), store.Client(), layout.Locks)
	require.NoError(t, err)
	require.Equal(t, "web", q.OwnerOf(netip.MustParseAddr("192.0.2.9")))
	require.Empty(t, q.OwnerOf(netip.MustParseAddr("192.0.2.8")))
}
