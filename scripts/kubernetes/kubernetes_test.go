//go:build full

package kubernetes

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// TestKubernetesCluster takes one cluster through all steps, because starting it is the expensive part.
// -run selects among them. Each needs those up to "StatefulSet", and "restore" needs "bundle".
func TestKubernetesCluster(t *testing.T) {
	c := newCluster(t, 3, true)
	c.Step("firewall", c.enableFirewall)
	c.Step("enable", c.checkEnable)
	c.Step("Services and DNS", c.checkServices)
	c.Step("Helm", c.checkHelm)
	c.Step("metrics", c.checkMetrics)
	c.Step("broken add-ons", c.checkBrokenAddons)
	c.Step("closed ports", c.checkClosedPorts)
	c.Step("keys", c.checkKeys)
	c.Step("StatefulSet", c.checkStatefulSet)
	c.Step("mistakes", c.checkMistakes)
	c.Step("other registry", c.checkOtherRegistry)
	c.Step("deleted Node", c.checkDeletedNode)
	c.Step("upgrade", c.checkUpgrade)
	c.Step("certificates", c.checkCertificates)
	c.Step("expired kubelets", c.checkExpiredKubelets)
	c.Step("rolling update", c.checkRollingUpdate)
	c.Step("NetworkPolicies", c.checkPolicies)
	c.Step("power cut", c.checkPowerCut)
	c.Step("NetworkPolicies after it", c.checkPoliciesAfterPowerCut)
	c.Step("graceful shutdown", c.checkGracefulShutdown)
	c.Step("loss of a control-plane node", c.checkLoss)
	c.Step("remove", c.checkRemove)
	c.Step("bundle", c.makeBundle)
	c.Step("restore", c.checkRestore)
	c.Step("forced remove", c.checkForcedRemove)
	c.Step("disable", c.checkDisable)
}

const inShop = "kubectl exec deployment/shop -- "

func (c *cluster) checkServices() {
	first := c.Nodes[0]
	c.apply(first, "shop.yaml")
	first.Await("3/3", "kubectl get deployment shop")
	first.Await("serving", "kubectl logs deployment/shop")
	clusterIP := first.Run("kubectl get service stock -o 'jsonpath={.spec.clusterIP}'")
	for _, n := range c.Nodes {
		c.Await("the NodePort of "+n.Name+" serves", func() error { return order(n.Address) })
		n.Await("served by shop-", "curl -fsS -m 20 http://"+clusterIP)
	}
	// A pod on one node reaches those on the others, the nodes' DNS, and other hosts through NAT.
	for pod := range strings.FieldsSeq(first.Run("kubectl get pods -l app=shop -o 'jsonpath={.items[*].status.podIP}'")) {
		first.Await("served by shop-", inShop+"timeout 20 wget -qO- http://"+pod)
	}
	first.Await(c.Nodes[3].Address, inShop+"nslookup -type=a node4.node.corebox.")
	for _, n := range c.Nodes[:3] { // one wrong response would fail, since the site's DNS server knows no name
		first.Run(inShop + "nslookup -type=a " + n.Name + ".node.corebox.")
	}
	first.Await("10.77.", inShop+"timeout 20 wget -qO- http://"+lab.Gateway+"/client")
	first.Await("1350", inShop+"cat /sys/class/net/eth0/mtu") // the lab's, less VXLAN's header
	c.registerShop()

	// Pods cannot take all memory or all PIDs.
	first.Await("512Mi", "kubectl get --raw /api/v1/nodes/node4/proxy/configz | jq -r .kubeletconfig.systemReserved.memory")
	first.Await("", "cat /sys/fs/cgroup/kubepods/pids.max /sys/fs/cgroup/pids/kubepods/pids.max 2>&1 | grep '^[0-9]'")
}

