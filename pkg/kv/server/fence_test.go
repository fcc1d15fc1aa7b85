package server

import (
	"context"
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
)

// foundedAlone returns the only member of a cluster, once it knows its founding.
func foundedAlone(t *testing.T) (*group, *node) {
	t.Parallel()
	g := readyGroup(t, nil, "a")
	a := g.members["a"]
	g.wait("it is founded", func() bool { return a.Cluster().Agreement.Founding.ID != 0 && a.Alone() })
	return g, a
}

func (n *node) isFenced(id uint64) bool {
	return slices.ContainsFunc(n.Alarms(), func(a *etcdserverpb.AlarmMember) bool {
		return a.MemberID == id && a.Alarm == etcdserverpb.AlarmType_CORRUPT
	})
}

// countFencings counts from now on how often the member tells the operator that it fences.
func (n *node) countFencings() func() int {
	logged := test.NewLocal(n.config.Log.Logger)
	return func() (count int) {
		for _, e := range logged.AllEntries() {
			if strings.Contains(e.Message, "bootstrapped a new cluster") || strings.Contains(e.Message, "a cluster of its own") {
				count++
			}
		}
		return count
	}
}

// addAbsent adds a learner that never starts.
func (g *group) addAbsent(through *node) uint64 {
	url := g.address()
	_, err := through.AddMember(g.t.Context(), &etcdserverpb.MemberAddRequest{PeerURLs: []string{url}, IsLearner: true})
	require.NoError(g.t, err)
	members := through.Cluster().Members
	return members[slices.IndexFunc(members, func(m *etcdserverpb.Member) bool { return m.ID != through.ID() })].ID
}

func TestOnlyTheLeaderOfAnEarlierFoundingFencesAMember(t *testing.T) {
	_, a := foundedAlone(t)
	claim := versionRequest{To: a.ID(), Leader: true, From: a.report()}
	claim.From.Agreement.Founding.ID++
	for name, change := range map[string]func(*versionRequest){
		"a follower":          func(r *versionRequest) { r.Leader = false },
		"another cluster":     func(r *versionRequest) { r.From.Cluster++ },
		"of its own founding": func(r *versionRequest) { r.From.Agreement.Founding.ID-- },
		"of a later one":      func(r *versionRequest) { r.From.Agreement.Founding.Time++ },
	} {
		r := claim
		change(&r)
		require.NoError(t, a.fence(t.Context(), r))
		require.False(t, a.isFenced(a.ID()), name)
	}
	fencings := a.countFencings()
	for range 2 {
		require.NoError(t, a.fence(t.Context(), claim))
		require.True(t, a.isFenced(a.ID()))
	}
	require.Equal(t, 1, fencings())
}

func TestFenceHoldsWhateverBecameOfTheIDs(t *testing.T) {
	for name, change := range map[string]func(*versionRequest){
		"the member had rejoined": func(r *versionRequest) { r.To++ },
		"the store was recovered": func(r *versionRequest) { r.FirstID = r.To; r.From.Cluster++ },
	} {
		t.Run(name, func(t *testing.T) {
			_, a := foundedAlone(t)
			claim := versionRequest{To: a.ID(), Leader: true, From: a.report()}
			claim.From.Agreement.Founding.ID++
			change(&claim)
			require.NoError(t, a.fence(t.Context(), claim))
			require.True(t, a.isFenced(a.ID()))
		})
	}
}

func TestMemberWithoutALeaderFencesOnlyALoneFounder(t *testing.T) {
	g, a := foundedAlone(t)
	claim := versionRequest{To: a.ID(), Leaderless: true, From: a.report()}
	claim.From.Agreement.Founding.ID++
	learner := g.addAbsent(a)
	g.wait("it has grown", func() bool { return !a.sole.Load() })
	require.NoError(t, a.fence(t.Context(), claim))
	require.False(t, a.isFenced(a.ID()))
	require.NoError(t, a.RemoveMember(t.Context(), learner))
	g.wait("it is alone", a.sole.Load)
	require.NoError(t, a.fence(t.Context(), claim))
	require.True(t, a.isFenced(a.ID()))
}

func TestFenceIsDisarmedOnlyAfterTheClaimsEnd(t *testing.T) {
	g, a := foundedAlone(t)
	claim := versionRequest{To: a.ID(), Leader: true, From: a.report()}
	claim.From.Agreement.Founding.ID++
	disarm := func() error {
		r := noSpace(a.ID(), etcdserverpb.AlarmRequest_DEACTIVATE)
		r.Alarm.Alarm = etcdserverpb.AlarmType_CORRUPT
		_, err := a.Do(t.Context(), r)
		return err
	}
	g.wait("it refuses", func() bool { return a.fence(t.Context(), claim) == nil && errors.Is(disarm(), errStillClaimed) })
	g.wait("it is disarmed", func() bool { return disarm() == nil })
	require.False(t, a.isFenced(a.ID()))
}

