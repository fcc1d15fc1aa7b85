package gitsync

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

func TestOnlyANewCauseOrNewVariablesBeginAnAttempt(t *testing.T) {
	cause := gitsource.Cause{Head: "a", Request: 1}
	s := gitsource.State{Groups: map[string]string{"shop": ""}}
	s.Attempt = gitsource.Attempt{Cause: cause, Outcome: gitsource.Applied, Variables: map[string]string{"shop.env": "1", "shop.db.env": ""}}
	secrets := map[string]string{"shop.env": "1", "shop.crt": "1", "token": "1"}
	require.False(t, needsNewAttempt(s, cause, secrets))
	require.True(t, needsNewAttempt(s, gitsource.Cause{Head: "b", Request: 1}, secrets))
	require.True(t, needsNewAttempt(s, gitsource.Cause{Head: "a", Request: 2}, secrets))
	require.True(t, needsNewAttempt(s, cause, map[string]string{"shop.env": "1", "shop.db.env": "1"}))
	require.True(t, needsNewAttempt(s, cause, nil))
	secrets["shop.env"] = "2"
	require.True(t, needsNewAttempt(s, cause, secrets))
	s.Attempt.Outcome = gitsource.Applying
	require.False(t, needsNewAttempt(s, cause, secrets))
}

func TestAnApprovalIsUsedOnce(t *testing.T) {
	settings := gitsource.Settings{Request: 2, Approval: gitsource.Approval{Commit: "a", Risks: []string{"risk"}}}
	next := func(last gitsource.Attempt, head string) gitsource.Attempt {
		return newAttempt(last, settings, head, nil, time.Time{})
	}
	shown := gitsource.Attempt{Cause: gitsource.Cause{Head: "a", Request: 1}}
	approved := next(shown, "a")
	require.Equal(t, []string{"risk"}, approved.Agreed)
	require.Empty(t, next(approved, "a").Agreed, "new variables")
	require.Empty(t, next(shown, "b").Agreed, "a commit that has come meanwhile")
	require.Empty(t, next(next(shown, "b"), "a").Agreed, "the branch is set back")
	settings.Approval.Commit = "b"
	require.Empty(t, next(shown, "a").Agreed)
}

func TestAResumedAttemptRepeatsNoFailureAndUndoesNoRollback(t *testing.T) {
	a := gitsource.Attempt{Commit: gitsource.Commit{ID: "1111111111"}, Before: map[string]int{"web": 1}}
	earlier, own := rollout.Revision{Number: 1, Digest: "d1", Author: a.Commit.AsAuthor()}, rollout.Revision{Number: 2, Digest: "d2", Author: a.Commit.AsAuthor()}
	halted := func(r rollout.Revision) rollout.Rollout {
		return rollout.Rollout{Target: r, Phase: rollout.Reverted, Failure: new(rollout.Failure)}
	}
	why := func(progress rollout.Rollout, revisions ...rollout.Revision) string {
		_, reason := whyEnded(a, rollout.State{Groups: map[string]rollout.Group{"web": {Revisions: revisions}}, Rollouts: map[string]rollout.Rollout{"web": progress}})
		return reason
	}
	require.Empty(t, why(halted(earlier), earlier), "a retry is about that failure")
	require.Empty(t, why(halted(earlier), earlier, own))
	require.Empty(t, why(rollout.Rollout{Target: own, Phase: rollout.Rolling}, earlier, own))
	require.Contains(t, why(halted(own), earlier, own), "has halted")
	require.Contains(t, why(rollout.Rollout{}, earlier, own, rollout.Revision{Number: 3, Author: "bob"}), "bob has changed")
}

func TestACommitIsAppliedOnlyIfNoGroupWaitsForAnOperator(t *testing.T) {
	for outcome, want := range map[apps.Outcome]gitsource.Outcome{
		apps.RolledOut: gitsource.Applied, apps.Waiting: gitsource.Applied, apps.Paused: gitsource.Delayed, apps.Skipped: gitsource.Delayed,
	} {
		result := apps.ApplyResult{Groups: []apps.GroupResult{{Name: "a", Outcome: apps.RolledOut}, {Name: "web", Outcome: outcome}}}
		require.Equal(t, want, paths{}.verdictOfRun(result, nil).Outcome, outcome)
	}
}