// checkKeys tries a real Secret. TestKubernetesKeys in pkg/testbed/clustertest has every role and request.
func (c *cluster) checkKeys() {
	const key = "/corebox/cluster/kubernetes/secrets/default/password"
	first, worker := c.Nodes[0], c.Nodes[3]
	first.Run("kubectl create secret generic password --from-literal password=hunter2")
	for _, n := range c.Nodes[:3] {
		n.Await("k8s:enc:secretbox:v1:", "kvctl get "+key)
		if strings.Contains(n.Run("kvctl get "+key), "hunter2") {
			c.T.Errorf("%s stores the Secret in plain text", n.Name)
		}
	}
	for _, refused := range []struct {
		n      *lab.Node
		script string
	}{
		{first, "sudo -u core kvctl get " + key},
		{first, "sudo -u core kvctl put " + key + " x"},
		{first, "sudo -u core cat /var/lib/corebox/cluster/kubernetes/client.pem"},
		{worker, "kvctl get " + key},
		{worker, "kvctl del " + key},
	} {
		output, err := refused.n.Try(refused.script)
		if err == nil || !strings.Contains(strings.ToLower(output), "permission denied") {
			c.T.Errorf("%s on %s was not refused: %s", refused.script, refused.n.Name, output)
		}
	}
	first.Run(`kubectl run reader --image busybox:test --restart Never --overrides '{"spec": {"hostNetwork": true, "nodeName": "node1"}}' -- wget -qO- http://127.0.0.1:2379/v2/keys` + key)
	first.Await("server returned error: HTTP/1.1 40", "kubectl logs reader")
	first.Run("kubectl delete pod reader")
}

// awaitLedger waits until the StatefulSet's volume has recorded another start.
func (c *cluster) awaitLedger() {
	c.T.Helper()
	c.starts++
	c.Nodes[0].Await(strings.TrimSpace(strings.Repeat("start\n", c.starts)), inShop+"timeout 20 wget -qO- http://ledger-0.ledger/")
}

func (c *cluster) checkStatefulSet() {
	c.apply(c.Nodes[0], "ledger.yaml")
	c.awaitLedger()
	c.Nodes[0].Run("kubectl delete pod ledger-0")
	c.awaitLedger()
}

// checkMistakes has a worker whose drain was given up while it was not ready, and whose label has changed.
func (c *cluster) checkMistakes() {
	first, worker := c.Nodes[0], c.Nodes[3]
	worker.Run("systemctl stop kubelet; touch /var/lib/kubelet/cordoned-for-update")
	first.Run("kubectl cordon node4")
	first.Await("NotReady,SchedulingDisabled", "kubectl get node node4")
	first.Await("51-kubernetes", "nodectl nodes")
	first.Run("systemctl stop corebox-kubernetes")
	c.refused(first, "51-kubernetes", "nodectl health")
	first.Run("systemctl start corebox-kubernetes")
	c.refused(first, "node4 .*NotReady", "nodectl kubernetes status")
	worker.Run("UPDATE_OUTCOME=cancelled timeout 5m /etc/corebox/post-reboot.d/50-kubernetes; systemctl start kubelet")
	c.awaitReady()

	first.Run("nodectl label node4 kubernetes=control-plane")
	c.refused(first, "node4: it joined as worker", "nodectl kubernetes enable")
	c.refused(worker, "(?i)no such file", "ls /run/corebox/secrets/kubernetes-ca")
	first.Run("nodectl label node4 kubernetes=worker")
	first.Await("", "nodectl kubernetes status")
	c.refused(first, "cannot be changed", "nodectl kubernetes enable --pod-network 10.1.0.0/16")
	c.refused(first, "upgrade' changes that", "nodectl kubernetes enable --version "+c.current.version)
	c.refused(first, "cannot be downgraded", "nodectl kubernetes upgrade "+previousMinor+".0")
	c.refused(first, "cannot skip a minor version", "nodectl kubernetes upgrade 1.99.0")
	c.refused(first, "cannot find Kubernetes v"+currentMinor+".99", "nodectl kubernetes upgrade "+currentMinor+".99")
	c.refused(first, "add --delete-objects", "nodectl kubernetes disable")
	c.refused(worker, "needs the role operator", "nodectl kubernetes renew")
	c.refused(worker, "needs the role operator", "nodectl kubernetes kubeconfig")
}

// checkDeletedNode has the worker register again, with another hostname and another subnet. The
// StatefulSet's pod waits for that node, and could not be reached if it started in the former subnet.
func (c *cluster) checkDeletedNode() {
	const subnet = "kubectl get node node4 -o 'jsonpath={.spec.podCIDR}'"
	first, worker := c.Nodes[0], c.Nodes[3]
	former := first.Run(subnet)
	first.Run("kubectl delete node node4")
	first.Await("it has no Node object", "nodectl kubernetes status || true")
	first.AwaitLines(0, "pod/", "kubectl get pods --all-namespaces -o name --field-selector spec.nodeName=node4")
	first.Run(`echo '{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "other"}, "spec": {"podCIDR": "` + former + `"}}' | kubectl create -f -`)
	worker.Run("hostname renamed")
	first.Await("/24", subnet+" | grep -vF "+former)
	first.Run("kubectl delete node other")
	c.awaitReady()
	worker.Run("hostname node4")
	c.awaitLedger()
	c.awaitShop()
}

