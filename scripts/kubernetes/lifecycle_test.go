//go:build full

package kubernetes

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// checkEnable has a mirror that serves a damaged kubelet at first, and interrupts the first `kubeadm init`.
func (c *cluster) checkEnable() {
	first := c.Nodes[0]
	c.offer(c.previous)
	c.offerAddons()
	c.pullTestImage()
	c.refused(first, "has no Kubernetes", "nodectl kubernetes status")
	c.refused(first, "contains the address of node1", "nodectl kubernetes enable --pod-network 10.77.0.0/16 --version "+previousMinor+sources)

	kubelet := c.Dir + "/www/" + c.previous.version + "/bin/linux/amd64/kubelet"
	c.Check(os.Rename(kubelet, kubelet+".good"))
	c.Write(kubelet, "damaged")
	interrupted := first.Command(c.T.Context(), "exec nodectl kubernetes enable --version "+previousMinor+sources)
	interrupted.Stdout, interrupted.Stderr = c.T.Output(), c.T.Output()
	c.Check(interrupted.Start())
	first.Await("the cluster has pinned", "nodectl kubernetes status || true")
	c.Check(os.Rename(kubelet+".good", kubelet))
	c.Await("a node runs kubeadm", func() (err error) {
		for _, n := range c.Nodes[:c.replicas] {
			if _, err = n.Try("test -e /etc/kubernetes/manifests/kube-apiserver.yaml && systemctl restart corebox-kubernetes"); err == nil {
				break
			}
		}
		return err
	})
	c.Check(interrupted.Wait())
	first.AwaitLines(len(c.Nodes), c.previous.version+" .* Ready", "nodectl kubernetes status")
	c.awaitReady()
	c.awaitNoToken()
	for _, n := range c.Nodes {
		if log := n.Run("journalctl -u corebox-kubernetes"); strings.Contains(log, "dl.k8s.io") {
			c.T.Errorf("%s has asked upstream in spite of the mirror:\n%s", n.Name, log)
		}
	}
	first.AwaitLines(2, "node", `kubectl get pods -n kube-system -l k8s-app=kube-dns --no-headers -o custom-columns=NODE:.spec.nodeName | sort -u`)
	first.Await(`"spread":true`, "kvctl get --prefix "+layout.KubernetesSetup+"progress")
	if again := first.Run("nodectl kubernetes enable --version " + previousMinor); strings.Contains(again, "rolling out") || strings.Contains(again, "working") {
		c.T.Errorf("the same command again changed something:\n%s", again)
	}
}

func (c *cluster) awaitNoToken() {
	c.T.Helper()
	c.Nodes[0].AwaitLines(0, "kubernetes-join", "nodectl secret list; kubeadm token list")
}

// workstation runs kubectl or helm beside the test, with the kubeconfig that nodectl prints.
func (c *cluster) workstation(program string, args ...string) string {
	c.T.Helper()
	kubeconfig := c.Dir + "/kubeconfig"
	c.Write(kubeconfig, c.Nodes[0].Run("nodectl kubernetes kubeconfig"))
	return c.Host("env", append([]string{"HOME=" + c.Dir, "KUBECONFIG=" + kubeconfig, c.scripted.dir + "/" + program}, args...)...)
}

func (c *cluster) checkHelm() {
	c.T.Log(c.workstation("helm", "install", "notes", "testdata/chart", "--wait", "--timeout", "10m"))
	c.awaitNotes()
	host := c.Nodes[0].Run("kubectl get pods -l app=notes -o 'jsonpath={.items[0].spec.nodeName}'")
	for _, n := range c.Nodes {
		if n.Name == host {
			c.refused(n, "(?i)permission denied", "sudo -u core ls /var/lib/local-path")
		}
	}
}

