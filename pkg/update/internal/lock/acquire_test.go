package lock

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/layout"
)

// loseTo lets other nodes take the lock, each just before a write of the node under test.
func (s *mockStore) loseTo(rivals ...Holder) {
	count := 0
	s.beforeTxn = func() {
		if count < len(rivals) {
			count++
			s.hold(rivals[:count]...)
		}
	}
}

func TestALostRaceRepeatsOnlyTheReadOfTheLock(t *testing.T) {
	s := newMockStore(t, 3)
	s.join("first", "id1")
	var batch []Holder
	for i := range 9 {
		h := Holder{ID: fmt.Sprint("other", i), Group: fmt.Sprint("group", i), Node: fmt.Sprint("node", i)}
		s.join(h.Node, h.ID)
		batch = append(batch, h)
	}
	s.loseTo(batch...)
	holders, err := acquire(t, s.own())
	require.NoError(t, err)
	require.Equal(t, append(batch, Holder{ID: "id1", Member: 1, Node: "first"}), holders)
	delete(s.reads, Key)
	require.Equal(t, map[string]int{layout.RebootPermits: 1, nodesPrefix: 1}, s.reads)
}

func TestAVoterThatWinsTheRaceCounts(t *testing.T) {
	s := newMockStore(t, 3)
	rival := Holder{ID: "id2", Group: "other", Member: 4}
	s.beforeTxn = func() {
		s.beforeTxn = func() {}
		s.members[2].record.ID = rival.Member // it has replaced the third member since the survey
		s.hold(rival)
	}
	holders, err := acquire(t, s.own())
	require.ErrorContains(t, err, "quorum")
	require.Equal(t, []Holder{rival}, holders)
}

func TestAHolderThatAsksAgainWritesNothing(t *testing.T) {
	s := newMockStore(t, 3)
	s.join("first", "id1")
	s.hold(Holder{ID: "id1", Member: 1, Node: "first"}, Holder{ID: "id2", Group: "other"})
	before := s.revision
	_, err := acquire(t, s.own())
	require.NoError(t, err)
	require.Equal(t, before, s.revision)
}

func TestANodeThatIsNamedAfterItsHostReadsOnlyItsOwnRecord(t *testing.T) {
	for hostname, readsOfAll := range map[string]int{"first": 0, "second": 1, "renamed": 1} {
		s := newMockStore(t, 1)
		s.join("first", "id1")
		s.join("second", "id2")
		require.NoError(t, WithStore(t.Context(), s.own(), func(ctx context.Context, store Store) error {
			name, err := store.nodeName(ctx, Holder{ID: "id1", Name: hostname})
			require.Equal(t, "first", name)
			return err
		}))
		require.Equal(t, readsOfAll, s.reads[nodesPrefix], hostname)
	}
}
