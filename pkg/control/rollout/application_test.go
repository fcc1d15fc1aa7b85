package rollout

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/stage"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// newSiteOf has deployed some services.
func newSiteOf(t *testing.T, nodes int, apps ...app) *site {
	s := newSite(t, nodes)
	s.recover(apps)
	return s
}

func (a app) upgraded(after ...string) app {
	a.image, a.after = "2", after
	return a
}

func TestWhatCanFailHarmlesslyComesBeforeANewImageOnData(t *testing.T) {
	s := newSiteOf(t, 2, database("a"), web("b"))
	s.deploy(2, database("a").upgraded(), web("b").upgraded())
	s.play("", "rolling a:v1+1 b:v1+2>v2+0+web..+2")
	s.play("ok b", "rolling a:v1+1 b:v2+0+web..+2>v2+2")
	s.play("fail b; ok b", "reverted a:v1+1 b:v1+2")
	require.Equal(t, "broken", s.Rollouts["v"].Failure.Reason)
}

func TestANodeIsRevertedAfterAnUpgrade(t *testing.T) {
	s := newSiteOf(t, 2, database("a"), web("b"))
	s.deploy(1, database("a").upgraded(), web("b").upgraded("db"))
	s.play("ok b; ok a; fail b", "reverting a:v2+1>v1+1! b:v2+0+web..+2")
	require.Equal(t, "broken", s.Rollouts["v"].Failure.Reason, "only a pause has more to say")
}

func TestARevisionWithNewDataIsPausedOnlyWhileThatIsInUse(t *testing.T) {
	next := database("a").upgraded()
	next.volume = "declared by its new image"
	s := newSiteOf(t, 1, database("a"))
	s.deploy(1, next)
	s.take("fail a")
	s.rest()
	require.Equal(t, Reverted, s.Rollouts["v"].Phase)

	s = newSiteOf(t, 2, database("a"), web("b"))
	s.deploy(1, next, web("b").upgraded("db"))
	s.take("ok a; fail b")
	s.rest()
	require.Equal(t, Paused, s.Rollouts["v"].Phase)

	s = newSiteOf(t, 2, database("a"))
	s.deploy(1, database("b"))
	s.take("ok b; ok a; fail b")
	s.rest()
	require.Equal(t, Paused, s.Rollouts["v"].Phase, "what it has written stays on the other node")
}

func TestALaterRevisionWaitsForAMigration(t *testing.T) {
	migration := app{program: "m", name: "m", nodes: "b", once: true, after: []string{"db"}}
	s := newSiteOf(t, 2, database("a"), migration)
	s.deploy(2, database("a"), migration)
	s.take("ok a")
	s.deploy(2, database("a").upgraded(), migration)
	s.play("", "rolling a:v2+1 b:v1+2>v2+2?")
	s.take("ok b")
	require.NotNil(t, s.node("a").Progress.Turn)
}

func TestNodesWhereNothingChangesNeedNoSlot(t *testing.T) {
	s := newSiteOf(t, 4, worker("w", "abd"), web("bc"))
	s.deploy(1, worker("w", "abd"), web("bc").upgraded())
	s.play("", "rolling a:v1+1>v2+1 b:v1+3>v2+3 c:v1+2 d:v1+1>v2+1")
}

func TestHarmOnAnotherNodeHoldsARolloutAndThenFailsIt(t *testing.T) {
	s := newSiteOf(t, 3, database("a"), web("bc"))
	s.deploy(1, database("a"), web("bc").upgraded())
	s.take("ok a")
	harm := stage.Harm{Ailments: []stage.Ailment{{Node: "a", Service: "db", Problem: "it is unhealthy"}}}
	s.known.Harm = map[string]stage.Harm{"v": harm}
	s.play("ok b", "rolling a:v2+1 b:v2+2 c:v1+2")
	delete(s.known.Harm, "v")
	s.play("", "rolling a:v2+1 b:v2+2 c:v1+2>v2+2")
	s.known.Harm["v"] = harm
	s.play("ok c", "rolling a:v2+1 b:v2+2 c:v2+2")
	require.False(t, s.Status("v").Settled())
	harm.Idle = time.Minute
	s.known.Harm["v"] = harm
	s.play("ok a; ok b; ok c", "reverted a:v1+1 b:v1+2 c:v1+2")
	require.Equal(t, "service db worked before this revision, and now it is unhealthy", s.Rollouts["v"].Failure.Reason)
}

