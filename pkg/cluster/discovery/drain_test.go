package discovery

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/update/gate"
)

func TestStoppingContainerIsWithdrawnFirst(t *testing.T) {
	n := newNode(t)
	b := newBoxd(n)
	b.close()
	const drain = 700 * time.Millisecond
	var registered string
	var waited time.Duration
	b.config.Drain = func(ctx context.Context, id string) error { // the container has had no signal when this returns
		began := time.Now()
		err := drainer.Client{Root: string(n.root)}.Stopping(ctx, id)
		waited = time.Since(began)
		registered, _ = n.history("")
		return err
	}
	b.open()
	n.putInstance("web", "n2", "10.77.0.2", 80)
	b.create("web", 8001, nil, "drain="+drain.String())
	b.create("sole", 8002, nil, "drain=1m")
	n.awaitServices("sole:8002 web:8001 web:80")
	results, err := drainer.Client{Root: string(n.root)}.Check(t.Context())
	require.NoError(t, err)
	if !slices.Contains(results, drainer.Result{Kind: drainer.Container, ID: "web"}) {
		t.Errorf("a rollout's gate would not know that the container runs: %+v", results)
	}
	second := 1
	stop := func(name string) {
		_, err := b.docker.ContainerStop(t.Context(), name, client.ContainerStopOptions{Timeout: &second})
		require.NoError(t, err)
	}

	stop("web")
	if strings.Contains(registered, "/web/n1/") || !strings.Contains(registered, "/sole/n1/") || waited < drain {
		t.Errorf("the signal came after %v, when the store had:\n%s", waited, registered)
	}
	stop("sole")
	if strings.Contains(registered, "/sole/") || waited >= time.Minute {
		t.Errorf("the last instance of a service got its signal after %v, when the store had:\n%s", waited, registered)
	}
	_, err = b.docker.ContainerStart(t.Context(), "web", client.ContainerStartOptions{})
	require.NoError(t, err)
	n.awaitServices("web:8001 web:80")
}

// A hook that fails a check on purpose must not make the health gate wait for that service.
func TestHealthGateSeesFreshChecks(t *testing.T) {
	n := newNode(t)
	n.systemctl(`test "$1" = show && echo Id=multi-user.target; true`)
	n.write(ServicesDir+"/web.conf", "PORT=1\nINTERVAL=1h\nCHECK=exec test ! -e "+n.root.Path("/maintenance"))
	n.await(`"passing":true`, n.status)
	for _, want := range []bool{true, false} {
		baseline, err := gate.At(string(n.root)).Capture(t.Context())
		require.NoError(t, err)
		if baseline.Works["service web"] != want {
			t.Errorf("the service should count as working: %v; the baseline is %v", want, baseline.Works)
		}
		n.write("/maintenance", "")
	}
}

func TestHoldOutlastsNodedAndEndsWithoutIt(t *testing.T) {
	n := newNode(t)
	n.write(local.StateFile, "{}")
	daemon := drainer.Client{Root: string(n.root)}
	n.write(ServicesDir+"/db.conf", "PORT=1\nCHECK=none")
	n.write(ServicesDir+"/web.conf", "PORT=2\nCHECK=none\nDRAIN=0s")
	n.awaitServices("db:1 web:2")
	if info, err := os.Stat(n.root.Path(drainer.Socket)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("others than root can use the socket: %v, %v", info, err)
	}
	require.NoError(t, daemon.Drain(t.Context(), drainer.Update, drainer.Scope{IDs: []string{"web"}}))
	n.stop()
	n.start()
	n.write(ServicesDir+"/later.conf", "PORT=3\nCHECK=none")
	n.await(`"id":"web"[^}]*"passing":true,"drained":true`, n.status)
	n.awaitServices("db:1 later:3")

	n.stop()
	require.NoError(t, daemon.Undrain(t.Context(), drainer.Update))
	n.start()
	n.awaitServices("db:1 later:3 web:2")
}

