package coordinator

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/rollout"
	"github.com/corebox-os/corebox/pkg/app/store/keys"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestOnlyNewProblemsCountAgainstAConfig(t *testing.T) {
	f := newFleet(t)
	const (
		own    = `{"kind":"workload","application":"web","name":"web.service","cause":"has failed"}`
		others = `{"kind":"workload","application":"db","name":"db.service","cause":"has failed"}`
		check  = `{"kind":"failed health checks","checks":["disk"]}`
		checks = `{"kind":"failed health checks","checks":["disk","dns"]}`
	)
	f.put(layout.Nodes+"n1", `{"name":"n1"}`)
	f.put(keys.Specs+"web", records.Encode(rollout.Group{Revisions: []rollout.Revision{{Number: 1, Digest: "d", Parallel: 1}}}))
	problems := func(findings string) (texts []string) {
		f.put(layout.Live+"n1", `{"compose":8,"findings":[`+findings+`]}`)
		c := f.coordinator(t.Context())
		_, err := c.work(t.Context())
		require.NoError(t, err)
		for _, a := range c.harm(c.State(), time.Now())["web"].Ailments {
			texts = append(texts, a.Problem)
		}
		return texts
	}
	require.Empty(t, problems(own+","+check))
	require.Empty(t, problems(own+","+check+","+others))
	require.Equal(t, []string{"health check dns: it fails"}, problems(checks))
	require.Equal(t, []string{"workload web.service: has failed"}, problems(own), "it had recovered")
}

func TestAReplicaTakesOverFromAnEarlierRelease(t *testing.T) {
	f := newFleet(t)
	lease, err := f.store.Grant(t.Context(), 3600)
	require.NoError(t, err)
	_, err = f.store.Put(t.Context(), keys.Coordinator, "old", clientv3.WithLease(lease.ID))
	require.NoError(t, err)
	f.put(layout.Live+"old", `{"compose":7}`)
	f.put(layout.Live+"new", `{"compose":8}`)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { Run(t.Context(), f.store, "new", time.Hour, storetest.Quiet()) })
	require.Eventually(t, func() bool {
		holder, err := keys.Get(t.Context(), f.store, keys.Coordinator)
		return err == nil && string(holder) == "new"
	}, time.Minute, 10*time.Millisecond)
	for _, pair := range [][2]string{{"old", "new"}, {"new", "new"}, {"new", "starting"}} {
		takesOver, err := knowsMore(t.Context(), f.store, pair[0], pair[1])
		require.NoError(t, err)
		require.False(t, takesOver, pair)
	}
}
