package gitsync

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestOnlyTheDetailsQuoteAConfig(t *testing.T) {
	p := paths{root: "/cache/repository", dir: "fleet"}
	quoting := errors.New("/cache/repository/fleet/shop/db.yaml: bad value hunter2")
	details := gitsource.Details{Error: "group shop: fleet/shop/db.yaml: bad value hunter2"}
	refusal := &apps.ConfigError{Group: "shop", File: "shop", Err: &project.PositionError{File: "/cache/repository/fleet/shop/db.yaml", Line: 3, Err: quoting}}
	require.Equal(t, Verdict{Outcome: gitsource.Invalid, File: "fleet/shop/db.yaml", Line: 3, Details: details}, p.verdictOfPlan(refusal))

	failed := apps.ApplyResult{Groups: []apps.GroupResult{{Name: "shop", File: "shop", Outcome: apps.Failed, Err: quoting}}}
	for _, v := range []Verdict{p.verdictOfPlan(quoting), p.verdictOfRun(failed, quoting)} {
		require.Equal(t, gitsource.Delayed, v.Outcome)
		require.NotContains(t, v.Reason, "hunter2")
		require.Contains(t, v.Details.Error, "hunter2")
	}
	paused := apps.ApplyResult{Groups: []apps.GroupResult{{Name: "old", Outcome: apps.Skipped}}}
	require.Equal(t, gitsource.Delayed, p.verdictOfRun(paused, nil).Outcome)
}

func TestANewLeaderNamesTheFileOfAFailure(t *testing.T) {
	a := gitsource.Attempt{Commit: gitsource.Commit{ID: "1111111111"}, Files: map[string]string{"web": "fleet/web.bu"}}
	own := rollout.Revision{Number: 1, Digest: "d", Author: a.Commit.AsAuthor()}
	state := rollout.State{
		Groups:   map[string]rollout.Group{"web": {Revisions: []rollout.Revision{own}}},
		Rollouts: map[string]rollout.Rollout{"web": {Target: own, Phase: rollout.Reverted, Failure: new(rollout.Failure)}},
	}
	v := Verdict{Outcome: gitsource.Delayed}.unlessEnded(a, state)
	require.Equal(t, gitsource.Failed, v.Outcome)
	require.Equal(t, "fleet/web.bu", v.File)
}
