// These tests roll out the configs of groups on real kvd and noded processes, through nodectl.
package scenarios_test

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/applets/node/kvctl"
	"github.com/corebox-os/corebox/applets/node/kvd"
	"github.com/corebox-os/corebox/applets/node/nodectl"
	"github.com/corebox-os/corebox/applets/node/noded"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/node/provision"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

func TestMain(m *testing.M) {
	clustertest.Main(m, cli.Table{{Name: "kvctl", Main: kvctl.Main}, {Name: "kvd", Main: kvd.Main}, {Name: "nodectl", Main: nodectl.Main}, {Name: "noded", Main: noded.Main}})
}

const container = "/etc/containers/systemd/web.container"

// A node runs real kvd and noded processes. Its systemd knows one service, whose image says
// how it behaves: broken fails, slow never finishes starting, and firewall cuts the node off.
type node struct {
	*clustertest.Node
	t *testing.T

	mu      sync.Mutex
	image   string   // that runs
	images  []string // all that have run
	rejects string   // an image that is broken on this node only
	calls   int
	at      int // the call at which fault happens, unless 0
	fault   func()
}

func addNode(t *testing.T, c *clustertest.Cluster, join ...string) *node {
	n := &node{Node: c.Add(), t: t}
	n.Systemctl = n.systemctl
	systemctl, err := exec.LookPath("systemctl")
	require.NoError(t, err)
	n.WriteFile("/usr/bin/systemd-run", "#!/bin/sh\nexec systemctl timer\n")
	require.NoError(t, errors.Join(os.Chmod(n.Root.Path("/usr/bin/systemd-run"), 0o755), os.Symlink(systemctl, n.Root.Path("/usr/bin/systemctl"))))
	n.PowerOn()
	n.MustRun(append([]string{"nodectl"}, join...)...)
	return n
}

func startCluster(t *testing.T, size int) (*clustertest.Cluster, []*node) {
	c := clustertest.New(t)
	nodes := []*node{addNode(t, c, "init", "--label", "role=web")}
	for len(nodes) < size {
		nodes = append(nodes, addNode(t, c, "join", nodes[0].MustRun("nodectl", "ticket"), "--label", "role=web"))
	}
	return c, nodes
}

func (n *node) configured() string {
	text, _ := os.ReadFile(n.Root.Path(container)) // absent outside the group
	_, image, _ := strings.Cut(string(text), "Image=")
	image, _, _ = strings.Cut(image, "\n")
	return image
}

func (n *node) systemctl(args []string) (string, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	has := func(words ...string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return slices.Contains(args, w) })
	}
	if !has("web.service", "daemon-reload", "timer", "corebox-config-revert.timer") {
		return "", true
	}
	if n.calls++; n.calls == n.at {
		n.fault()
	}
	switch {
	case !has("web.service"):
	case has("stop"):
		n.run("")
	case has("try-restart") && n.image != "" && n.image != "broken", has("start") && (n.image == "" || n.image == "broken"):
		n.run(n.configured())
	case has("show"):
		state, special := map[string]string{"": "inactive", "broken": "failed\nResult=exit-code", "slow": "activating"}[n.image]
		if !special {
			state = "active"
		}
		return "Id=web.service\nLoadState=loaded\nActiveState=" + state + "\n", true
	}
	return "", true
}

func (n *node) run(image string) {
	if n.image == "firewall" {
		n.Heal()
	}
	if n.image = image; image == "firewall" {
		n.Partition()
	}
	if n.images = append(n.images, image); image != "" && image == n.rejects {
		n.image = "broken"
	}
}

// ran reports whether an image has ever been started.
func (n *node) ran(image string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Contains(n.images, image)
}

// runs waits until an image is both configured and running, and no trial is open unless wanted.
func (n *node) runs(image string, onTrial bool) {
	n.t.Helper()
	clustertest.Eventually(n.t, func() error {
		n.mu.Lock()
		defer n.mu.Unlock()
		_, err := os.Stat(n.Root.Path("/var/lib/corebox/config/undo.json"))
		if configured := n.configured(); n.image != image || configured != image || errors.Is(err, fs.ErrNotExist) == onTrial {
			return fmt.Errorf("%s runs %q, has %q, want %q; undo log: %v", n.Name, n.image, configured, image, err)
		}
		return nil
	})
}

func allRun(nodes []*node, image string) {
	for _, n := range nodes {
		n.t.Helper()
		n.runs(image, false)
	}
}

func (n *node) cutPower() {
	if pid := n.Pid("noded"); pid != 0 {
		_ = syscall.Kill(pid, syscall.SIGSTOP) // or it would replace its helper
	}
	n.KillHelpers()
	n.PowerOff()
}

// boot does what corebox-provision.service and systemd do before noded starts.
func (n *node) boot() {
	root := provision.InDirectory(string(n.Root), io.Discard)
	root.Run = func(...string) error { return nil }
	require.NoError(n.t, root.Boot(n.t.Context()))
	n.mu.Lock()
	n.run(n.configured())
	n.mu.Unlock()
	n.PowerOn()
}

// write stores a config with this image as web.bu, in the directory where commands run.
func (n *node) write(image string) {
	n.WriteFile("/web.bu", fmt.Sprintf("variant: fcos\nversion: 1.5.0\nstorage:\n  files:\n  - path: %s\n    contents: {inline: %q}\n",
		container, "[Container]\nImage="+image+"\n[Install]\nWantedBy=multi-user.target\n"))
}

// group runs `nodectl group`, and checks that its output, with its error, has the texts.
// Runs of spaces count as one. A text that begins with "exit status" expects a failure.
func (n *node) group(command string, want ...string) {
	n.t.Helper()
	require.NoError(n.t, n.tryGroup(command, want))
}

func (n *node) tryGroup(command string, want []string) error {
	output, err := n.Run(append([]string{"nodectl", "group"}, strings.Fields(command)...)...)
	got := strings.Join(strings.Fields(fmt.Sprint(output, " ", err)), " ")
	fails := slices.ContainsFunc(want, func(w string) bool { return strings.HasPrefix(w, "exit status") })
	if slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(got, w) }) || fails != (err != nil) {
		return fmt.Errorf("group %s: want %q, got %v\n%s", command, want, err, output)
	}
	return nil
}

func (n *node) await(command string, want ...string) {
	n.t.Helper()
	clustertest.Eventually(n.t, func() error { return n.tryGroup(command, want) })
}

func (n *node) set(image, options string, want ...string) {
	n.t.Helper()
	n.write(image)
	n.group("set web -f web.bu --settle 0s "+options, want...)
}
