package server

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
)

// unelected returns the first member of a new cluster as it is before its first election.
func unelected(t *testing.T, names ...string) *Server {
	g := newGroup(t)
	for _, name := range names {
		g.initial[name] = []string{g.address()}
	}
	s := &Server{config: g.config(names[0]).withDefaults(), measures: newMeasures()}
	s.tail = newTail(s.config)
	require.NoError(t, s.open())
	t.Cleanup(func() { require.NoError(t, s.closeFiles()) })
	require.False(t, s.Alone())
	return s
}

func TestLoneFounderAdmitsNoStrangerBeforeItsElection(t *testing.T) {
	t.Parallel()
	lone := unelected(t, "a")
	err := lone.admit(peer.Caller{ID: lone.ID() + 1})
	require.Equal(t, codes.FailedPrecondition, status.Code(err))

	oneOfThree := unelected(t, "a", "b", "c")
	err = oneOfThree.admit(peer.Caller{ID: oneOfThree.ID() + 1})
	require.NoError(t, err, "the other two may have added a member")
}
