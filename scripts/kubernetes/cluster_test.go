//go:build full

package kubernetes

import (
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

var (
	hold     = flag.Bool("hold", false, "after a step has failed, keep the nodes running; SIGUSR1 goes on with the next step, and SIGINT ends the test")
	patience = flag.Duration("patience", 15*time.Minute, "how long to wait for each condition")
)

const (
	subnet  = "10.77.0."
	gateway = subnet + "1" // the test, which serves the nodes' downloads
)

// A cluster is nodes on a switch in the test's own network namespace.
type cluster struct {
	t          *testing.T
	dir        string
	root       string // the image's, mounted
	programs   string // Kubernetes'
	repository *release.Repository
	nodes      []*node // the replicas, and then one watcher
	replicas   int
}

// newCluster returns a corebox cluster of some replicas and a watcher, which have Kubernetes' images.
func newCluster(t *testing.T, replicas int) *cluster {
	dir, err := os.MkdirTemp("", "kubernetes")
	c := &cluster{t: t, dir: dir, root: dir + "/root", replicas: replicas}
	c.check(err)
	t.Cleanup(func() { c.check(os.RemoveAll(dir)) })
	c.programs = os.Getenv(programsVariable)
	c.check(os.Mkdir(c.root, 0o755))
	c.host("mount", "-t", "erofs", "-o", "ro", "../../build/slot/root.erofs", c.root)
	t.Cleanup(func() { c.host("umount", "--lazy", c.root) })
	c.host("sh", "-ec", "ip link set lo up; ip link add switch up address 02:00:00:00:00:01 type bridge; ip address add "+gateway+"/24 dev switch")
	c.serve()
	c.serveDNS()

	for range replicas + 1 {
		c.addNode()
	}
	for _, n := range c.nodes {
		n.boot()
	}
	for _, n := range c.nodes {
		n.await("", "test -e /run/corebox/blessed")
	}
	first := c.nodes[0]
	first.run(fmt.Sprintf("nodectl init --replicas %d; nodectl settings --heartbeat 10s", replicas))
	token := first.run("nodectl ticket --uses 3 2>/dev/null")
	for _, n := range c.nodes[1:] {
		n.run("nodectl join " + token)
	}
	first.awaitLines(replicas, "healthy +voter", "nodectl nodes")
	c.importImages()
	return c
}

// step runs a subtest, and ends the test if that fails.
func (c *cluster) step(name string, run func()) {
	parent := c.t
	passed := parent.Run(name, func(t *testing.T) {
		c.t = t
		run()
	})
	c.t = parent
	if passed {
		return
	}
	if !*hold {
		parent.FailNow()
	}
	for _, n := range c.nodes {
		if n.init != nil {
			parent.Logf("%s: nsenter --all --target %d sh -l", n.name, n.init.Pid)
		}
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGUSR1)
	defer signal.Stop(signals)
	if <-signals == syscall.SIGINT {
		parent.FailNow()
	}
}

// serve offers the config's downloads and an update repository. /client returns the caller's address.
func (c *cluster) serve() {
	www := c.dir + "/www"
	c.repository = &release.Repository{Dir: www + "/updates", Keys: release.NewKeys(c.t.TempDir(), "a passphrase for the test")}
	c.check(os.MkdirAll(c.repository.Dir, 0o755))
	c.check(c.repository.Init(release.InitOptions{Root: release.Quorum{Keys: 1}}))
	c.publish("1")
	for _, program := range []string{"kubeadm", "kubelet", "kubectl"} {
		c.check(os.Symlink(filepath.Join(c.programs, program), filepath.Join(www, program)))
	}
	c.host("tar", "-czf", www+"/"+c.excerpt("kubernetes.bu", `/(cni-plugins\S+)`), "-C", "/usr/lib/cni", "./bridge", "./host-local")

	routes := http.NewServeMux()
	routes.Handle("/", http.FileServer(http.Dir(www)))
	routes.HandleFunc("/client", func(w http.ResponseWriter, r *http.Request) { _, _ = fmt.Fprint(w, r.RemoteAddr) }) // the client checks it
	listener, err := net.Listen("tcp", gateway+":80")
	c.check(err)
	server := &http.Server{Handler: routes}
	go func() { _ = server.Serve(listener) }() // it ends with Close
	c.t.Cleanup(func() { c.check(server.Close()) })
}

// serveDNS is the site's DNS server, which knows no name.
func (c *cluster) serveDNS() {
	conn, err := net.ListenPacket("udp", gateway+":53")
	c.check(err)
	server := &dns.Server{PacketConn: conn, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, request *dns.Msg) {
		_ = w.WriteMsg(new(dns.Msg).SetRcode(request, dns.RcodeNameError)) // the client would retry
	})}
	go func() { _ = server.ActivateAndServe() }() // it ends with the socket
	c.t.Cleanup(func() { c.check(conn.Close()) })
}

