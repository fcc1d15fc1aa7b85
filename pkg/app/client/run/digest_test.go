package run

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/rollout"
)

func TestTheProgressOf200NodesFitsAScreen(t *testing.T) {
	s := rollout.Status{Name: "web", Budget: 50}
	s.Phase, s.Target, s.Stable = rollout.Rolling, rollout.Revision{Number: 2, Digest: "new"}, rollout.Revision{Number: 1, Digest: "old"}
	s.Members = make([]rollout.Member, 200)
	var d digest
	var lines []string
	for _, phase := range []rollout.Phase{rollout.Rolling, rollout.Reverting} {
		s.Phase = phase
		for i := range s.Members {
			s.Members[i] = rollout.Member{Node: fmt.Sprint("n", i), Standing: rollout.Waiting, Selected: true}
		}
		for i := range s.Members {
			s.Batch = rollout.Batch{Number: i + 1, Nodes: []string{s.Members[i].Node}, IsCanary: i == 0 && phase == rollout.Rolling}
			lines = append(lines, d.news(s)...)
			s.Members[i].Standing = rollout.Current
			if i%10 == 5 {
				s.Members[i].Standing, s.Members[i].Reason = rollout.Failed, "it is odd"
			}
		}
	}
	require.Len(t, lines, 1+maxExamples+2*(stretches-1), lines)
	require.Equal(t, []string{"canaries first: n0", "n5: failed: it is odd"}, lines[:2])
	require.Contains(t, lines[4], "revision 2 is on 36 of 200 nodes")
}
