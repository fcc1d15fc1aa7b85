package gate

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/base/systemd"
	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"
)

func wantOutcome(t *testing.T, h *host, want string) {
	t.Helper()
	if got := h.outcome(); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestStaleBaselineKeepsOnlyTheSystem(t *testing.T) {
	h := newHost(t)
	h.enable("web.service", "")
	h.enable("firewall.service", exited)
	h.run("app", "always", "")
	b := h.capture()
	b.Final = false
	h.reboot(b)
	h.set("web.service", notFound)
	h.set("firewall.service", notFound)
	h.exit("app")
	wantOutcome(t, h, kept)
	h.set("sshd.service", failed)
	wantOutcome(t, h, "rejected: unit sshd.service: failed")
}

func TestOfflineUpdateNeedsNoRepository(t *testing.T) {
	h := newHost(t)
	b := h.capture()
	b.Works[Repository] = false
	h.reboot(b)
	h.repositoryErr = errors.New("503")
	wantOutcome(t, h, kept)
}

func TestOrdinaryBootNeedsOnlyItsTargetAndChecks(t *testing.T) {
	h := newHost(t)
	h.enable("web.service", failed)
	h.storeErr, h.updaterErr = errors.New("refused"), errors.New("refused")
	wantOutcome(t, h, kept)
	h.set(multiUser, neverRan)
	wantOutcome(t, h, "rejected: unit multi-user.target: inactive, dead")
}

func TestOrdinaryBootFailsOnUnreadableChecks(t *testing.T) {
	h := newHost(t)
	h.write("/etc/corebox/health.d/shop/file", "")
	if got := h.outcome(); !strings.HasPrefix(got, "rejected: health checks: cannot read") {
		t.Errorf("got %s", got)
	}
}

func TestDamagedBaselinePassesNothing(t *testing.T) {
	h := newHost(t)
	h.reboot(h.capture())
	h.write(baselineFile(Dir, "2"), "{")
	if h.node().Pass(t.Context(), 0) == nil {
		t.Error("the version is kept")
	}
}

func TestCondemnedVersionIsNoOutageUntilItIsForgotten(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, Baseline{Outage: true}.Save(dir, "2"))
	require.NoError(t, Condemn(dir, "2", "broken"))
	if b, err := Load(dir, "2"); err != nil || b.Verdict != "broken" || b.Outage {
		t.Errorf("%+v, %v", b, err)
	}
	require.NoError(t, Forget(dir, "2"))
	if b, err := Load(dir, "2"); err != nil || b.Verdict != "" {
		t.Errorf("%+v, %v", b, err)
	}
}

func TestOperatorsTimeoutCounts(t *testing.T) {
	for argument, want := range map[time.Duration]time.Duration{0: time.Hour, 2 * time.Minute: 2 * time.Minute} {
		h := newHost(t)
		h.write("/etc/corebox/update.conf", "HEALTH_TIMEOUT=1h\n")
		h.set(multiUser, neverRan)
		h.clock = 0
		err := h.node().Pass(t.Context(), argument)
		if err == nil || h.clock < want || h.clock > want+time.Minute {
			t.Errorf("gives up after %v, want %v: %v", h.clock, want, err)
		}
	}
}

func TestDrainedWorkloadsThatStartByThemselvesStillCount(t *testing.T) {
	h := newHost(t)
	h.enable("web.service", "")
	h.enable("compose.service", exited)
	h.run("always", "always", "")
	h.run("stays-stopped", "unless-stopped", "")
	h.run("in-maintenance", "always", container.Healthy)
	h.write(servicesDir+"/db.conf", "")
	h.register(service{Name: "db", ID: "db", Passing: true})
	undrained := h.capture()

	h.set("web.service", stopped)
	h.set("compose.service", stopped)
	h.exit("always")
	h.exit("stays-stopped")
	h.run("in-maintenance", "always", container.Unhealthy)
	h.register(service{Name: "db", ID: "db"})
	b := h.capture()
	b.Restore(undrained)

	maps.DeleteFunc(b.Works, func(name string, works bool) bool { return !works || !isWorkload(name) })
	got := strings.Join(slices.Sorted(maps.Keys(b.Works)), ", ")
	if want := "boot unit compose.service, container always, unit web.service"; got != want {
		t.Errorf("the baseline has %s, want %s", got, want)
	}
}

func FuzzParseUnits(f *testing.F) {
	f.Add("Id=a.service\nWants=b.service \"c\\\\x2d.mount\"\n\nId=b.service\n")
	f.Fuzz(func(t *testing.T, output string) {
		for _, u := range systemd.Parse[unit](output) {
			u.names("Wants")
			u.before(0)
		}
	})
}
