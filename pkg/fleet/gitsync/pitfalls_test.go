//go:build !client

package gitsync

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func twoGroups(a, web string) map[string]string {
	return map[string]string{"a.bu": config("a", a), "web.bu": config("web", web)}
}

// restart ends the following, calls meanwhile, and follows again with what a recovery or an earlier release has kept.
func (s *site) restart(keep func(gitsource.Record) gitsource.Record, meanwhile func()) {
	now := s.snapshot()
	_, err := now.End(s.t.Context(), s.operator)
	require.NoError(s.t, err)
	meanwhile()
	synctest.Sleep(interval)
	require.NoError(s.t, following.Restore(s.t.Context(), s.operator, keep(now.Record)))
	synctest.Sleep(2 * interval)
}

func withoutResults(r gitsource.Record) gitsource.Record {
	r.State.Results, r.State.Read = nil, ""
	return r
}

// changeSecret has the same effect as a new value in the secret of some project.
func (s *site) changeSecret() {
	state := s.state()
	state.Attempt.Variables = map[string]string{"shop.env": "earlier"}
	require.NoError(s.t, keys.FollowState.Set(s.t.Context(), s.operator, state))
	s.store.Put(layout.SecretIndex+"shop.env", `{"version": "new"}`, 0)
	synctest.Sleep(2 * interval)
}

func TestARetryTiesNoGroupThatWasChangedByHand(t *testing.T) {
	onSite(t, twoGroups("1", "1"), func(t *testing.T, s *site) {
		s.push(map[string]string{"a.bu": config("new", "locks")})
		s.setByHand("web", config("new", "mine"))
		synctest.Sleep(20 * interval)
		require.Equal(t, "bob", s.latest("web").Author)
		s.requireTable("a c2 invalid", "web c1 applied")
	})
}

func TestAPausedDeletionIsNotApplied(t *testing.T) {
	onSite(t, twoGroups("1", "1"), func(t *testing.T, s *site) {
		s.operate("a", catalog.Writer.RestorePause)
		s.push(map[string]string{"a.bu": ""})
		synctest.Sleep(20 * interval)
		require.True(t, s.has("a"))
		s.requireTable("a c2 paused", "web c1 applied")
		require.Equal(t, "c1", s.state().Applied.ID)
		require.Equal(t, 2, s.latest("a").Number)

		s.operate("a", catalog.Writer.Resume)
		synctest.Sleep(20 * interval)
		require.False(t, s.has("a"))
		s.requireTable("web c1 applied")
		require.Equal(t, "c2", s.state().Applied.ID)
	})
}

func TestACommitDuringADeletionFollowsIt(t *testing.T) {
	first := map[string]string{"a.bu": "# x-corebox: {settle: 4m, timeout: 10m}\n" + config("a", "1"), "web.bu": config("web", "1")}
	onSite(t, first, func(t *testing.T, s *site) {
		synctest.Sleep(20 * interval)
		s.push(map[string]string{"a.bu": ""})
		s.push(map[string]string{"README.md": "text"})
		require.True(t, s.has("a"))
		s.requireTable("a c2 applying", "web c1 applied")
		synctest.Sleep(3 * interval)
		s.requireTable("web c1 applied")
		require.Equal(t, "c3", s.state().Applied.ID)
	})
}

func TestAGroupOfAnotherDirectoryOutlastsAFileThatNeverRan(t *testing.T) {
	onSite(t, twoGroups("1", "1"), func(t *testing.T, s *site) {
		s.setFrom(&catalog.Declaration{Origin: "elsewhere", File: "users.bu"}, "users", config("users", "1"))
		s.push(map[string]string{"users.bu": "{"})
		s.push(map[string]string{"users.bu": ""})
		require.True(t, s.has("users"))
	})
}

func TestALockOutCountsWhatIsStillOnItsWay(t *testing.T) {
	onSite(t, twoGroups("admin", "admin"), func(t *testing.T, s *site) {
		s.operate("a", catalog.Writer.RestorePause)
		s.push(map[string]string{"a.bu": config("a", "nobody")})
		s.push(map[string]string{"web.bu": config("web", "nobody")})
		s.requireTable("a c2 paused", "web c3 needs consent")
	})
}

