package bus

import (
	"strings"
	"testing"

	"github.com/godbus/dbus/v5"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// A holder uses logind as a kubelet does.
type holder struct {
	t       *testing.T
	login   dbus.BusObject
	signals chan *dbus.Signal
}

func newHolder(b *testBus, access Access) holder {
	conn := b.client(access)
	h := holder{b.t, conn.Object(loginName, loginPath), make(chan *dbus.Signal, 16)}
	require.NoError(b.t, conn.AddMatchSignal(dbus.WithMatchInterface(loginManager), dbus.WithMatchMember("PrepareForShutdown"), dbus.WithMatchObjectPath(loginPath)))
	conn.Signal(h.signals)
	return h
}

func (h holder) inhibit(what, who, mode string) (fd dbus.UnixFD, err error) {
	err = h.login.Call(loginManager+".Inhibit", 0, what, who, "a test", mode).Store(&fd)
	return fd, err
}

func (h holder) take(what string) (release func()) {
	h.t.Helper()
	fd, err := h.inhibit(what, "kubelet", "delay")
	require.NoError(h.t, err)
	return func() { require.NoError(h.t, unix.Close(int(fd))) }
}

func (h holder) expect(active bool) {
	h.t.Helper()
	for s := range h.signals {
		if s.Name != loginManager+".PrepareForShutdown" {
			continue
		}
		if s.Body[0] != active {
			h.t.Fatalf("PrepareForShutdown has %v, want %v", s.Body, active)
		}
		return
	}
}

func (h holder) list() (locks []lockInfo) {
	h.t.Helper()
	require.NoError(h.t, h.login.Call(loginManager+".ListInhibitors", 0).Store(&locks))
	return locks
}

// fakeSystemd reports how many locks were held when it was asked to start a unit.
func fakeSystemd(b *testBus, h holder, result *dbus.Error) <-chan int {
	held := make(chan int, 1)
	b.service(systemdName, "/org/freedesktop/systemd1", systemdName+".Manager", methods{
		"StartUnit": func(string, string) *dbus.Error {
			held <- len(h.list())
			return result
		},
	})
	return held
}

func TestRebootWaitsForLocks(t *testing.T) {
	b := start(t)
	h := newHolder(b, Access{Admin: true})
	held := fakeSystemd(b, h, nil)
	delay, err := h.login.GetProperty(loginManager + ".InhibitDelayMaxUSec")
	if err != nil || delay.Value() != uint64(600_000_000) {
		t.Errorf("the delay is %v: %v", delay, err)
	}
	defer h.take("sleep")()
	first, second := h.take("shutdown"), h.take("sleep:shutdown")

	require.NoError(t, h.login.Call(loginManager+".Reboot", 0, false).Err)
	h.expect(true)
	if _, err := h.inhibit("shutdown", "late", "delay"); errorName(err) != loginName+".OperationInProgress" {
		t.Errorf("a lock during the shutdown: %v", err)
	}
	first()
	if locks := h.list(); len(locks) < 2 || locks[0].Who != "kubelet" || int(locks[0].PID) != unix.Getpid() {
		t.Errorf("the locks are %+v", locks)
	}
	second()
	if n := <-held; n != 1 {
		t.Errorf("the reboot began with %d locks held, want only the one for sleep", n)
	}
}

func TestRebootLeavesLocksToTheUnit(t *testing.T) {
	b := start(t)
	h := newHolder(b, Access{Admin: true})
	held := make(chan int, 1)
	systemd := b.service(systemdName, "/org/freedesktop/systemd1", systemdName+".Manager", methods{
		"StartUnit": func(string, string) *dbus.Error {
			held <- len(h.list())
			return nil
		},
	})
	active := func(string, string) (dbus.Variant, *dbus.Error) { return dbus.MakeVariant("active"), nil }
	require.NoError(t, systemd.ExportMethodTable(methods{"Get": active}, inhibitorsUnit, driverName+".Properties"))
	defer h.take("shutdown")()
	require.NoError(t, h.login.Call(loginManager+".Reboot", 0, false).Err)
	select {
	case locks := <-held:
		if locks != 1 {
			t.Errorf("%d locks were held when the shutdown began", locks)
		}
	default:
		t.Error("the bus waits for the lock itself")
	}
}

func TestShutdownThatBeganElsewhereWaitsForLocks(t *testing.T) {
	b := start(t)
	h := newHolder(b, Access{Admin: true})
	release := h.take("shutdown")
	held := make(chan int)
	go func() {
		if err := PrepareForShutdown(t.Context(), "unix:path="+b.path); err != nil {
			t.Error(err)
		}
		held <- len(h.list())
	}()
	h.expect(true)
	h.list() // a Prepare that does not wait has returned by now
	release()
	if n := <-held; n != 0 {
		t.Errorf("the shutdown went on with %d locks held", n)
	}
}

func TestFailedShutdownIsTakenBack(t *testing.T) {
	b := start(t)
	h := newHolder(b, Access{Admin: true})
	fakeSystemd(b, h, failure("Failed", "the target is masked"))
	release := h.take("shutdown")
	require.NoError(t, h.login.Call(loginManager+".PowerOff", 0, false).Err)
	h.expect(true)
	release()
	h.expect(false)
	h.take("shutdown")()
}

func TestLockIsOverdue(t *testing.T) {
	in := newInhibitors(t.Context())
	file, err := in.take(lockInfo{Who: "stuck"}, true)
	require.NoError(t, err)
	held, _ := in.begin(0)
	in.begin(maxInhibitDelay) // a second request does not move the deadline
	if overdue := in.await(held); len(overdue) != 1 || overdue[0].Who != "stuck" {
		t.Errorf("overdue are %+v", overdue)
	}
	require.NoError(t, file.Close())
}

func TestRefusedLocks(t *testing.T) {
	b := start(t)
	for _, access := range []Access{{Reader: true}, {Name: networkName}} {
		h := newHolder(b, access)
		if _, err := h.inhibit("shutdown", "x", "delay"); errorName(err) != "AccessDenied" {
			t.Errorf("%+v took a lock: %v", access, err)
		}
		if err := h.login.Call(shutdownFace+".Prepare", 0).Err; errorName(err) != "AccessDenied" {
			t.Errorf("%+v announced a shutdown: %v", access, err)
		}
	}
	h := newHolder(b, Access{Admin: true})
	for _, c := range []struct{ what, who, mode, want string }{
		{"shutdown", "x", "block", "NotSupported"},
		{"", "x", "delay", "InvalidArgs"},
		{"shutdown:idle", "x", "delay", "InvalidArgs"},
		{"shutdown", strings.Repeat("x", maxLockText), "delay", "InvalidArgs"},
	} {
		if _, err := h.inhibit(c.what, c.who, c.mode); errorName(err) != c.want {
			t.Errorf("%q in the mode %s: got %v, want %s", c.what, c.mode, err, c.want)
		}
	}
	for range maxInhibitors {
		t.Cleanup(h.take("shutdown"))
	}
	if _, err := h.inhibit("shutdown", "x", "delay"); errorName(err) != "LimitsExceeded" {
		t.Errorf("one lock too many: %v", err)
	}
}
