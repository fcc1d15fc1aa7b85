package workload

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

func TestARepairThatFailsIsRepeatedLessOften(t *testing.T) {
	var second int
	var tries []int
	r := Repairer{Changed: func() {}, Repair: func(context.Context, string) error {
		tries = append(tries, second)
		return errors.New("no image")
	}}
	for second = range 40 {
		r.Update(t.Context(), []string{"shop"}, time.Unix(int64(second), 0))
		r.Wait()
	}
	require.Equal(t, []int{2, 6, 14, 30}, tries)
	require.Contains(t, r.Failures()["shop"], "no image")
	r.Update(t.Context(), nil, time.Unix(40, 0))
	require.Empty(t, r.Failures())
}

func TestOneComparisonDrivesRepairHealthAndLocks(t *testing.T) {
	c := Comparison{Findings: []condition.Finding{
		{Want: condition.Want{Group: "queue", Service: "worker", Lock: "a", StandsBy: true}, Kind: condition.Missing, Problem: "has no container"},
		{Want: condition.Want{Group: "edge", Service: "proxy", Lock: "b"}, Container: "edge-proxy-1", Kind: condition.Failing, Problem: "is unhealthy"},
		{Want: condition.Want{Group: "edge", Service: "dns", Lock: "c"}, Container: "edge-dns-1", Kind: condition.Pending, Problem: "has not passed its health check"},
		{Want: condition.Want{Group: "shop", Service: "web"}, Container: "front", Kind: condition.Ended, Problem: "has exited with code 0"},
	}}
	dead := func() map[string]string {
		texts := map[string]string{}
		for _, f := range c.Dead() {
			texts[f.Name] = f.Error()
		}
		return texts
	}
	require.Equal(t, []string{"queue"}, c.Incomplete())
	require.Equal(t, map[string]string{
		"queue/worker": "it has no container",
		"edge-proxy-1": "it is unhealthy; see 'appctl logs -p edge proxy'",
		"front":        "it has exited with code 0; see 'appctl logs -p shop web', and start it with 'appctl restart -p shop web'",
	}, dead())
	c.OnTrial = []string{"shop"}
	require.Equal(t, []string{"queue"}, c.Incomplete())
	require.Contains(t, dead(), "queue/worker")
	c.OnTrial = []string{"queue"}
	require.Empty(t, c.Incomplete())

	root := t.TempDir()
	w := NewWatch(Node{Root: local.Root(root)})
	require.NoError(t, w.publishLocks(c.Findings))
	cannotStart, _ := projectdir.JudgeLock(root, "a")
	require.EqualError(t, cannotStart, "service worker has no container")
	_, broken := projectdir.JudgeLock(root, "b")
	require.EqualError(t, broken, "service proxy is unhealthy")
	require.NoError(t, errors.Join(projectdir.JudgeLock(root, "c")))
	require.NoError(t, w.publishLocks(nil))
	require.NoError(t, errors.Join(projectdir.JudgeLock(root, "a")))
}
