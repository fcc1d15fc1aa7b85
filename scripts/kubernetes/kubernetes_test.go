//go:build full

package kubernetes

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestKubernetesCluster takes one cluster through all steps, because starting it is the expensive part.
func TestKubernetesCluster(t *testing.T) {
	c := newCluster(t, 3)
	c.step("group config", c.installKubernetes)
	c.step("firewall", c.enableFirewall)
	c.step("Services and DNS", c.checkServices)
	c.step("closed ports", c.checkClosedPorts)
	c.step("keys", c.checkKeys)
	c.step("StatefulSet", c.checkStatefulSet)
	c.step("mistakes", c.checkMistakes)
	c.step("graceful shutdown", c.checkGracefulShutdown)
	c.step("rolling update", c.checkRollingUpdate)
	c.step("loss of a control-plane node", c.checkLoss)
}

const inShop = "kubectl exec deployment/shop -- "

func (c *cluster) checkServices() {
	first := c.nodes[0]
	first.apply("shop.yaml")
	first.await("3/3", "kubectl get deployment shop")
	first.await("serving", "kubectl logs deployment/shop")
	clusterIP := first.run("kubectl get service stock -o 'jsonpath={.spec.clusterIP}'")
	for _, n := range c.nodes {
		c.await("the NodePort of "+n.name+" serves", func() error { return order(n.address) })
		n.await("served by shop-", "curl -fsS -m 20 http://"+clusterIP)
	}
	// A pod on one node reaches those on the others, the nodes' DNS, and other hosts through NAT.
	// It does so after the routes were lost, as they are with a link's address.
	for _, n := range c.nodes {
		n.run("ip -4 route | grep '^10.244.* via ' | while read -r pods _; do ip route del $pods; done")
	}
	for pod := range strings.FieldsSeq(first.run("kubectl get pods -l app=shop -o 'jsonpath={.items[*].status.podIP}'")) {
		first.await("served by shop-", inShop+"timeout 20 wget -qO- http://"+pod)
	}
	first.await(c.nodes[3].address, inShop+"nslookup -type=a node4.node.corebox.")
	for _, n := range c.nodes[:3] { // one wrong response would fail, since the site's DNS server knows no name
		first.run(inShop + "nslookup -type=a " + n.name + ".node.corebox.")
	}
	first.await(subnet, inShop+"timeout 20 wget -qO- http://"+gateway+"/client")
}

// checkKeys tries a real Secret. TestKubernetesKeys in pkg/cluster/clustertest has every role and request.
func (c *cluster) checkKeys() {
	const key = "/corebox/cluster/kubernetes/secrets/default/password"
	first, worker := c.nodes[0], c.nodes[3]
	first.run("kubectl create secret generic password --from-literal password=hunter2")
	for _, n := range c.nodes[:3] {
		n.await("hunter2", "kvctl get "+key)
	}
	for _, refused := range []struct {
		n      *node
		script string
	}{
		{first, "sudo -u core kvctl get " + key},
		{first, "sudo -u core kvctl put " + key + " x"},
		{first, "sudo -u core cat /var/lib/corebox/cluster/kubernetes/client.pem"},
		{worker, "kvctl get " + key},
		{worker, "kvctl del " + key},
	} {
		output, err := refused.n.try(refused.script)
		if err == nil || !strings.Contains(strings.ToLower(output), "permission denied") {
			c.t.Errorf("%s on %s was not refused: %s", refused.script, refused.n.name, output)
		}
	}
	first.run(`kubectl run reader --image busybox:test --restart Never --overrides '{"spec": {"hostNetwork": true, "nodeName": "node1"}}' -- wget -qO- http://127.0.0.1:2379/v2/keys` + key)
	first.await("server returned error: HTTP/1.1 40", "kubectl logs reader")
	first.run("kubectl delete pod reader")
}

// awaitLedger waits until the StatefulSet's volume has recorded so many starts.
func (c *cluster) awaitLedger(starts int) {
	c.t.Helper()
	c.nodes[0].await(strings.TrimSpace(strings.Repeat("start\n", starts)), inShop+"timeout 20 wget -qO- http://ledger-0.ledger/")
}

func (c *cluster) checkStatefulSet() {
	c.nodes[0].apply("ledger.yaml")
	c.awaitLedger(1)
	c.nodes[0].run("kubectl delete pod ledger-0")
	c.awaitLedger(2)
}

