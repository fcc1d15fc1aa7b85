// Package lab runs nodes for tests that need the real systemd, on a host too slow for several VMs.
// Each node is the root of `make disk` on a host of package testbed. The kernel is shared, and the
// boot disk and its loader are imitated. The test is the nodes' gateway, and their only neighbor.
package lab

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/testbed"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

var (
	hold     = flag.Bool("hold", false, "after a step has failed, keep the nodes running; SIGUSR1 goes on with the next step, SIGUSR2 repeats it, and SIGINT ends the test")
	patience = flag.Duration("patience", 15*time.Minute, "how long to wait for each condition")
)

// The lab's network. The nth node has the address Subnet + (10+n).
const (
	Subnet  = "10.77.0."
	Gateway = Subnet + "1"
)

// mountRoot unpacks the image on a host that has no loop device for it, or no EROFS.
const mountRoot = `mount -t erofs -o ro "$0" "$1" || { fsck.erofs --extract="$1" --preserve "$0"; mount --bind -o ro "$1" "$1"; }`

// A Lab is nodes on a switch. Only the test's own goroutine may use it.
type Lab struct {
	T      *testing.T // of the current step
	Source string     // the top of the repository
	Dir    string     // for the test's files; the gateway serves its directory www over HTTP
	Nodes  []*Node
	// Slot is the release that new nodes have installed, and TrustRoot the TUF root that they have.
	Slot, TrustRoot string
	// Routed, if set before the first Add, gives the nth node the subnet 10.77.n.0/24 with an MTU of 1400.
	// The test is then their router.
	Routed bool

	test       *testing.T
	gateway    *testbed.Host
	fabric     *testbed.Switch
	root       string // the image's, mounted
	repository *release.Repository
	records    sync.Map // of the DNS server: a net.IP for each name
}

// StartServer starts a program on the gateway. It ends with the lab, or with the test's process.
func (l *Lab) StartServer(cmd *exec.Cmd) { l.Check(l.gateway.Start(cmd)) }

// New returns a switch without nodes, and an update repository with the release 1.
func New(t *testing.T) *Lab { return NewOf(t, "") }

// NewOf is New for nodes that run the image in another build directory than the repository's.
func NewOf(t *testing.T, build string) *Lab {
	dir, err := os.MkdirTemp("", "lab")
	l := &Lab{T: t, test: t, Dir: dir, root: dir + "/root"}
	l.Check(err)
	t.Cleanup(func() { l.Check(os.RemoveAll(dir)) })
	l.Source = filepath.Dir(strings.TrimSpace(l.Host("go", "env", "GOMOD")))
	l.Check(os.Mkdir(l.root, 0o755))
	l.Host("sh", "-ec", mountRoot, cmp.Or(build, l.Source+"/build")+"/slot/root.erofs", l.root)
	t.Cleanup(func() { l.Host("umount", "--lazy", l.root) })
	l.gateway, err = testbed.Self()
	l.Check(err)
	t.Cleanup(l.gateway.Close)
	l.fabric, err = l.gateway.AddSwitch("switch", Gateway)
	l.Check(err)
	t.Cleanup(func() { l.Check(l.fabric.Remove()) })
	l.serveFiles()

	l.repository = &release.Repository{Dir: dir + "/www/updates", Keys: release.NewKeys(t.TempDir(), "a passphrase for the test")}
	l.Check(os.MkdirAll(l.repository.Dir, 0o755))
	l.Check(l.repository.Init(release.InitOptions{Root: release.Quorum{Keys: 1}}))
	l.Slot, l.TrustRoot = l.Publish("1"), filepath.Join(l.repository.Dir, release.RootFile)
	return l
}

// Publish adds a release to the update repository, and returns the directory of its slot. The slot has no code.
func (l *Lab) Publish(version string) string {
	slot := filepath.Join(l.Dir, "slots", version)
	l.Check(disktest.MakeSlot(slot, version))
	_, err := l.repository.Add(l.T.Context(), slot, release.AddOptions{Schedule: release.Schedule{Channels: []string{"stable"}}})
	l.Check(err)
	return slot
}

