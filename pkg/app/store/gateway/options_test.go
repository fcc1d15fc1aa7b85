package gateway

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/rollout"
)

func TestADeployerChangesOnlyTheOptionsOfARevisionInPlace(t *testing.T) {
	stored := rollout.Revision{Number: 1, Digest: "a", Author: "root", Strategy: rollout.Strategy{Parallel: 1}, Timeout: time.Minute}
	check := func(edit func(*rollout.Revision)) error {
		next := stored
		next.Strategy.Parallel = 2
		edit(&next)
		old := rollout.Group{Revisions: []rollout.Revision{stored}}
		return Deployer{Name: "ci"}.CheckRevisions("web", old, rollout.Group{Revisions: []rollout.Revision{next}}, rollout.Rollout{})
	}
	require.NoError(t, check(func(*rollout.Revision) {}))
	require.Error(t, check(func(r *rollout.Revision) { r.Digest = "b" }))
	require.Error(t, check(func(r *rollout.Revision) { r.Author = "ci" }))
	require.Error(t, check(func(r *rollout.Revision) { r.Timeout = 0 }))
	require.Error(t, check(func(r *rollout.Revision) { r.Selector, _ = rollout.ParseSelector("role") }))
}
