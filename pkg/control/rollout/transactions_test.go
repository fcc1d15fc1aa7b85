package rollout

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/stage"
)

func newTransaction(t *testing.T) *site {
	s := newSiteOf(t, 1, database("a"), web("a"))
	s.deploy(1, database("a").upgraded(), web("a"))
	s.rest()
	p := s.node("a").Progress
	p.Turn.IsTransaction = true
	s.known.TurnAges = map[string]time.Duration{p.Turn.ID: 2 * time.Hour}
	s.rest()
	return s
}

func TestOnlyItsNodeEndsATransaction(t *testing.T) {
	s := newTransaction(t)
	require.Equal(t, Applying, s.Status("v").Members[0].Standing)
	require.Contains(t, s.Status("v").Summary(), "closed to clients")
	s.known.Harm = map[string]stage.Harm{"v": {Ailments: []stage.Ailment{{Node: "a", Service: "web", Problem: "it is unhealthy"}}, Idle: time.Hour}}
	s.take("ok a")
	s.rest()
	require.Equal(t, Done, s.Rollouts["v"].Phase, "the old version would start on migrated data")
}

func TestATransactionOfALostNodeHoldsUpNoLaterRevision(t *testing.T) {
	s := newTransaction(t)
	s.node("a").Online = false
	s.deploy(1, database("a"), web("a").upgraded())
	s.rest()
	require.Nil(t, s.node("a").Progress.Turn)
}