func TestAnApprovedLockOutOnItsWayHoldsUpNoOtherGroup(t *testing.T) {
	onSite(t, twoGroups("1", "1"), func(t *testing.T, s *site) {
		s.operate("a", catalog.Writer.RestorePause)
		s.push(map[string]string{"a.bu": config("a", "locks")})
		s.approve(s.snapshot().Dossiers["a"].ApprovalCode("a"))
		s.push(map[string]string{"web.bu": config("web", "2")})
		s.requireTable("a c2 paused", "web c3 applied")
	})
}

func TestANodeChecksAConfigThatIsSafeOnlyWithAnother(t *testing.T) {
	onSite(t, twoGroups("admin", "1"), func(t *testing.T, s *site) {
		s.push(twoGroups("nobody", "admin broken"))
		require.Equal(t, []string{"n1"}, s.latest("a").Unchecked.Nodes)
		require.Empty(t, s.latest("web").Unchecked.Nodes)
	})
}

func TestTheStateOfAnEarlierReleaseGetsItsGroups(t *testing.T) {
	onSite(t, twoGroups("1", "1"), func(t *testing.T, s *site) {
		s.restart(withoutResults, func() { s.setByHand("web", config("web", "mine")) })
		s.requireTable("a c1 applied", "web c1 applied")
		s.changeSecret()
		s.requireTable("a c1 applied", "web c1 applied")
		require.Equal(t, "bob", s.latest("web").Author)
		s.push(map[string]string{"a.bu": ""})
		s.requireTable("web c1 applied")
		require.False(t, s.has("a"))
		require.Equal(t, "commit c2 (ann)", s.latest("web").Author)
	})
}

func TestAfterARecoveryASecretUndoesNoChangeByHand(t *testing.T) {
	onSite(t, twoGroups("1", "1"), func(t *testing.T, s *site) {
		s.restart(gitsource.Record.Lasting, func() { s.setByHand("a", config("a", "recovered")) })
		s.setByHand("web", config("web", "mine"))
		s.changeSecret()
		require.Equal(t, "bob", s.latest("web").Author)
		require.NotEqual(t, "bob", s.latest("a").Author, "the revision of the recovery holds up no secret")
		require.Equal(t, gitsource.Applied, s.state().Attempt.Outcome)
	})
}

func TestARecoveryTakesUpOnlyWhatWasPending(t *testing.T) {
	onSite(t, map[string]string{"typo.bu": "{", "web.bu": config("web", "1")}, func(t *testing.T, s *site) {
		s.setByHand("web", config("web", "mine"))
		s.restart(gitsource.Record.Lasting, func() {})
		synctest.Sleep(20 * interval)
		require.Equal(t, "bob", s.latest("web").Author)
		s.push(map[string]string{"README.md": "text"})
		require.Equal(t, "commit c2 (ann)", s.latest("web").Author)
	})
}

func TestACommitNeedsConsentToLoseAFileOfATree(t *testing.T) {
	const tree = "variant: fcos\nversion: 1.5.0\nstorage: {trees: [{local: files, path: /etc/web}]}\n"
	const bundle = `{"ignition": {"version": "3.4.0"}, "storage": {"files": [{"path": "/etc/web/page"}, {"path": "/etc/web/key"}]}}`
	onSite(t, map[string]string{"a.bu": config("a", "1")}, func(t *testing.T, s *site) {
		s.setByHand("web", bundle)
		s.push(map[string]string{"web/config.bu": tree, "web/files/page": "1", "web/files/old": "1"})
		s.requireTable("a c1 applied", "web c2 needs consent")
		require.Contains(t, s.snapshot().Dossiers["web"].Risks[0].Text, "loses /etc/web/key, which")
		s.approve(s.snapshot().Dossiers["web"].ApprovalCode("web"))
		s.push(map[string]string{"web/files/old": ""})
		s.requireTable("a c1 applied", "web c3 applied")
	})
}

func TestWhatHadFailedStaysFailedAfterARecovery(t *testing.T) {
	onSite(t, twoGroups("1", "1"), func(t *testing.T, s *site) {
		s.push(map[string]string{"a.bu": config("a", "broken")})
		tries := s.timesTried("a")
		s.restart(gitsource.Record.Lasting, func() { s.setByHand("a", config("a", "1")) })
		s.push(map[string]string{"README.md": "text"})
		require.Equal(t, tries, s.timesTried("a"))
		require.Equal(t, gitsource.Failed, s.state().Results["a"].Outcome)
	})
}
