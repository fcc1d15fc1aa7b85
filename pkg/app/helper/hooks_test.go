//go:build full

package helper_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARestartRunsHooksAndRestartsDependents(t *testing.T) {
	t.Parallel()
	n := newLab(t, "role=shop").first
	n.says(n.deploy("shop", `
services:
  db: {<<: *app, restart: always, post_start: [{command: sh -c 'echo ran >>/tmp/hook'}]}
  web: {<<: *app, depends_on: {db: {condition: service_started, restart: true}}}
  other: {<<: *app, depends_on: [db]}`))
	web, other := n.start("shop-web-1"), n.start("shop-other-1")
	n.says("appctl restart -p shop db")
	require.Equal(t, "ran\nran", n.inside("db", "cat /tmp/hook"))
	require.NotEqual(t, web, n.start("shop-web-1"))
	require.Equal(t, other, n.start("shop-other-1"))
}
