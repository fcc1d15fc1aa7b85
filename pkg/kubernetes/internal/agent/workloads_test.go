package agent

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
)

const (
	readyPod    = `{"spec": {"nodeName": "up"}, "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}`
	pendingPod  = `{"status": {"phase": "Pending"}}`
	evictedPod  = `{"spec": {"nodeName": "up"}, "status": {"phase": "Failed"}}`
	strandedPod = `{"spec": {"nodeName": "down"}, "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "False"}]}}`
	leavingPod  = `{"metadata": {"deletionTimestamp": "2030-01-01T00:00:00Z"}, "spec": {"nodeName": "up"}, "status": {"phase": "Running"}}`
	waitingPod  = `{"spec": {"nodeName": "up"}, "status": {"containerStatuses": [{"state": {"waiting": {"reason": "CrashLoopBackOff"}}}]}}`
	flappingPod = `{"metadata": {"name": "flapping"}, "spec": {"nodeName": "up"}, "status": {"conditions": [{"type": "Ready", "status": "True"}], "containerStatuses": [{"restartCount": 4,
		"lastState": {"terminated": {"startedAt": "2030-01-01T00:00:00Z", "finishedAt": "2030-01-01T00:00:02Z"}}}]}}`
)

// apiWith stands for an API server on which all is well, but for the paths that end in suffix.
func apiWith(suffix, response string, err error) getter {
	return func(_ context.Context, path string) ([]byte, error) {
		switch {
		case strings.HasSuffix(path, suffix):
			return []byte(response), err
		case strings.Contains(path, "/endpointslices"):
			return []byte(`{"items": [{"endpoints": [{"conditions": {"ready": false}}, {"conditions": {"ready": true}}]}]}`), nil
		case strings.Contains(path, "/pods"), strings.HasSuffix(path, "/nodes"):
			return []byte(pods(readyPod)), nil
		}
		return []byte(`{"metadata": {"generation": 2}, "status": {"observedGeneration": 2}}`), nil
	}
}

func pods(list ...string) string { return `{"items": [` + strings.Join(list, ",") + `]}` }

