//go:build full

package clustertest_test

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/node/resolv"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// A fleet is two nodes with a unit web.service, which fails while the secret pw is "bad".
type fleet struct {
	*clustertest.Cluster
	mu     sync.Mutex
	failed map[string]bool
	events []string
}

func startFleet(t *testing.T) *fleet {
	f := &fleet{Cluster: clustertest.New(t), failed: map[string]bool{}}
	for range 2 {
		n := f.Add()
		n.Systemctl = func(args []string) (string, bool) { return f.systemctl(n, args), true }
		n.WriteFile("/etc/corebox/services.d/web.conf", "PORT=80\nCHECK=none\nUNIT=web.service\nDRAIN=0s\n")
		n.PowerOn()
	}
	f.Nodes[0].MustRun("nodectl", "init", "--replicas", "1")
	f.Nodes[1].MustRun("nodectl", "join", f.Nodes[0].MustRun("nodectl", "ticket"))
	resolves(t, f.Nodes[0], "web.service.corebox", f.Nodes[0].Address, f.Nodes[1].Address)
	return f
}

func (f *fleet) systemctl(n *node, args []string) string {
	verb, isWeb := args[0], slices.Contains(args, "web.service")
	restarts := isWeb && strings.HasSuffix(verb, "restart")
	if restarts || verb == "reboot" {
		registered, _ := f.Nodes[0].Run("nodectl", "services", "web")
		f.mu.Lock()
		defer f.mu.Unlock()
		f.events = append(f.events, fmt.Sprint(n.Name, " drained=", !strings.Contains(registered, n.Name), " others=", strings.Count(registered, "80/tcp")))
		value, _ := os.ReadFile(n.Root.Path(local.SecretsDir + "/pw"))
		f.failed[n.Name] = string(value) == "bad"
		return ""
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	state := map[bool]string{false: "active", true: "failed"}[f.failed[n.Name]]
	switch {
	case !isWeb:
		return ""
	case verb != "show" || slices.Contains(args, "--value"):
		return state
	}
	return "Id=web.service\nLoadState=loaded\nResult=exit-code\nActiveState=" + state + "\n"
}

// took checks the restarts and reboots since the last call, in any order.
func (f *fleet) took(t *testing.T, want ...string) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if !slices.Equal(slices.Sorted(slices.Values(f.events)), want) {
		t.Errorf("got %q, want %q", f.events, want)
	}
	f.events = nil
}

const n1Alone, n2Alone = "n1 drained=true others=1", "n2 drained=true others=1"

func TestRestartAndReboot(t *testing.T) {
	t.Parallel()
	f := startFleet(t)
	a, b := f.Nodes[0], f.Nodes[1]
	if got := a.MustRun("nodectl", "restart", "web"); got != "n1: restarting web.service\nn2: restarting web.service\nweb: restarted on 2 nodes" {
		t.Errorf("got:\n%s", got)
	}
	f.took(t, n1Alone, n2Alone)
	refused(t, a, "none of the nodes runs", "nodectl", "restart", "wbe")
	for _, role := range []string{"application", "reader"} {
		dir := credentials(a, role, role)
		refused(t, a, "needs the role operator", "nodectl", "restart", "web", "--credentials", dir)
		refused(t, a, "needs the role operator", "nodectl", "reboot", "n2", "--credentials", dir)
	}

	reboot := a.Command("nodectl", "reboot", "n2")
	require.NoError(t, a.Start(reboot))
	clustertest.Eventually(t, func() error {
		f.mu.Lock()
		defer f.mu.Unlock()
		if len(f.events) == 0 {
			return os.ErrNotExist
		}
		return nil
	})
	f.took(t, n2Alone)
	b.PowerOff()
	b.PowerOn()
	require.NoError(t, reboot.Wait())
	await(t, a, "n2 10.77.0.2 healthy watcher", "nodectl", "nodes")

	a.MustRun(setSecret("pw", "bad", "--all")...)
	refused(t, a, "n1: web.service has failed (exit-code); no further node was restarted", "nodectl", "restart", "web.service")
}

func TestPromotionAndDemotionLeaveDNSAndTheLeaseAlone(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 2, "--replicas", "1")
	a, b := c.Nodes[0], c.Nodes[1]
	a.WriteFile("/etc/corebox/services.d/db.conf", "PORT=80\nCHECK=none\n")
	resolves(t, b, "db.service.corebox", a.Address)
	done := make(chan struct{})
	var asking sync.WaitGroup
	defer asking.Wait()
	defer close(done)
	asking.Go(func() {
		for {
			got, err := b.Run("/usr/bin/dig", "@"+resolv.Local, "+short", "+tries=1", "+time=30", "db.service.corebox")
			if got != a.Address.String() {
				t.Errorf("db.service.corebox is %q, %v", got, err)
				return
			}
			select {
			case <-done:
				return
			default:
			}
		}
	})
	a.MustRun("nodectl", "promote", "n2")
	await(t, a, "n2 10.77.0.2 healthy learner", "nodectl", "nodes")
	a.MustRun("nodectl", "demote", "n2")
	if _, err := os.Stat(b.Root.Path(local.SignerFile)); err == nil {
		t.Error("demote has returned while n2 has the CA's key")
	}
	if got := a.MustRun("sh", "-c", "nodectl ca rotate --retire 2>&1"); strings.Contains(got, "locked out") {
		t.Error(got)
	}
	await(t, a, "n2 10.77.0.2 healthy watcher", "nodectl", "nodes")
}

func TestWrongClockIsAProblem(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	a.WriteFile("/usr/lib/os-release", "ID=corebox\n")
	serveWrongClock(t, b)
	a.MustRun("nodectl", "label", "n1", "look=now")
	await(t, a, "n1: clock: this node's clock is about 10 min behind", "nodectl", "nodes")
	await(t, a, "10 min behind", "nodectl", "health")
}

func TestWatcherComparesItsClock(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 2, "--replicas", "1")
	replica, watcher := c.Nodes[0], c.Nodes[1]
	watcher.WriteFile("/usr/lib/os-release", "ID=corebox\n")
	serveWrongClock(t, replica)
	watcher.StopUnit("noded", syscall.SIGTERM)
	watcher.StartUnit("noded")
	await(t, watcher, "10 min behind", "nodectl", "health")
}

// serveWrongClock puts a server in the place of a replica's noded, because a process has no clock of its own.
func serveWrongClock(t *testing.T, b *clustertest.Node) {
	b.StopUnit("noded", syscall.SIGTERM)
	pair, err := b.Root.Access(local.ReplicaFile).Certificate()
	require.NoError(t, err)
	var listener net.Listener
	require.NoError(t, b.Do(func() (err error) {
		listener, err = tls.Listen("tcp", ":2381", &tls.Config{Certificates: []tls.Certificate{*pair}})
		return err
	}))
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		_ = http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Date", time.Now().Add(10*time.Minute).UTC().Format(http.TimeFormat))
		}))
	}()
}
