//go:build full

package kubernetes

import (
	"regexp"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// TestKubernetesAdoption takes over a cluster that the config of release 0.3.0 has made.
func TestKubernetesAdoption(t *testing.T) {
	c := newCluster(t, 1, false)
	c.Step("group config", c.installScripted)
	c.Step("adoption", c.checkAdoption)
	c.Step("reboot", c.checkAdoptedReboot)
	c.Step("thresholds", c.checkThresholds)
	c.Step("broken DNS", c.checkBrokenDNS)
	c.Step("deleted DNS", c.checkDeletedDNS)
	c.Step("deleted Node", c.checkNodeReturns)
	c.Step("lost label", c.checkLostLabel)
	c.Step("disable", c.checkDisable)
}

// installScripted follows the manual of release 0.3.0, for a control-plane node and a worker.
func (c *cluster) installScripted() {
	first, worker := c.Nodes[0], c.Nodes[1]
	for _, image := range c.offer(c.scripted) {
		c.pull(first, image)
		if !regexp.MustCompile("apiserver|controller|scheduler").MatchString(image) {
			c.pull(worker, image)
		}
	}
	c.pullTestImage()
	for _, n := range c.Nodes {
		n.Run(`sed -i 's/="/="--fail-swap-on=false /' /etc/default/kubelet`) // the host may have swap
	}
	upstream := regexp.MustCompile(`https://(dl.k8s.io/release|github.com/\S+/download/[^/]+)`)
	c.Write(first.Dir+"/var/root/kubernetes.bu", upstream.ReplaceAllString(c.Read("testdata/kubernetes-0.3.0.bu"), "http://"+lab.Gateway))
	c.T.Log(first.Run(`nodectl label node1 kubernetes=control-plane
		nodectl label node2 kubernetes=worker
		nodectl group set kubernetes -f kubernetes.bu --selector kubernetes --timeout 20m`))
	for _, n := range c.Nodes {
		n.Await("", "test -e /var/lib/kubelet/joined")
	}
	c.awaitReady()
}

func (c *cluster) checkAdoption() {
	first := c.Nodes[0]
	c.apply(first, "shop.yaml")
	first.Await("3/3", "kubectl get deployment shop")
	c.registerShop()
	containers := func() (ids string) {
		for _, n := range c.Nodes {
			ids += n.Run("box ps --quiet | sort; systemctl show -P InvocationID kubelet") + "\n"
		}
		return ids
	}
	before := containers()
	first.Await("<forever>", "kubeadm token list")
	stop := c.sendOrders()
	c.T.Log(first.Run("nodectl kubernetes enable" + sources))
	first.Await("", "nodectl kubernetes status")
	c.wantNoFailure(stop)
	if after := containers(); after != before {
		c.T.Errorf("these containers and kubelets ran before:\n%s\nand these afterwards:\n%s", before, after)
	}
	c.awaitNoToken()
	if config := first.Run("nodectl group show kubernetes"); strings.Contains(config, "source:") || strings.Contains(config, "kubernetes-join") {
		c.T.Errorf("the group's config still downloads or joins:\n%s", config)
	}
}

func (c *cluster) checkAdoptedReboot() {
	c.cutAllPower()
	c.awaitReady()
	c.awaitShop()
	c.Nodes[1].Await("cni-", "ip netns")
	c.Nodes[0].Await(`container="shop"`, `kubectl get --raw /api/v1/nodes/node2/proxy/metrics/cadvisor | grep -m1 'container="shop"'`)
}

// checkThresholds reads what the kubelet has loaded. The test's own flags replace the thresholds of eviction.
func (c *cluster) checkThresholds() {
	c.Nodes[0].Await(`"pid":"1000"`, "kubectl get --raw /api/v1/nodes/node2/proxy/configz")
	c.Nodes[1].Await("--config-dir=/run/corebox-kubelet/config.d", `tr '\0' ' ' </proc/$(systemctl show -P MainPID kubelet)/cmdline`)
}

func (c *cluster) checkBrokenDNS() {
	first := c.Nodes[0]
	first.Run("kubectl scale -n kube-system deployment/coredns --replicas 0")
	first.Await("kube-dns has no ready endpoint", statusOutput)
	first.Await("unhealthy", "nodectl nodes || true")
	first.Run("kubectl scale -n kube-system deployment/coredns --replicas 2")
	first.Await("", "nodectl kubernetes status")
}

// checkDeletedDNS leaves the agent no time to notice before the command.
func (c *cluster) checkDeletedDNS() {
	first := c.Nodes[0]
	c.T.Log(first.Run(`kubectl delete -n kube-system deployment/coredns service/kube-dns
		nodectl kubernetes enable`))
	first.Run("nodectl kubernetes status")
	first.Await("10.96.0.1", inShop+"nslookup -type=a kubernetes.default.svc.cluster.local.")
}

func (c *cluster) checkNodeReturns() {
	first := c.Nodes[0]
	first.Run("kubectl delete node node2")
	first.Await("it has no Node object", "nodectl kubernetes status || true")
	c.awaitReady()
}

func (c *cluster) checkLostLabel() {
	first, worker := c.Nodes[0], c.Nodes[1]
	first.Run("nodectl label node2 kubernetes-")
	worker.Await("inactive", "systemctl is-active corebox-kubernetes || true")
	c.refused(first, "node2 has lost its label", "nodectl kubernetes status")
	first.Run("nodectl label node2 kubernetes=worker")
	first.Await("", "nodectl kubernetes status")
	first.AwaitLines(len(c.Nodes), " current ", "nodectl group status kubernetes")
}
