package kubernetes

import (
	"context"
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/record"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

// afterGet is a store in which something happens after each read.
type afterGet struct {
	clientv3.KV
	then func()
}

func (a afterGet) Get(ctx context.Context, key string, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	defer a.then()
	return a.KV.Get(ctx, key, options...)
}

func TestReportsFromBeforeAPowerCutAreNoEvidence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := kvtest.New()
		client := store.Client()
		spec := plan.Spec{ID: "id", Version: plan.Version{Minor: 36, Patch: 1}}
		require.NoError(t, record.ChangeSpec(t.Context(), client, func(s *plan.Spec) error {
			*s = spec
			return nil
		}))
		require.NoError(t, record.ChangeProgress(t.Context(), client, func(p *plan.Progress) { p.Applied = spec.Release() }))
		role := registry.Labels{plan.Label: string(plan.ControlPlane)}
		node, err := json.Marshal(registry.Node{Name: "a", Labels: role, Granted: role, Replica: true})
		require.NoError(t, err)
		store.Put(layout.Nodes+"a", string(node), 0)
		granted, err := client.Grant(t.Context(), 3600)
		require.NoError(t, err)
		lease := granted.ID
		store.Put(layout.Live+"a", `{"bootID": "boot"}`, int64(lease))

		report := func(term uint64) {
			require.NoError(t, record.Publish(t.Context(), client, "a", plan.Report{
				Cluster: spec.ID, BootID: "boot", Term: term, Prepared: spec.Release(), Joined: plan.ControlPlane, Configured: spec.Version, Kubelet: spec.Version,
				Ready: true, Serving: true, Workloads: &plan.Verdict{Applied: spec.Release(), Boots: []string{"boot"}},
			}, lease))
		}
		// status has something happen while the command waits.
		status := func(meanwhile func()) error {
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			s, err := NewOperator(&clientv3.Client{KV: afterGet{client, meanwhile}}, "", nil, nil, nil).Status(ctx)
			require.NoError(t, err)
			return s.Err()
		}
		nothing := func() {}

		store.Term = 2
		report(2)
		require.NoError(t, status(nothing))
		store.Term = 3
		require.ErrorContains(t, status(nothing), "no report since the store has elected its leader: a")
		require.NoError(t, status(func() { report(3) }), "it was only an election")
		report(0)
		require.NoError(t, status(nothing), "release 0.4.0 reports no term")
		report(3)
		store.Term = 4
		require.ErrorContains(t, status(func() { store.Expire(lease) }), "not all nodes are Ready")
	})
}
