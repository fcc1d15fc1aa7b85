package records

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestOnlyAClientThatShowsTheRiskOpensASite(t *testing.T) {
	public := project.Route{Host: "shop.test", Container: "shop-web-"}
	locked := public
	locked.SiteSettings = project.SiteSettings{Login: project.SiteLogin{User: "team", Secret: "door"}}
	// "old" is a revision without a password by a client of 0.6.0, and "failed" one with a password that was reverted.
	for history, endsLocked := range map[string]bool{
		"new old":                false,
		"locked new":             false,
		"locked new old old":     false,
		"locked removed new":     false,
		"new failed new":         false,
		"locked old":             true,
		"locked old new":         true,
		"locked old locked new":  false,
		"locked new locked old":  true,
		"locked removed old old": true,
	} {
		var g rollout.Group
		inEffect := 0
		for i, step := range strings.Fields(history) {
			routes := map[string][]project.Route{"new": {public}, "old": {public}, "locked": {locked}, "failed": {locked}}[step]
			if step != "old" {
				routes = MarkOpened(g, inEffect, routes)
			}
			g.Revisions = append(g.Revisions, rollout.Revision{Number: i + 1, Routes: routes})
			if step != "failed" {
				inEffect = i + 1
			}
		}
		require.Equal(t, endsLocked, KeepLocks(g).Latest().Routes[0].IsLocked(), history)
		require.True(t, IsSameRoute(public, g.Latest().Routes[0]), history)
	}
	require.False(t, IsSameRoute(public, locked))
}
