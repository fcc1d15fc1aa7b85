package agent

import (
	"io"
	"os"
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/record"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

func TestALockedStepRunsOnlyIfItIsStillDueAndIsReportedAfterwards(t *testing.T) {
	n, store, log := newScriptedNode(t), kvtest.New(), logrus.New()
	log.SetOutput(io.Discard)
	a := &agent{log: log, store: store.Client(), session: new(concurrency.Session), setbacks: map[plan.Step]setback{}}
	t.Setenv("COREBOX_ROOT", "/")
	n.Write(local.StateFile, `{"format": 1, "node": {"name": "n1"}}`)
	store.Put(layout.Nodes+"n1", `{"name": "n1", "labels": {"`+plan.Label+`": "`+string(plan.ControlPlane)+`"}}`, 0)
	store.Put(layout.KubernetesSetup+"spec", `{"id": "a", "disabled": true}`, 0)
	n.Write(begunFile, "") // so a reset is due
	n.script("/opt/bin/kubeadm", "exit 1")

	ran, err := a.runLocked(t.Context(), plan.Reset)
	require.ErrorIs(t, err, os.ErrNotExist, "the report has no directory yet")
	require.False(t, ran)

	n.Write(problemFile, "")
	ran, err = a.runLocked(t.Context(), plan.Create)
	require.NoError(t, err)
	require.False(t, ran)
	require.Empty(t, n.calls())

	ran, err = a.runLocked(t.Context(), plan.Reset)
	require.NoError(t, err)
	require.True(t, ran)
	require.Contains(t, n.calls(), "kubeadm reset")
	cluster, err := record.Read(t.Context(), a.store)
	require.NoError(t, err)
	require.Empty(t, cluster.Members[0].Step)
	require.NotNil(t, cluster.Members[0].Failure)
}