// checkGracefulShutdown begins one shutdown through logind's interface, and one as the updater and the power button do.
func (c *cluster) checkGracefulShutdown() {
	first, worker := c.Nodes[0], c.Nodes[3]
	const dnsOnWorker = "kubectl get pods -n kube-system -l k8s-app=kube-dns --field-selector spec.nodeName=node4"
	first.Run(`kubectl cordon node1 node2 node3
		kubectl delete -n kube-system $(kubectl get pods -n kube-system -l k8s-app=kube-dns -o name | head -n 1)`)
	first.Await("1/1", dnsOnWorker)
	first.Run("kubectl uncordon node1 node2 node3")
	for _, command := range []string{"reboot", "systemctl start --no-block poweroff.target"} {
		c.apply(first, "slow.yaml")
		first.Await("Running", "kubectl get pod slow")
		worker.Run("rm -f /var/log/slow")
		_, _ = worker.Try(command) // the shutdown may kill it
		c.AwaitShutdown()
		if log := c.Read(worker.Dir + "/var/log/slow"); log != "preStop\nstopped\n" {
			c.T.Errorf("after %q, the pod has logged %q", command, log)
		}
		if pods := first.Run(dnsOnWorker); strings.Contains(pods, "1/1") {
			c.T.Errorf("after %q, CoreDNS on the node is still in its Service:\n%s", command, pods)
		}
		worker.PowerOn()
		first.Await("imminent node shutdown", "kubectl get pod slow -o 'jsonpath={.status.message}'")
		first.Run("kubectl delete pod slow")
		c.awaitReady()
		c.awaitLedger()
	}
}

func (c *cluster) checkRollingUpdate() {
	first := c.Nodes[0]
	first.Await("3/3", "kubectl get deployment shop")
	first.AwaitLines(4, "30080/tcp", "nodectl services shop")
	stop := c.sendOrders()
	c.Slot = c.Publish("2")
	for range c.Nodes {
		n := c.AwaitShutdown()
		c.T.Log(time.Now().Format(time.TimeOnly), n.Name, "reboots")
		c.checkDrained(n)
		n.PowerOn()
	}
	for _, n := range c.Nodes {
		n.Await("completed", "updatectl history")
	}
	c.awaitReady() // a cordoned node does not count
	c.wantNoFailure(stop)
	c.awaitLedger()
}

// checkDrained fails unless a node is the only one that is cordoned, and has no workloads left.
func (c *cluster) checkDrained(n *lab.Node) {
	other := c.Nodes[0]
	if n == other {
		other = c.Nodes[1]
	}
	other.Await("", "kubectl get --raw /readyz")
	if cordoned := other.Run("kubectl get nodes --field-selector spec.unschedulable=true -o name"); cordoned != "node/"+n.Name {
		c.T.Errorf("%s reboots, and these are cordoned: %q", n.Name, cordoned)
	}
	if left := other.Run("kubectl get pods -o name --field-selector spec.nodeName=" + n.Name); left != "" {
		c.T.Errorf("%s reboots with %s", n.Name, left)
	}
}

// checkLoss cuts the power of the node that leads the controllers.
func (c *cluster) checkLoss() {
	holder := c.Nodes[0].Run("kubectl get lease -n kube-system kube-controller-manager -o 'jsonpath={.spec.holderIdentity}'")
	i := slices.IndexFunc(c.Nodes, func(n *lab.Node) bool { return strings.HasPrefix(holder, n.Name+"_") })
	if i < 0 {
		c.T.Fatalf("no node is the leader %q", holder)
	}
	lost, other := c.Nodes[i], c.Nodes[(i+1)%3]
	lost.CutPower()
	other.Await("NotReady", "kubectl get node "+lost.Name)
	other.Await("hunter2", "kubectl get secret password -o 'jsonpath={.data.password}' | base64 -d")
	other.Await("", "kubectl rollout restart deployment shop")
	other.Await("successfully rolled out", "kubectl rollout status --watch=false deployment shop")
	for _, n := range c.Nodes {
		if n != lost {
			c.Await(fmt.Sprintf("the NodePort of %s serves", n.Name), func() error { return order(n.Address) })
		}
	}
	lost.PowerOn()
	c.awaitReady()
}