func TestStoreThatWasRestoredOnPurposeIsNotFenced(t *testing.T) {
	g, a := foundedAlone(t)
	g.kill("a")
	a.me.Restored = true
	require.NoError(t, a.me.write(a.config.Dir))
	a = g.start(a.config)
	g.ready("a")
	claim := versionRequest{To: a.ID(), FirstID: a.ID(), Leader: true, From: a.report()}
	claim.From.Agreement.Founding.ID++
	require.NoError(t, a.fence(t.Context(), versionRequest{To: a.ID(), Leaderless: true, From: claim.From}))
	claim.From.Cluster++
	require.NoError(t, a.fence(t.Context(), claim))
	require.False(t, a.isFenced(a.ID()))
}

func TestFenceTakesOverTheAlarmOfDamage(t *testing.T) {
	g, a := foundedAlone(t)
	release := a.holdRepair()
	a.backend.Distrust(syscall.EIO)
	g.wait("the alarm", func() bool { return a.hasAlarm(etcdserverpb.AlarmType_CORRUPT) })
	claim := versionRequest{To: a.ID(), Leader: true, From: a.report()}
	claim.From.Agreement.Founding.ID++
	require.NoError(t, a.fence(t.Context(), claim))
	g.wait("the alarm is the fence's", func() bool { return !present(a.file(alarmFile)) })
	release()
	a = g.resume(a)
	(&damageWatch{Server: a.Server}).own() // as if it were still damaged, and found the alarm in its log
	g.requireAlarmStays(a)
}

func TestOnlyAMemberThatWentOnAloneIsFenced(t *testing.T) {
	g, a := foundedAlone(t)
	same := a.report()
	same.Member = g.addAbsent(a)
	recovered := same
	recovered.Cluster++
	stranger := recovered
	stranger.Agreement.Founding.ID++
	for _, r := range []cluster.Report{same, stranger} {
		a.fenceRecovered(t.Context(), r)
		require.False(t, a.isFenced(r.Member))
	}

	// Other alarms do not stand in for it.
	_, err := a.Do(t.Context(), noSpace(recovered.Member, etcdserverpb.AlarmRequest_ACTIVATE))
	require.NoError(t, err)
	require.NoError(t, a.raiseCorrupt(t.Context(), a.ID()))
	fencings := a.countFencings()
	for range 2 {
		a.fenceRecovered(t.Context(), recovered)
		require.True(t, a.isFenced(recovered.Member))
	}
	require.Equal(t, 1, fencings())
}

func TestWhichPeersAreHeard(t *testing.T) {
	g, a := foundedAlone(t)
	require.Equal(t, codes.FailedPrecondition, status.Code(a.admit(peer.Caller{ID: a.ID() + 1})))
	require.NoError(t, a.admit(peer.Caller{ID: a.ID()}))
	require.ErrorIs(t, a.admit(peer.Caller{ID: a.ID(), New: true}), errForgotten)
	learner := g.addAbsent(a)
	require.NoError(t, a.admit(peer.Caller{ID: learner, New: true}))
	require.NoError(t, a.RemoveMember(t.Context(), learner))
	require.ErrorIs(t, a.admit(peer.Caller{ID: learner}), errRemoved)
}

func TestAMemberWithoutALeaderJudgesNobody(t *testing.T) {
	t.Parallel()
	g := readyGroup(t, nil, "a", "b")
	a := g.members["a"]
	g.wait("it is founded", func() bool { return a.Cluster().Agreement.Founding.ID != 0 })
	g.kill("b")
	g.wait("it has no leader", func() bool { return a.Leader() == 0 })
	require.NoError(t, a.admit(peer.Caller{ID: a.ID() + 1, New: true}), "it may have missed that member's addition")

	ended, cancel := context.WithCancel(t.Context()) // a write would wait for a leader
	cancel()
	fencings := a.countFencings()
	claim, recovered := versionRequest{To: a.ID(), Leader: true, From: a.report()}, a.report()
	claim.From.Agreement.Founding.ID++
	recovered.Cluster++
	require.NoError(t, a.fence(ended, claim))
	a.fenceRecovered(ended, recovered)
	require.Zero(t, fencings())
}