func TestProjectsTakeTurnsBesideEachOtherAndConfigsDoNot(t *testing.T) {
	s := newSiteOf(t, 1, web("a"))
	s.deploy(1, web("a").upgraded())
	s.rest()
	s.set("config", "c1", "", 1)
	s.set("w", "w1", "", 1)
	s.Groups["w"].Revisions[0].Services = []project.Placement{{Name: "blog"}}
	s.rest()
	require.Len(t, s.node("a").Progress.ByTurn(), 2)
	require.Equal(t, Waiting, s.Status("config").Members[0].Standing)
	s.end(s.node("a"), "")
	s.play("", "rolling rolling done a:v1+1+w1+1>v2+1")
}

func TestANodeWithoutChangesRunsItsHealthChecksLast(t *testing.T) {
	front := app{program: "f", name: "f", nodes: "a", checked: true}
	s := newSiteOf(t, 2, front, web("b"))
	s.deploy(1, front, web("b").upgraded())
	s.play("", "rolling a:v1+1>v2+1+ b:v1+2>v2+2")
	s.play("ok a", "rolling a:v2+1+ b:v1+2>v2+2")
	s.play("ok b", "rolling a:v2+1+>v2+1 b:v2+2")
	s.play("fail a; ok a; ok b", "reverted a:v1+1 b:v1+2")
}

func TestTheWayBackFromASupersededRevisionIsARevert(t *testing.T) {
	s := newSiteOf(t, 2, web("b"), worker("w", "a"))
	s.deploy(2, web("b").upgraded(), worker("w", "a").upgraded())
	s.take("ok b")
	s.node("b").Online = false
	s.deploy(2, web("b").upgraded(), worker("w", "a").upgraded())
	s.take("ok a; fail a")
	s.node("b").Online = true
	s.play("", "reverted a:v1+2 b:v2+1>v1+1!")
}

func TestATurnExpiresAlthoughOthersChangeTheRecordOfItsNode(t *testing.T) {
	s := newSiteOf(t, 1, web("a"))
	s.deploy(1, web("a").upgraded())
	s.rest()
	s.known.TurnAges = map[string]time.Duration{s.node("a").Progress.Turn.ID: 2 * time.Hour}
	s.play("", "reverted a:v1+1")
}

func TestOldClientsStopBeforeARenumberedPortOpens(t *testing.T) {
	cache := func(node string) app { return app{program: "c", name: "c", nodes: node} }
	s := newSiteOf(t, 2, cache("a"), web("a"))
	s.deploy(1, cache("b").upgraded(), web("a").upgraded("c"))
	details, detours := s.known.Details["v2"], []string{"5432-28000-tcp"}
	details[0].OwnDetours, details[0].Detours, details[1].Detours = detours, detours, detours
	s.play("ok b", "rolling a:v1+3>v2+0+ b:v2+0++1")
	s.play("ok a; ok b; fail a", "reverting a:v2+0+ b:v2+1>!")
}

func TestAStandbyThatHasGainedDataIsNotReverted(t *testing.T) {
	standby := database("a")
	standby.volume, standby.lock = "", "lock"
	s := newSiteOf(t, 1, standby)
	s.deploy(1, database("a"))
	s.take("fail a")
	s.rest()
	require.Equal(t, Paused, s.Rollouts["v"].Phase)
}
