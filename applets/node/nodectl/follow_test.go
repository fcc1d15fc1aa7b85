package nodectl

import (
	"flag"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

func TestFollowFailsUntilACommitIsApplied(t *testing.T) {
	r := gitsource.Record{Settings: gitsource.Settings{URL: "https://git.test/fleet"}}
	r.State.Attempt.Outcome = gitsource.Invalid
	require.ErrorContains(t, followingFailure(r, false, nil), "the cluster keeps following")
	r.State.Applied.ID = "an earlier one"
	require.NoError(t, followingFailure(r, false, nil))
	require.Error(t, followingFailure(r, true, nil))
	r.State.Attempt.Outcome = gitsource.Applied
	require.NoError(t, followingFailure(r, true, nil))
}

func TestFollowFailsWhileTheFetchHangs(t *testing.T) {
	r := gitsource.Record{Settings: gitsource.Settings{URL: "https://git.test/fleet"}}
	r.State.Attempt = gitsource.Attempt{Cause: gitsource.Cause{Head: "one", Request: 2}, Outcome: gitsource.Applying}
	r.State.Results = map[string]gitsource.Result{"web": {Outcome: gitsource.Applied, Seen: gitsource.Cause{Head: "one", Request: 1}}}
	require.ErrorContains(t, followingFailure(r, true, nil), "no replica has read")
	r.State.Results["web"] = gitsource.Result{Outcome: gitsource.Applying, Seen: r.State.Attempt.Cause}
	require.NoError(t, followingFailure(r, true, nil))
}

func TestAConsentIsJudgedByItsOwnGroups(t *testing.T) {
	r := gitsource.Record{Settings: gitsource.Settings{URL: "https://git.test/fleet"}}
	r.State.Attempt.Outcome = gitsource.Failed
	r.State.Results = map[string]gitsource.Result{"agent": {Outcome: gitsource.Failed}, "shop": {Outcome: gitsource.Applied}}
	require.NoError(t, followingFailure(r, false, []string{"shop", "deleted"}))
	require.ErrorContains(t, followingFailure(r, false, []string{"agent"}), "group agent is not applied")
	require.ErrorContains(t, followingFailure(r, true, nil), "is not applied to agent")
}

func TestFollowShowsEachGroup(t *testing.T) {
	old, next := gitsource.Commit{ID: "1111111"}, gitsource.Commit{ID: "2222222"}
	var s following.Snapshot
	s.State = gitsource.State{Applied: old, Read: next.ID, Groups: map[string]string{"web": "old"}, Results: map[string]gitsource.Result{
		"db":   {Commit: next, Outcome: gitsource.Invalid, File: "db.bu", Line: 7},
		"shop": {Commit: next, Outcome: gitsource.NeedsConsent, Reason: "why"},
		"site": {Commit: next, Outcome: gitsource.Applied},
		"web":  {Commit: old, Outcome: gitsource.Applied},
	}}
	s.State.Attempt = gitsource.Attempt{Cause: gitsource.Cause{Head: next.ID}, Commit: next, Outcome: gitsource.Invalid}
	s.Dossiers = gitsource.Dossiers{
		"db": {Error: "group db: a typo"}, "shop": {Risks: []gitsource.Risk{{ID: "id", Text: "service db is removed"}}},
		"site": {Notes: []string{"it is down for a while"}}, "web": {Notes: []string{"of long ago"}},
	}
	byHand := rollout.Status{Name: "web", Rollout: rollout.Rollout{Target: rollout.Revision{Digest: "new", Author: "bob"}}}
	var out strings.Builder
	require.NoError(t, newFollowingReport(s, []rollout.Status{byHand}).print(&out, advice.Words{}))
	_, got, _ := strings.Cut(out.String(), "status")
	require.Equal(t, `      2 of 4 groups lack it

GROUP  COMMIT   OUTCOME        CAUSE
db     2222222  invalid        db.bu:7
shop   2222222  needs consent  why
site   2222222  applied        -
web    1111111  applied        -

changed     web: bob has changed the group after commit 1111111
error       db: a typo
risk        shop: service db is removed
to consent  nodectl follow --approve `+s.Dossiers["shop"].ApprovalCode("shop")+`
note        site: it is down for a while
`, got)
}

func TestTheKeyForSOPSStaysUntilItIsOff(t *testing.T) {
	now := gitsource.Settings{URL: "https://git.test/fleet", Interval: time.Minute, SOPSKey: "old"}
	for line, want := range map[string]string{"https://other.test/fleet": "old", "--sops-key new": "new", "--sops-key off": ""} {
		flags := flag.NewFlagSet("follow", flag.ContinueOnError)
		flags.String("sops-key", "", "")
		require.NoError(t, flags.Parse(strings.Fields(line)))
		next, err := followSettings(ucli.NewContext(nil, flags, nil), now)
		require.NoError(t, err)
		require.Equal(t, want, next.SOPSKey, line)
	}
}