func TestReadyMeansUsable(t *testing.T) {
	crash := time.Date(2030, 1, 1, 0, 0, 2, 0, time.UTC)
	for _, c := range []struct {
		suffix, response string
		err              error
		later, earlier   time.Duration // the verdict after the last crash, and another crash before it
		want             string
	}{
		{suffix: "nothing"},
		{suffix: "app=kube-dns", response: pods(readyPod, pendingPod), want: "coredns: a pod is not scheduled"},
		{suffix: "app=kube-dns", response: pods()}, // another server is behind its Service
		{suffix: "app=kube-proxy", response: pods(), want: "kube-proxy: no pod is ready"},
		{suffix: "storageclasses/local-path", err: errNotFound, want: "local-path: it is not installed"},
		{suffix: "apiservices/v1beta1.metrics.k8s.io", err: errNotFound, want: "metrics-server: it is not installed"},
		{suffix: "name=kube-dns", response: `{"items": [{"endpoints": [{"conditions": {"ready": false}}]}]}`, want: "DNS: the Service kube-dns has no ready endpoint"},
		{suffix: "deployments/coredns", err: errNotFound}, // another server has its Service
		{suffix: "services/kube-dns", err: errNotFound, want: "DNS: it is not installed"},
		{suffix: "services/kube-dns", err: errors.New("timeout"), want: "DNS: timeout"},
		{suffix: "daemonsets/kube-proxy", err: errNotFound, want: "kube-proxy: it is not installed"},
		{suffix: "daemonsets/flannel", response: `{"status": {"desiredNumberScheduled": 2}}`}, // the other node is down
		{suffix: "kube-system/daemonsets/flannel", err: errNotFound, want: "flannel: it is not installed"},
		{suffix: "corebox-local-path/deployments/local-path", err: errors.New("timeout"), want: "local-path: cannot read its state: timeout"},
		{suffix: "deployments/metrics-server", response: `{"metadata": {"generation": 2}}`, want: "metrics-server: it is being rolled out"},
		{suffix: "metrics.k8s.io/v1beta1/nodes", response: `{"items": []}`, want: "metrics-server: it does not serve"},
		{suffix: "metrics.k8s.io/v1beta1/nodes", err: errors.New("503"), want: "metrics-server: it does not serve: 503"},
		{suffix: "app=flannel", response: pods(readyPod, evictedPod, strandedPod, leavingPod)},
		{suffix: "app=local-path", response: pods(strandedPod), want: "local-path: no pod is ready"},
		{suffix: "app=local-path", response: pods(waitingPod), want: "local-path: its pod on up is not ready (CrashLoopBackOff)"},
		{suffix: "app=local-path", response: pods(flappingPod), earlier: 5 * time.Minute, want: "local-path: its pod on up keeps crashing"},
		{suffix: "app=local-path", response: pods(flappingPod), earlier: 5 * time.Minute, later: 2 * plan.CrashWindow},
		{suffix: "app=local-path", response: pods(flappingPod), earlier: time.Hour},
		{suffix: "app=local-path", response: pods(flappingPod)}, // once, after reboots
	} {
		spec := plan.Spec{Version: plan.Version{Minor: 36, Patch: 1}, Addons: plan.AllAddons()}
		report := plan.Report{Prepared: spec.Release(), Joined: plan.ControlPlane, Configured: spec.Version, Kubelet: spec.Version, Ready: true, Serving: true}
		cluster := plan.Cluster{Spec: spec, Progress: plan.Progress{Applied: spec.Release()}, Members: []plan.Member{
			{Name: "down", Role: plan.Worker, Granted: true},
			{Name: "up", Role: plan.ControlPlane, Granted: true, Replica: true, Live: true, Active: true, Report: report},
		}}
		leader := &cluster.Members[1]
		now := crash.Add(cmp.Or(c.later, time.Second))
		crashes, before := plan.Crashes{}, crash.Add(-c.earlier)
		crashes.Note(before, plan.Observed{Workloads: []plan.Workload{{Pods: []plan.Pod{{Name: "flapping", Crashed: before}}}}})
		seen := observeWorkloads(t.Context(), spec, apiWith(c.suffix, c.response, c.err))
		crashes.Note(now, seen)
		leader.Workloads = cluster.Judge(now, seen)

		require.Equal(t, c.want == "", cluster.Done(), "%+v: %q", c, cluster.Unusable())
		require.True(t, cluster.NodesAreDone(), "a renewal waits for no add-on")
		require.Equal(t, c.want == "", cluster.Problem(*leader) == "", c)
		require.Contains(t, cluster.Problem(*leader), c.want)
		require.Equal(t, strings.Contains(c.want, "not installed"), cluster.NeedsRestore(), c)

		cluster.Members[1].Workloads.Applied = "an earlier release"
		require.False(t, cluster.Done(), "a verdict from before the add-ons were installed")
	}
}

func TestPodStatusFromBeforeTheBootIsNoEvidence(t *testing.T) {
	n := newScriptedNode(t)
	n.script("/scripts/box", "echo other; echo new")
	pod := func(ready, id string) string {
		return `{"metadata": {"name": "dns"}, "status": {"conditions": [{"type": "Ready", "status": "` + ready + `"}],
			"containerStatuses": [{"containerID": "corebox://` + id + `"}]}}`
	}
	boot := func() *round { return &round{agent: &agent{}, self: plan.Member{Name: "up"}} }
	check := func(r *round, list ...string) error {
		const query = "?fieldSelector=spec.nodeName%3Dup&labelSelector=k8s-app+in+%28kube-dns%2Ckube-proxy%29"
		return r.checkPodsReported(t.Context(), apiWith(query, pods(list...), nil))
	}
	r := boot()
	for range 2 {
		require.ErrorContains(t, check(r, pod("True", "new"), pod("True", "old")), "has not reported on the pod dns yet")
	}
	require.NoError(t, check(r, pod("True", "new")))
	require.NoError(t, check(r, pod("True", "crashed")), "that is the pod's problem, and not the node's")

	require.NoError(t, check(boot(), pod("False", "old")))
	require.NoError(t, check(boot(), strings.Replace(pod("True", "old"), `"name"`, `"deletionTimestamp"`, 1)))
	require.NoError(t, check(boot()))
}