func (c *cluster) slot(version string) string { return filepath.Join(c.dir, "slots", version) }

func (c *cluster) publish(version string) {
	c.check(disktest.MakeSlot(c.slot(version), version))
	_, err := c.repository.Add(c.t.Context(), c.slot(version), release.AddOptions{Schedule: release.Schedule{Channels: []string{"stable"}}})
	c.check(err)
}

// importImages stands in for a registry. The images are made of the programs and their libraries.
func (c *cluster) importImages() {
	version := c.excerpt("kubernetes.bu", `kubernetesVersion: (\S+)`)
	images := strings.Fields(c.host("sh", "-c", `"$0" config images list --kubernetes-version "$1" | grep -v /etcd:`, c.programs+"/kubeadm", version))
	for _, image := range append(images, "busybox:test") {
		name, _, _ := strings.Cut(filepath.Base(image), ":")
		files, nodes, entrypoint := []string{filepath.Join(c.programs, name)}, c.nodes, ""
		switch name {
		case "busybox", "pause":
			files = []string{"/bin/busybox"}
		case "kube-proxy":
			files = append(files, "/usr/sbin/nft")
		case "coredns":
			entrypoint = `--change 'ENTRYPOINT ["coredns"]'`
		default:
			nodes = c.nodes[:c.replicas]
		}
		c.host("sh", append([]string{"testdata/image.sh", c.dir + "/www/image.tar"}, files...)...)
		for _, n := range nodes {
			n.run(fmt.Sprintf("curl -fsS http://%s/image.tar | box import --change 'ENV PATH=/usr/local/bin:/bin' %s - %s", gateway, entrypoint, image))
		}
	}
}

// installKubernetes types the manual's commands on the first node.
func (c *cluster) installKubernetes() {
	first := c.nodes[0]
	config := regexp.MustCompile(`source: https://\S+/`).ReplaceAllString(c.read("../../docs/kubernetes.bu"), "source: http://"+gateway+"/")
	c.write(first.dir+"/var/root/kubernetes.bu", config)
	commands := c.excerpt("kubernetes.md", "(?s)```sh\n(sudo nodectl label.*?)```")
	if c.replicas == 1 {
		commands = regexp.MustCompile(`(?s)node2 .*node4 `).ReplaceAllString(commands, "node2 ") // is the worker
	}
	c.t.Log(first.run(commands))
	for _, n := range c.nodes {
		n.await("", "test -e /var/lib/kubelet/joined")
	}
	// conda-forge's CoreDNS is older than kubeadm's, and does not know the cache's option `disable`.
	first.await("replaced", "kubectl get -n kube-system configmap coredns -o yaml | grep -v '^ *disable ' | kubectl replace -f -")
	first.await("deleted", "kubectl delete pods -n kube-system -l k8s-app=kube-dns --wait=false")
	c.awaitReady()
}

// awaitReady waits for all nodes, and for the pods of Kubernetes itself.
func (c *cluster) awaitReady() {
	c.t.Helper()
	first := c.nodes[0]
	first.awaitLines(len(c.nodes), " Ready ", "kubectl get nodes")
	first.awaitLines(c.replicas, "6443/tcp", "nodectl services kube-apiserver")
	staticPods, proxies, dnsServers := 3*c.replicas, len(c.nodes), 2
	first.awaitLines(staticPods+proxies+dnsServers, "1/1 +Running", "kubectl get pods -n kube-system")
}

// excerpt returns the first group of a pattern in a file of docs.
func (c *cluster) excerpt(file, pattern string) string {
	c.t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(c.read("../../docs/" + file))
	if match == nil {
		c.t.Fatalf("cannot find %q in %s", pattern, file)
	}
	return match[1]
}

func (c *cluster) await(what string, condition func() error) {
	c.t.Helper()
	deadline := time.Now().Add(*patience)
	for pause := 100 * time.Millisecond; ; pause = min(2*pause, 5*time.Second) {
		err := condition()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			c.t.Fatalf("timed out waiting until %s: %v", what, err)
		}
		time.Sleep(pause)
	}
}

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// host runs a program beside the test, and returns its standard output.
func (c *cluster) host(program string, args ...string) string {
	c.t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Stderr = c.t.Output()
	output, err := cmd.Output()
	if err != nil {
		c.t.Fatalf("%s: %v", cmd, err)
	}
	return string(output)
}

func (c *cluster) read(path string) string {
	c.t.Helper()
	text, err := os.ReadFile(path)
	c.check(err)
	return string(text)
}

func (c *cluster) write(path, text string) {
	c.t.Helper()
	c.check(os.MkdirAll(filepath.Dir(path), 0o755))
	c.check(os.WriteFile(path, []byte(text), 0o644))
}
