//go:build full

package kubernetes

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var (
	focus     = flag.String("focus", "", "run only the conformance tests that match this `expression`")
	processes = flag.Int("processes", 12, "how many conformance tests run at once")
)

const (
	suiteDir    = "../../build/peers/e2e" // what e2e/build fills
	failureList = "../../docs/compat-kubernetes.txt"
)

// TestKubernetesConformance runs Kubernetes' conformance suite on a control-plane node and a worker.
// Every test has to pass, except those that docs/compat-kubernetes.txt lists.
func TestKubernetesConformance(t *testing.T) {
	c := newCluster(t, 1)
	c.step("group config", c.installKubernetes)
	c.step("images", c.importSuiteImages)
	c.step("suite", func() { c.judge(c.runSuite()) })
}

func (c *cluster) absolute(path string) string {
	path, err := filepath.Abs(path)
	c.check(err)
	return path
}

// importSuiteImages gives one root file system the names and the commands of the suite's images.
func (c *cluster) importSuiteImages() {
	const (
		tools     = `ENV PATH=/usr/local/bin:/bin`
		agnhost   = `ENTRYPOINT ["/agnhost"]`
		webServer = `CMD ["until-term", "httpd", "-f", "-h", "/usr/local/apache2/htdocs"]`
	)
	images := map[string][]string{
		"agnhost":         {agnhost, `CMD ["pause"]`},
		"nautilus":        {agnhost, `CMD ["test-webserver"]`},
		"busybox":         {`ENV PATH=/bin:/usr/local/bin`, `CMD ["sh"]`},
		"jessie-dnsutils": {`CMD ["sh"]`},
		"httpd":           {webServer},
		"nginx":           {webServer},
		"nonewprivs":      {`CMD ["nnp"]`},
		"nonroot":         {`USER 1234`, `CMD ["sh"]`},
		"pause":           {`ENTRYPOINT ["until-term", "sleep", "1000000"]`},
	}
	c.host("sh", "testdata/e2e-image.sh", c.dir+"/www/image.tar", c.absolute(suiteDir))
	names := strings.Fields(c.host(suiteDir+"/e2e.test", "--list-images"))
	for _, n := range c.nodes {
		n.run(fmt.Sprintf("curl -fsS http://%s/image.tar | box import --change '%s' - suite; box create --name suite suite true", gateway, tools))
		for _, name := range names {
			repository, _, _ := strings.Cut(filepath.Base(name), ":")
			changes, known := images[repository]
			if known {
				n.run(fmt.Sprintf("box commit --change '%s' suite %s", strings.Join(changes, "' --change '"), name))
			}
		}
	}
}

// A result is the part of Ginkgo's report on one test that counts here.
type result struct {
	ContainerHierarchyTexts []string
	LeafNodeType            string
	LeafNodeText            string
	State                   string
	Failure                 struct{ Message string }
}

func (r result) name() string {
	words := strings.Join(r.ContainerHierarchyTexts, " ") + " " + r.LeafNodeText
	return strings.Join(strings.Fields(words), " ")
}

// runSuite leaves the suite's output and report in build/logs.
func (c *cluster) runSuite() []result {
	first := c.nodes[0]
	kubeconfig := c.dir + "/kubeconfig"
	c.write(kubeconfig, strings.ReplaceAll(first.run("cat /etc/kubernetes/admin.conf"), "kube-apiserver.service.corebox", first.address))
	logs := c.absolute("../../build/logs")
	c.check(os.MkdirAll(logs, 0o755))
	c.check(os.RemoveAll(logs + "/conformance.json"))
	output, err := os.Create(logs + "/conformance.log")
	c.check(err)

	cmd := exec.Command(suiteDir+"/ginkgo", "--no-color", "--silence-skips", "--timeout=5h", fmt.Sprint("--procs=", *processes),
		"--label-filter=Conformance", "--focus="+*focus, "--output-dir="+logs, "--json-report=conformance.json",
		suiteDir+"/e2e.test", "--", "--provider=skeleton", "--disable-log-dump", "--dump-logs-on-failure=false",
		"--kubeconfig="+kubeconfig, "--kubectl-path="+c.programs+"/kubectl")
	cmd.Env = append(os.Environ(), "HOME="+c.dir) // for kubectl's cache
	cmd.Stdout, cmd.Stderr = output, output
	err = cmd.Run()
	c.t.Logf("ginkgo: %v; see %s", err, output.Name()) // it fails if a test does, and the report says which
	c.check(output.Close())

	var reports []struct{ SpecReports []result }
	c.check(json.Unmarshal([]byte(c.read(logs+"/conformance.json")), &reports))
	if len(reports) != 1 {
		c.t.Fatalf("ginkgo has reported on %d suites", len(reports))
	}
	return reports[0].SpecReports
}

// judge compares the results with the list of tests that fail.
func (c *cluster) judge(results []result) {
	listed := map[string]bool{}
	for line := range strings.Lines(c.read(failureList)) {
		listed[strings.TrimSpace(line)] = true
	}
	ran, passed := 0, 0
	for _, r := range results {
		isTest, hasPassed := r.LeafNodeType == "It", r.State == "passed"
		switch {
		case r.State == "skipped":
			continue
		case hasPassed && listed[r.name()]:
			c.t.Errorf("%s\npasses now: correct %s", r.name(), failureList)
		case !hasPassed && !listed[r.name()]:
			c.t.Errorf("%s %s\n%s: %.600s", r.LeafNodeType, r.name(), r.State, r.Failure.Message)
		}
		if isTest {
			ran++
		}
		if isTest && hasPassed {
			passed++
		}
	}
	count := fmt.Sprintf("%d of the %d tests", passed, ran)
	c.t.Log(count, "passed")
	if *focus == "" && !strings.Contains(c.read("../../docs/kubernetes.md"), count) {
		c.t.Errorf("kubernetes.md does not say %q", count)
	}
	if ran == 0 {
		c.t.Error("no test has run")
	}
}