// awaitNotes reads what the chart's first pod has written to its volume.
func (c *cluster) awaitNotes() {
	c.T.Helper()
	c.Await("the chart's Service responds", func() error {
		response, err := (&http.Client{Timeout: 30 * time.Second}).Get("http://" + c.Nodes[1].Address + ":30081/")
		if err != nil {
			return err
		}
		defer func() { _ = response.Body.Close() }() // it was only read
		text, err := io.ReadAll(response.Body)
		if c.notes == "" {
			c.notes = string(text)
		}
		if err == nil && (string(text) != c.notes || !strings.HasPrefix(c.notes, "first written by notes-")) {
			return fmt.Errorf("got %q, and at first %q", text, c.notes)
		}
		return err
	})
}

func (c *cluster) checkMetrics() {
	first := c.Nodes[0]
	first.AwaitLines(len(c.Nodes), `node\d +\d+m .* \d+Mi`, "kubectl top nodes")
	first.AwaitLines(3, `shop-\S+ +shop +\d+m +\d+Mi`, "kubectl top pods --containers")
	metrics := "kubectl get --raw /api/v1/nodes/" + first.Run("kubectl get pods -l app=shop -o 'jsonpath={.items[0].spec.nodeName}'") + "/proxy/metrics/"
	for _, want := range []struct{ page, series string }{
		{"cadvisor", `container_cpu_usage_seconds_total{container="shop",.*image="busybox:test",.*namespace="default",pod="shop-.*} [0-9.]*[1-9]`},
		{"cadvisor", `container_spec_memory_limit_bytes{container="shop",.*} 6.7108864e+07`},
		{"cadvisor", `container_network_receive_bytes_total{container="",.*interface="eth0",.*pod="shop-.*} [1-9]`},
		{"resource", `container_memory_working_set_bytes{container="shop",.*} [1-9]`},
	} {
		first.Await("", metrics+want.page+" | grep '^"+want.series+"'")
	}
}

func (c *cluster) registerShop() {
	for _, n := range c.Nodes {
		n.Run(`mkdir -p /etc/corebox/services.d; printf 'PORT=30080\nCHECK=http /\nTIMEOUT=20s\n' >/etc/corebox/services.d/shop.conf`)
	}
	c.Nodes[0].AwaitLines(len(c.Nodes), "30080/tcp", "nodectl services shop")
}

func (c *cluster) awaitShop() {
	c.T.Helper()
	for _, n := range c.Nodes {
		c.Await("the NodePort of "+n.Name+" serves", func() error { return order(n.Address) })
	}
}

// checkOtherRegistry changes to one that does not listen at first. The upgrade then pulls from it.
func (c *cluster) checkOtherRegistry() {
	first := c.Nodes[0]
	c.refused(first, "cannot find the images in the new registry", "nodectl kubernetes enable --timeout 20s --registry "+otherRegistry)
	listener, err := net.Listen("tcp", otherRegistry)
	c.Check(err)
	c.Serve(listener, httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: registryHost}))
	first.Run("nodectl kubernetes enable")
}

func (c *cluster) checkUpgrade() {
	first := c.Nodes[0]
	c.offer(c.current)
	first.Await("3/3", "kubectl get deployment shop")
	stop := c.sendOrders()
	output := first.Run("nodectl kubernetes upgrade " + currentMinor)
	c.T.Log(output)
	if regexp.MustCompile(`(?s)working: upgrade the kubelet.*working: upgrade the (cluster|control plane)`).MatchString(output) {
		c.T.Error("a kubelet was upgraded before the control plane")
	}
	first.AwaitLines(len(c.Nodes), " Ready .* "+c.current.version, "kubectl get nodes")
	c.awaitReady()
	first.AwaitLines(3*c.replicas+len(c.Nodes), `kube-\S+:`+c.current.version, "kubectl get pods -n kube-system -o 'jsonpath={..spec.containers[*].image}'")
	c.wantNoFailure(stop)
	first.Await("20", "kubectl get -n kube-system deployment coredns -o 'jsonpath={..preStop.sleep.seconds}'") // kubeadm has replaced it
	c.awaitLedger()
	c.awaitNotes()
}