// Every user reads the status file, which lacks secrets. Every role reads why a rollout has halted, which lacks all output.
func TestOutputOfChecksKeepsSecrets(t *testing.T) {
	n := newNode(t)
	n.write(local.SecretsDir+"/db", `hunter"2`)
	leak := "echo denied; cat " + n.root.Path(local.SecretsDir+"/db") + "; false"
	n.write(ServicesDir+"/db.conf", "PORT=1\nCHECK=exec "+leak)
	n.write(TemplatesDir+"/proxy.tmpl", "text")
	n.write(TemplatesDir+"/proxy.conf", "DESTINATION=/proxy.cfg\nCHECK="+leak)
	n.await(`"services":.*denied.*"problems":.*denied`, n.status)
	if status := n.status(); strings.Contains(status, "hunter") {
		t.Errorf("the status has the secret: %s", status)
	}
	results, err := drainer.Client{Root: string(n.root)}.Check(t.Context())
	require.NoError(t, err)
	if len(results) != 2 || results[0].Problem != "exit status 1" || !strings.HasSuffix(results[1].Problem, "proxy.cfg: exit status 1") {
		t.Errorf("a gate gets %+v", results)
	}
}

func TestWaitBeginsWhenTheStoreTakesTheWithdrawal(t *testing.T) {
	n := newNode(t)
	n.write(local.StateFile, "{}")
	const drain = 500 * time.Millisecond
	n.write(ServicesDir+"/web.conf", "PORT=1\nCHECK=none\nDRAIN="+drain.String())
	n.awaitServices("web:1")
	alarm := func(action pb.AlarmRequest_AlarmAction) { // CORRUPT makes the store refuse all writes
		_, err := pb.NewMaintenanceClient(n.store.ActiveConnection()).Alarm(t.Context(), &pb.AlarmRequest{Action: action, MemberID: 1, Alarm: pb.AlarmType_CORRUPT})
		require.NoError(t, err)
	}
	daemon, web := drainer.Client{Root: string(n.root)}, drainer.Scope{IDs: []string{"web"}}
	alarm(pb.AlarmRequest_ACTIVATE)
	if err := daemon.Drain(t.Context(), drainer.Rollout, web); err == nil {
		t.Fatal("the drain succeeded although the service is still in the store")
	}
	n.await("cannot register services", n.report("registration"))

	listed := time.Now()
	alarm(pb.AlarmRequest_DEACTIVATE)
	n.await("^$", func() string {
		asked := time.Now()
		keys, _ := n.history("web")
		if keys != "" {
			listed = asked
		}
		return keys
	})
	require.NoError(t, daemon.Drain(t.Context(), drainer.Rollout, web))
	if waited := time.Since(listed); waited < drain {
		t.Errorf("the drain ended %v after the service was last listed", waited)
	}
	n.await("<nil>", n.report("registration"))
}

func TestOnlyAShutdownDrainsUntilTheNextBoot(t *testing.T) {
	n := newNode(t)
	n.write(local.StateFile, "{}")
	n.putInstance("web", "n2", "10.77.0.2", 80)
	n.write(ServicesDir+"/web.conf", "PORT=1\nCHECK=none\nDRAIN=0s")
	n.awaitServices("web:1 web:80")
	require.NoError(t, os.MkdirAll(n.root.Path("/run/systemd/system"), 0o755))
	for _, state := range []string{"running", "degraded", "stopping"} {
		n.systemctl("echo " + state)
		require.NoError(t, DrainForShutdown(t.Context(), n.root))
		if keys, _ := n.history("web/n1/"); (keys == "") != (state == "stopping") {
			t.Errorf("while the system is %s, the store has %q", state, keys)
		}
	}
}

// A stopped noded has no status, but its services last as long as its lease.
func TestDrainOfAStoppedNodeWaitsForItsServices(t *testing.T) {
	n := newNode(t)
	n.putInstance("web", "n2", "10.77.0.2", 80)
	if _, err := AwaitDrain(t.Context(), n.store, "n3", true); err != nil {
		t.Errorf("a node without services: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	if _, err := AwaitDrain(ctx, n.store, "n2", true); err == nil {
		t.Error("a node counts as drained while its service is in DNS")
	}
}