// checkMistakes runs the config's scripts on a worker whose drain was given up while it was not
// ready, and whose label has changed.
func (c *cluster) checkMistakes() {
	first, worker := c.nodes[0], c.nodes[3]
	worker.run("systemctl stop kubelet; touch /var/lib/kubelet/cordoned-for-update")
	first.run("kubectl cordon node4")
	first.await("NotReady,SchedulingDisabled", "kubectl get node node4")
	worker.run("UPDATE_OUTCOME=cancelled timeout 5m /etc/corebox/post-reboot.d/50-kubernetes; systemctl start kubelet")
	c.awaitReady()

	worker.run("echo control-plane >/var/lib/kubelet/joined")
	output, err := worker.try("kubernetes-join")
	if err == nil || !strings.Contains(output, "joined as control-plane") {
		c.t.Errorf("a change of the role was accepted: %s", output)
	}
	worker.run("echo worker >/var/lib/kubelet/joined")
}

// checkGracefulShutdown begins one shutdown through logind's interface, and one as the updater and the power button do.
func (c *cluster) checkGracefulShutdown() {
	first, worker := c.nodes[0], c.nodes[3]
	for i, command := range []string{"reboot", "systemctl start --no-block poweroff.target"} {
		first.apply("slow.yaml")
		first.await("Running", "kubectl get pod slow")
		worker.run("rm -f /var/log/slow")
		_, _ = worker.try(command) // the shutdown may kill it
		c.awaitShutdown(worker)
		if log := c.read(worker.dir + "/var/log/slow"); log != "preStop\nstopped\n" {
			c.t.Errorf("after %q, the pod has logged %q", command, log)
		}
		worker.boot()
		first.await("imminent node shutdown", "kubectl get pod slow -o 'jsonpath={.status.message}'")
		first.run("kubectl delete pod slow")
		c.awaitReady()
		c.awaitLedger(3 + i)
	}
}

// awaitShutdown returns the first of some nodes to have shut down.
func (c *cluster) awaitShutdown(nodes ...*node) (off *node) {
	c.t.Helper()
	c.await("a node shuts down", func() error {
		i := slices.IndexFunc(nodes, (*node).hasShutDown)
		if i < 0 {
			return errors.New("all are running")
		}
		off = nodes[i]
		return nil
	})
	off.cutPower()
	return off
}

func (c *cluster) checkRollingUpdate() {
	first := c.nodes[0]
	for _, n := range c.nodes {
		n.run(`mkdir -p /etc/corebox/services.d; printf 'PORT=30080\nCHECK=http /\nTIMEOUT=20s\n' >/etc/corebox/services.d/shop.conf`)
	}
	first.await("3/3", "kubectl get deployment shop")
	first.awaitLines(4, "30080/tcp", "nodectl services shop")
	stop := c.sendOrders()
	c.publish("2")
	for range c.nodes {
		n := c.awaitShutdown(c.nodes...)
		c.t.Log(time.Now().Format(time.TimeOnly), n.name, "reboots")
		c.checkDrained(n)
		n.boot()
	}
	for _, n := range c.nodes {
		n.await("completed", "updatectl history")
	}
	c.awaitReady() // a cordoned node does not count
	sent, failures := stop()
	c.t.Logf("%d of %d requests failed", len(failures), sent)
	c.check(errors.Join(failures...))
	c.awaitLedger(5)
}

// checkDrained fails unless a node is the only one that is cordoned, and has no workloads left.
func (c *cluster) checkDrained(n *node) {
	other := c.nodes[0]
	if n == other {
		other = c.nodes[1]
	}
	other.await("", "kubectl get --raw /readyz")
	if cordoned := other.run("kubectl get nodes --field-selector spec.unschedulable=true -o name"); cordoned != "node/"+n.name {
		c.t.Errorf("%s reboots, and these are cordoned: %q", n.name, cordoned)
	}
	if left := other.run("kubectl get pods -o name --field-selector spec.nodeName=" + n.name); left != "" {
		c.t.Errorf("%s reboots with %s", n.name, left)
	}
}

// checkLoss cuts the power of the node that leads the controllers.
func (c *cluster) checkLoss() {
	holder := c.nodes[0].run("kubectl get lease -n kube-system kube-controller-manager -o 'jsonpath={.spec.holderIdentity}'")
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return strings.HasPrefix(holder, n.name+"_") })
	if i < 0 {
		c.t.Fatalf("no node is the leader %q", holder)
	}
	lost, other := c.nodes[i], c.nodes[(i+1)%3]
	lost.cutPower()
	other.await("NotReady", "kubectl get node "+lost.name)
	other.await("hunter2", "kubectl get secret password -o 'jsonpath={.data.password}' | base64 -d")
	other.await("", "kubectl rollout restart deployment shop")
	other.await("successfully rolled out", "kubectl rollout status --watch=false deployment shop")
	for _, n := range c.nodes {
		if n != lost {
			c.await(fmt.Sprintf("the NodePort of %s serves", n.name), func() error { return order(n.address) })
		}
	}
	lost.boot()
	c.awaitReady()
}
