//go:build full

package kubernetes

import "github.com/stretchr/testify/require"

// statusOutput has the problems too, which make the command fail.
const statusOutput = "nodectl kubernetes status 2>&1 || true"

// checkBrokenAddons has one crash-loop, and then deletes it and parts of the others.
func (c *cluster) checkBrokenAddons() {
	const (
		// The alert CoreboxNodeProblem fires on this.
		problemMetric = `curl -fsS http://127.0.0.1:9111/metrics | grep '^corebox_node_problem{topic="failed health checks"} 1' || echo none`
		dashboard     = `timeout 10 nodectl dashboard --listen 127.0.0.1:0 | { read -r url
			curl -sN -H "Authorization: Bearer ${url#*=}" "${url%#*}api/live" || true; }`
	)
	first := c.Nodes[0]
	version := first.Run("nodectl kubernetes status -o json | jq -r .version")
	first.Await("none", problemMetric)

	first.Run(`kubectl patch -n corebox-local-path deployment local-path --type json \
		-p '[{"op": "add", "path": "/spec/template/spec/containers/0/command/-", "value": "--no-such-flag"}]'`)
	first.AwaitLines(1, `local-path: its pod on node\d (keeps crashing|is not ready \((Error|CrashLoopBackOff)\))`, statusOutput)
	first.Await("corebox_node_problem", problemMetric)
	first.Await("51-kubernetes", dashboard)
	c.refused(first, "waiting: local-path: ", "nodectl kubernetes upgrade --timeout 30s "+version)

	first.Run(`kubectl delete -n corebox-local-path deployment local-path
		kubectl delete apiservice v1beta1.metrics.k8s.io
		kubectl delete -n kube-system deployment/coredns service/kube-dns daemonset/kube-proxy configmap/kube-proxy`)
	first.AwaitLines(4, "(DNS|kube-proxy|local-path|metrics-server): it is not installed", statusOutput)
	require.NotContains(c.T, first.Run("nodectl kubernetes enable"), "it is not installed")
	first.Run("nodectl kubernetes status")
	require.Contains(c.T, first.Run("kubectl get -n kube-system configmap kube-proxy -o yaml"), "mode: nftables")
	require.Contains(c.T, first.Run("kubectl top nodes"), "node")
	first.Await("none", problemMetric)
}
