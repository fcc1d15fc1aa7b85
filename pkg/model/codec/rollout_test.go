package codec_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestEveryRevisionAndTurnComesBack(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	later := func() []byte { return oneOf(random, nil, nil, []byte(`{"later":[1,{"b":2,"a":3}]}`)) }
	for range 300 {
		r := rollout.Revision{Number: 1, Routes: []project.Route{randomRoute(random)}, Unknown: later()}
		r.Services = []project.Placement{{Name: "db", Unknown: later()}}
		r.Strategy = rollout.Strategy{Parallel: random.IntN(3), Hold: oneOf(random, nil, []string{"n1"}), Unknown: later()}
		r.Strategy.Canary.Number = random.IntN(2)
		group := rollout.Group{Revisions: []rollout.Revision{r}, Unknown: later()}
		require.Equal(t, group, decoded[rollout.Group](t, encoded(t, group)))

		turn := rollout.Turn{Timeout: oneOf(random, time.Second, time.Hour), IsTransaction: oneOf(random, false, true), Unknown: later()}
		progress := rollout.Progress{Turn: &turn, Unknown: later()}
		require.Equal(t, progress, decoded[rollout.Progress](t, encoded(t, progress)))
		require.Equal(t, progress.Unknown, progress.End("n1", nil, "", errcode.Cause{}).Unknown)
	}
}

func TestAStoredRevisionHasItsSettingsInFields(t *testing.T) {
	group := storedBy[rollout.Group](t, "0.9.0", "group-application")
	require.Equal(t, rollout.Strategy{Parallel: 2}, group.Revisions[0].Strategy)
	r := group.Latest()
	require.Equal(t, "canary 1; soak 1m0s; 1 at a time; by zone; holds back n3", r.Strategy.String())
	require.False(t, r.HasUnknownKeys())
	var names []string
	for _, route := range r.Routes {
		require.NoError(t, route.CheckSettings())
		require.Equal(t, "shop-web shop-web-", route.Upstream+" "+route.Container)
		if route.IsLocked() {
			names = append(names, route.Login.User+"@"+route.Name())
		}
	}
	require.Equal(t, []string{"team@admin.test", "@dropped.test", "team@paths.test/api"}, names)
	require.Equal(t, project.SiteSettings{Redirect: "shop.test", IsOpened: true}, r.Routes[1].SiteSettings)

	turn := storedBy[rollout.Progress](t, "0.9.0", "progress-transaction").Turn
	require.True(t, turn.IsTransaction)
	require.Equal(t, 5*time.Minute, turn.Timeout)
}

func TestAStoredProgressHasItsAssignmentsInFields(t *testing.T) {
	p := storedBy[rollout.Progress](t, "0.9.0", "progress-turn")
	document := p.Held["base"].Document
	require.Len(t, document, 64)
	require.Equal(t, project.AssignmentRef{Document: document, Services: 0b101}, p.Turn.Moves["shop"].Assignment)
	require.Equal(t, project.AssignmentRef{Document: document, Services: 0b11, Partial: true}, p.Held["partial"])
	require.Equal(t, project.AssignmentRef{Document: document, Partial: true, Fetches: 0b110}, p.Held["fetching"])
	require.True(t, p.Held["stopping"].Keeps("11111111111111111111111111111111"))
	require.False(t, p.Held["stopping"].Keeps("22222222222222222222222222222222"))
	require.Zero(t, p.Turn.Moves["gone"].Assignment)
}

func TestDriftWritesAndBarsAreFields(t *testing.T) {
	requireForms(t, `{"held":{"base":"drifted"}}`, rollout.Progress{Held: map[string]project.AssignmentRef{"base": {IsDrifted: true}}})
	require.False(t, project.AssignmentRef{IsDrifted: true}.IsOf(""), "it has not left the group")

	earlier := map[int]rollout.Phase{9: rollout.Done, 10: rollout.Paused}
	requireForms(t, `{"10":"paused","11":"writing","9":"done"}`, rollout.History{Earlier: earlier, Written: 11})
	requireForms(t, `{"10":"paused","9":"done"}`, rollout.History{Earlier: earlier})
	requireForms(t, `{"2":"writing"}`, rollout.History{Earlier: map[int]rollout.Phase{}, Written: 2})
	require.NotContains(t, string(encoded(t, rollout.Rollout{History: rollout.History{Earlier: map[int]rollout.Phase{}}})), "earlier")

	stops := []project.AssignmentRef{project.StopAllBut("c", nil), project.StopAllBut("d", []string{"1", "2"})}
	requireForms(t, `{"held":"a b","stop":"c+0+ d+0+1,2"}`, project.Bar{Held: []string{"a", "b"}, Stop: stops})
	requireForms(t, `{"held":" a","stop":"c+0+"}`, project.Bar{Held: []string{"", "a"}, Stop: stops[:1]})
}

func requireForms[T any](t *testing.T, stored string, value T) {
	t.Helper()
	require.Equal(t, stored, string(encoded(t, value)))
	require.Equal(t, value, decoded[T](t, encoded(t, value)))
}