// checkCertificates renews them on request, and rotates the CA of the corebox cluster.
func (c *cluster) checkCertificates() {
	first := c.Nodes[0]
	each := func(script string) (all []string) {
		for _, n := range c.Nodes[:c.replicas] {
			all = append(all, n.Run(script))
		}
		return all
	}
	const certificates = "sha256sum /etc/kubernetes/pki/apiserver.crt /etc/kubernetes/scheduler.conf"
	const server = "box ps --quiet --filter label=io.kubernetes.container.name=kube-apiserver"
	stop := c.sendOrders()
	before := each(certificates)
	c.T.Log(first.Run("nodectl kubernetes renew"))
	for i, now := range each(certificates) {
		for line := range strings.Lines(now) {
			if strings.Contains(before[i], line) {
				c.T.Errorf("%s has not renewed %s", c.Nodes[i].Name, line)
			}
		}
	}
	servers := each(server)
	c.T.Log(first.Run("nodectl ca rotate"))
	for i, n := range c.Nodes[:c.replicas] {
		n.Await("", server+" | grep -v "+servers[i])
	}
	first.Await("", "nodectl kubernetes status")
	first.Await("created", "kubectl create configmap after-rotation")
	c.awaitReady()
	c.wantNoFailure(stop)
}

// checkExpiredKubelets has a control-plane node and the worker come back with certificates that have expired.
func (c *cluster) checkExpiredKubelets() {
	const pair = "/var/lib/kubelet/pki/kubelet-client-current.pem"
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	c.Check(err)
	template := &x509.Certificate{NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().Add(-time.Hour)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	c.Check(err)
	private, err := x509.MarshalECPrivateKey(key)
	c.Check(err)
	expired := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})) + string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: private}))
	for _, n := range c.Nodes[2:] {
		c.Write(n.Dir+"/var/root/expired.pem", expired)
		n.Run("systemctl stop kubelet; cat expired.pem >" + pair + "; systemctl start kubelet")
	}
	for _, n := range c.Nodes[2:] {
		n.Await("node/"+n.Name, "test ! -e /etc/kubernetes/bootstrap-kubelet.conf; kubectl --kubeconfig /etc/kubernetes/kubelet.conf get -o name node "+n.Name)
	}
	c.Nodes[0].Await("", "nodectl kubernetes status")
	c.awaitNoToken()
}

func (c *cluster) cutAllPower() {
	for _, n := range c.Nodes {
		n.CutPower()
	}
	for _, n := range c.Nodes {
		n.PowerOn()
	}
	c.Nodes[0].Await("", "nodectl kubernetes status")
}

func (c *cluster) checkPowerCut() {
	c.cutAllPower()
	c.awaitReady()
	c.awaitShop()
	c.awaitLedger()
	c.awaitNotes()
	c.Nodes[0].Await("", "nodectl kubernetes status")
}

// checkRemove takes the worker out, and has it join again by its label once it has a default route. It also drops an add-on.
func (c *cluster) checkRemove() {
	first, worker := c.Nodes[0], c.Nodes[3]
	c.T.Log(first.Run("nodectl kubernetes remove node4"))
	c.refused(first, "not found", "kubectl get node node4")
	c.awaitClean(worker)
	worker.Run("ip route add 10.77.0.0/16 via 10.77.4.1; ip route delete default")
	first.Run("nodectl label node4 kubernetes=worker")
	first.Await("waiting for a default route", statusOutput)
	c.refused(first, "node4 has no default route", "nodectl kubernetes enable --timeout 2m")
	worker.Run("ip route add default via 10.77.4.1")
	first.AwaitLines(len(c.Nodes), " Ready", "nodectl kubernetes status")
	c.awaitNoToken()
	c.awaitLedger()
	first.Run("nodectl kubernetes enable --addons flannel,local-path")
	c.refused(first, "not found", "kubectl get -n kube-system deployment metrics-server")
}

