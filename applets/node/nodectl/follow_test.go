package nodectl

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

func TestFollowFailsUntilACommitIsApplied(t *testing.T) {
	r := gitsource.Record{Settings: gitsource.Settings{URL: "https://git.test/fleet"}}
	r.State.Attempt.Outcome = gitsource.Invalid
	require.ErrorContains(t, followingFailure(r, false), "the cluster keeps following")
	r.State.Applied.ID = "an earlier one"
	require.NoError(t, followingFailure(r, false))
	require.Error(t, followingFailure(r, true))
	r.State.Attempt.Outcome = gitsource.Applied
	require.NoError(t, followingFailure(r, true))
}

func TestFollowShowsTheGroupsThatDifferFromItsCommit(t *testing.T) {
	group := func(name, author string) rollout.Status {
		revision := rollout.Revision{Number: 2, Digest: "new", Author: author}
		return rollout.Status{Name: name, Rollout: rollout.Rollout{Target: revision, Stable: revision, Phase: rollout.Done}}
	}
	rows := func(outcome gitsource.Outcome) [][]string {
		var r followingReport
		r.State.Applied.ID, r.State.Groups = "1111111", map[string]string{"shop": "old", "web": "old"}
		r.State.Attempt.Head, r.State.Attempt.Outcome = "2222222", outcome
		r.addGroups([]rollout.Status{group("shop", "commit 2222222"), group("web", "bob")})
		return r.rows("")
	}
	require.Contains(t, rows(gitsource.Delayed), []string{"already", "shop runs commit 2222222"})
	require.Contains(t, rows(gitsource.Applied), []string{"changed", "web: bob has changed the group after commit 1111111"})
}