// Boot starts the nodes that are off, and waits until each has passed its health gate.
func (l *Lab) Boot() {
	for _, n := range l.Nodes {
		if n.init == nil {
			n.PowerOn()
		}
	}
	for _, n := range l.Nodes {
		n.Await("", "test -e /run/corebox/blessed")
	}
}

// FormCluster joins all nodes, and waits until the replicas have their votes. Of two replicas, only one votes.
func (l *Lab) FormCluster(replicas int) {
	first := l.Nodes[0]
	first.Run(fmt.Sprintf("nodectl init --replicas %d", replicas))
	for _, n := range l.Nodes[1:] {
		n.Run("nodectl join " + first.Run("nodectl ticket 2>/dev/null"))
	}
	role := "voter"
	if replicas == 2 {
		role = "(voter|learner)"
	}
	first.AwaitLines(replicas, "healthy +"+role, "nodectl nodes")
}

// Step runs a subtest, and ends the test if that fails.
func (l *Lab) Step(name string, run func()) {
	parent := l.T
	passed := parent.Run(name, func(t *testing.T) {
		l.T = t
		run()
	})
	l.T = parent
	if passed {
		return
	}
	if !*hold {
		parent.FailNow()
	}
	for _, n := range l.Nodes {
		if n.init != nil {
			parent.Logf("%s: nsenter --all --target %d sh -l", n.Name, n.init.Pid)
		}
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGUSR1, syscall.SIGUSR2)
	received := <-signals
	signal.Stop(signals)
	switch received {
	case syscall.SIGINT:
		parent.FailNow()
	case syscall.SIGUSR2:
		l.Step(name, run)
	}
}

// Await repeats a condition until it returns nil. Meanwhile it restarts the nodes that reboot.
func (l *Lab) Await(what string, condition func() error) {
	l.T.Helper()
	l.poll(what, func() error {
		for _, n := range l.Nodes {
			if n.hasShutDown() {
				n.CutPower()
				n.PowerOn()
			}
		}
		return condition()
	})
}

// AwaitShutdown returns the first node that shuts down, and leaves it off.
func (l *Lab) AwaitShutdown() *Node {
	l.T.Helper()
	var i int
	l.poll("a node shuts down", func() error {
		i = slices.IndexFunc(l.Nodes, (*Node).hasShutDown)
		if i < 0 {
			return errors.New("all are running")
		}
		return nil
	})
	l.Nodes[i].CutPower()
	return l.Nodes[i]
}

func (l *Lab) poll(what string, condition func() error) {
	l.T.Helper()
	deadline := time.Now().Add(*patience)
	for pause := 100 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		err := condition()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			l.T.Fatalf("timed out waiting until %s: %v", what, err)
		}
		time.Sleep(pause)
	}
}

// Check ends the step at an error.
func (l *Lab) Check(err error) {
	l.T.Helper()
	if err != nil {
		l.T.Fatal(err)
	}
}

// Host runs a program beside the test, and returns its standard output.
func (l *Lab) Host(program string, args ...string) string {
	l.T.Helper()
	cmd := exec.Command(program, args...)
	cmd.Stderr = l.T.Output()
	output, err := cmd.Output()
	if err != nil {
		l.T.Fatalf("%s: %v", cmd, err)
	}
	return string(output)
}

// Read returns the text of a file.
func (l *Lab) Read(path string) string {
	l.T.Helper()
	text, err := os.ReadFile(path)
	l.Check(err)
	return string(text)
}

// Write creates a file and its directories.
func (l *Lab) Write(path, text string) {
	l.T.Helper()
	l.Check(os.MkdirAll(filepath.Dir(path), 0o755))
	l.Check(os.WriteFile(path, []byte(text), 0o644))
}