func (c *cluster) awaitClean(n *lab.Node) {
	c.T.Helper()
	n.AwaitLines(0, "k8s_|kube-proxy|cni0|cni-|flannel|kubelet|kubernetes", "box ps --all; ip link; ip netns; ls /opt /opt/bin /etc/cni/net.d /etc/systemd/system")
}

// makeBundle then takes the programs off the mirror, and the layers out of the registry.
func (c *cluster) makeBundle() {
	first := c.Nodes[0]
	version := first.Run("nodectl kubernetes status -o json | jq -r .version")
	c.T.Log(first.Run("nodectl kubernetes bundle /var/bundle --version " + version + sources))
	c.Check(os.RemoveAll(c.Dir + "/www/" + version))
	c.Host("sh", "-c", `rm "$0"/blobs/sha256/*`, c.Dir)
}

// checkRestore loses all nodes, and goes on with two blank ones that have only the backup and the bundle.
func (c *cluster) checkRestore() {
	first, worker := c.Nodes[0], c.Nodes[3]
	first.Run("kubectl get -n kube-system configmap kubeadm-config -o yaml | sed 's/value: 0s/value: 0m/' | kubectl replace -f -")
	first.Run("kvctl snapshot save /root/backup.db")
	lost := first.Dir
	for _, n := range c.Nodes {
		n.CutPower()
	}
	c.Nodes, c.replicas = []*lab.Node{first, worker}, 1
	for _, n := range c.Nodes {
		n.Install()
		c.configure(n)
		c.Host("cp", "-rl", lost+"/var/bundle", n.Dir+"/var")
	}
	c.Boot()
	c.pullTestImage()
	c.Write(first.Dir+"/var/root/backup.db", c.Read(lost+"/var/root/backup.db"))
	c.T.Log(first.Run(`nodectl init --from-backup /root/backup.db
		for node in node2 node3 node4; do nodectl remove $node; done
		nodectl label node1 kubernetes=control-plane`))
	worker.Run("nodectl join " + first.Run("nodectl ticket --watcher --label kubernetes=worker 2>/dev/null"))
	c.T.Log(first.Run("nodectl kubernetes enable --mirror /var/bundle --registry ''"))
	c.awaitReady()
	first.AwaitLines(len(c.Nodes), "node", "kubectl get nodes -o 'jsonpath={..metadata.name}'")
	first.Await("hunter2", "kubectl get secret password -o 'jsonpath={.data.password}' | base64 -d")
	first.Await("etcd-compaction-interval=0m", "cat /etc/kubernetes/manifests/kube-apiserver.yaml") // the operator's setting
	c.awaitShop()
}

// checkForcedRemove has a running node whose pods cannot be evicted.
func (c *cluster) checkForcedRemove() {
	first, worker := c.Nodes[0], c.Nodes[len(c.Nodes)-1]
	first.Run(`kubectl run stubborn --image busybox:test --overrides '{"spec": {"nodeName": "node4"}}' -- sleep 100000
		kubectl create poddisruptionbudget stubborn --selector run=stubborn --min-available 1`)
	first.Await("Running", "kubectl get pod stubborn")
	c.T.Log(first.Run("nodectl kubernetes remove --force node4"))
	c.awaitClean(worker)
}

func (c *cluster) checkDisable() {
	first := c.Nodes[0]
	c.T.Log(first.Run("nodectl kubernetes disable --delete-objects"))
	for _, n := range c.Nodes {
		c.awaitClean(n)
	}
	first.AwaitLines(0, "kubernetes", "nodectl secret list; kvctl get --prefix --keys-only /corebox/cluster/kubernetes")
	c.refused(first, "has no Kubernetes", "nodectl kubernetes status")
}
