package bus

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"

	"github.com/godbus/dbus/v5"
	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

type testBus struct {
	*Bus
	t    *testing.T
	path string
	next atomic.Pointer[Access] // of new connections
}

func errorName(err error) string {
	var e dbus.Error
	errors.As(err, &e)
	return strings.TrimPrefix(e.Name, driverName+".Error.")
}

func start(t *testing.T) *testBus {
	log := logrus.New()
	log.Out = io.Discard
	dir, err := os.MkdirTemp("", "bus") // with the test's name, the path can be too long for a socket
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	require.NoError(t, os.Mkdir(dir+"/run", 0o700)) // a test opens both directories to other users
	b := &testBus{t: t, path: filepath.Join(dir, "run/bus")}
	b.next.Store(&Access{Admin: true})
	b.Bus = New(func(uint32) Access { return *b.next.Load() }, []string{systemdName}, log)
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: b.path})
	require.NoError(t, err)
	require.NoError(t, b.Provide(t.Context()))
	done := make(chan error)
	go func() { done <- b.Serve(t.Context(), listener) }()
	t.Cleanup(func() { require.NoError(t, <-done) })
	return b
}

func (b *testBus) client(access Access) *dbus.Conn {
	b.next.Store(&access)
	conn, err := dbus.Connect("unix:path="+b.path, dbus.WithContext(b.t.Context()))
	require.NoError(b.t, err)
	return conn
}

func (b *testBus) service(name string, path dbus.ObjectPath, face string, table methods) *dbus.Conn {
	conn := b.client(Access{Admin: true})
	require.NoError(b.t, conn.ExportMethodTable(table, path, face))
	_, err := conn.RequestName(name, 0)
	require.NoError(b.t, err)
	return conn
}

func TestCalls(t *testing.T) {
	need.Programs(t, "dbus-send")
	b := start(t)
	var service *dbus.Conn
	ready := make(chan struct{})
	service = b.service("test.Service", "/", "test.Face", methods{
		"Echo":  func(from dbus.Sender, text string) (string, *dbus.Error) { return string(from) + text, nil },
		"Crash": func() *dbus.Error { <-ready; _ = service.Close(); return nil },
		"Write": func(fd dbus.UnixFD) *dbus.Error {
			file := os.NewFile(uintptr(fd), "passed")
			_, _ = file.WriteString("through")
			_ = file.Close()
			return nil
		},
	})
	close(ready)
	client := b.client(Access{Admin: true})
	object, large := client.Object("test.Service", "/"), strings.Repeat("x", 1<<20)
	var reply string
	require.NoError(t, object.Call("test.Face.Echo", 0, large).Store(&reply))
	if reply != client.Names()[0]+large {
		t.Errorf("echo: %.40q", reply)
	}
	r, w, err := os.Pipe()
	require.NoError(t, err)
	require.NoError(t, errors.Join(object.Call("test.Face.Write", 0, dbus.UnixFD(w.Fd())).Err, w.Close()))
	if text, err := io.ReadAll(r); string(text) != "through" { // ends only if the bus has closed its copies
		t.Errorf("read %q: %v", text, err)
	}
	output, err := exec.Command("dbus-send", "--bus=unix:path="+b.path, "--print-reply", "--reply-timeout=300000", "--dest=test.Service", "/", "test.Face.Echo", "string:libdbus").CombinedOutput()
	if err != nil || !strings.Contains(string(output), `libdbus"`) {
		t.Errorf("dbus-send: %v\n%s", err, output)
	}
	for _, want := range []string{"NoReply", "ServiceUnknown"} {
		if err := object.Call("test.Face.Crash", 0).Err; errorName(err) != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestNamesAndSignals(t *testing.T) {
	b := start(t)
	first, second, watcher := b.client(Access{Admin: true}), b.client(Access{Admin: true}), b.client(Access{Admin: true})
	signals := make(chan *dbus.Signal, 20)
	watcher.Signal(signals)
	require.NoError(t, watcher.AddMatchSignal(dbus.WithMatchSender("test.Name")))
	for i, step := range []struct {
		conn  *dbus.Conn
		flags dbus.RequestNameFlags
		want  dbus.RequestNameReply
	}{
		{first, 0, dbus.RequestNameReplyPrimaryOwner},
		{second, dbus.NameFlagReplaceExisting | dbus.NameFlagDoNotQueue, dbus.RequestNameReplyExists},
		{second, 0, dbus.RequestNameReplyInQueue},
		{first, dbus.NameFlagAllowReplacement, dbus.RequestNameReplyAlreadyOwner},
		{second, dbus.NameFlagReplaceExisting, dbus.RequestNameReplyPrimaryOwner},
	} {
		if got, err := step.conn.RequestName("test.Name", step.flags); got != step.want {
			t.Errorf("step %d: got %v, %v", i, got, err)
		}
	}
	expect := func(name string) *dbus.Signal {
		s := <-signals
		for s.Name == driverName+".NameAcquired" {
			s = <-signals
		}
		if s.Name != name {
			t.Fatalf("got %s, want %s", s.Name, name)
		}
		return s
	}
	require.NoError(t, errors.Join(first.Emit("/", "test.Face.Unmatched"), first.BusObject().Call(driverName+".GetId", 0).Err, second.Emit("/", "test.Face.Matched")))
	expect("test.Face.Matched")
	require.NoError(t, errors.Join(watcher.AddMatchSignal(dbus.WithMatchArg(0, "test.Name")), second.Close()))
	if s := expect(driverName + ".NameOwnerChanged"); s.Body[2] != first.Names()[0] {
		t.Errorf("the name went to %v", s.Body)
	}
	require.NoError(t, watcher.RemoveMatchSignal(dbus.WithMatchSender("test.Name")))
	if err := watcher.RemoveMatchSignal(dbus.WithMatchSender("test.Name")); errorName(err) != "MatchRuleNotFound" {
		t.Error(err)
	}
}

func TestAccess(t *testing.T) {
	b := start(t)
	admin, network := b.client(Access{Admin: true}), b.client(Access{Name: networkName})
	if _, err := network.RequestName(systemdName, 0); errorName(err) != "AccessDenied" {
		t.Errorf("networkd took systemd's name: %v", err)
	}
	_, err := network.RequestName(networkName, 0)
	require.NoError(t, err)
	for conn, want := range map[*dbus.Conn]bool{admin: true, network: false} {
		var got authorization
		who := subject{"system-bus-name", map[string]dbus.Variant{"name": dbus.MakeVariant(conn.Names()[0])}}
		require.NoError(t, admin.Object("org.freedesktop.PolicyKit1", "/org/freedesktop/PolicyKit1/Authority").
			Call("org.freedesktop.PolicyKit1.Authority.CheckAuthorization", 0, who, "action", map[string]string{}, uint32(0), "").Store(&got))
		if got.Authorized != want {
			t.Errorf("%s: authorized is %v", conn.Names()[0], got.Authorized)
		}
		who.Kind = "unix-process"
		require.NoError(t, admin.Object("org.freedesktop.PolicyKit1", "/org/freedesktop/PolicyKit1/Authority").
			Call("org.freedesktop.PolicyKit1.Authority.CheckAuthorization", 0, who, "action", map[string]string{}, uint32(0), "").Store(&got))
		require.False(t, got.Authorized, "the bus knows only its own names")
	}
	powerOff := func(conn *dbus.Conn) *dbus.Call {
		return conn.Object("org.freedesktop.login1", "/org/freedesktop/login1").Go("org.freedesktop.login1.Manager.PowerOffWithFlags", 0, nil, uint64(0))
	}
	if err := (<-powerOff(network).Done).Err; errorName(err) != "AccessDenied" {
		t.Errorf("networkd powered off: %v", err)
	}
	if err := admin.Object("org.freedesktop.login1", "/org/freedesktop/login1").Call("org.freedesktop.login1.Manager.ScheduleShutdown", 0, "reboot", uint64(1)).Err; errorName(err) != "NotSupported" {
		t.Errorf("a scheduled shutdown gave %v", err)
	}
	call, started := powerOff(admin), make(chan string, 1) // BEFORE systemd has connected
	b.service(systemdName, "/org/freedesktop/systemd1", systemdName+".Manager", methods{
		"StartUnit": func(unit, mode string) *dbus.Error { started <- unit + " " + mode; return nil },
	})
	require.NoError(t, (<-call.Done).Err)
	if job := <-started; job != "poweroff.target replace-irreversibly" {
		t.Error(job)
	}
	b.next.Store(&Access{})
	if _, err := dbus.Connect("unix:path=" + b.path); errorName(err) != "AccessDenied" {
		t.Errorf("a user without access connected: %v", err)
	}
}

func TestOnlyTheCalleeReplies(t *testing.T) {
	b := start(t)
	called, release := make(chan uint32), make(chan struct{})
	b.service("test.Slow", "/", "test.Face", methods{"Get": func(m dbus.Message) (string, *dbus.Error) {
		called <- m.Serial()
		<-release
		return "callee", nil
	}})
	caller, other := b.client(Access{Admin: true}), b.client(Access{Name: networkName})
	call := caller.Object("test.Slow", "/").Go("test.Face.Get", 0, nil)
	other.SendWithContext(context.Background(), &dbus.Message{Type: dbus.TypeMethodReply, Headers: map[dbus.HeaderField]dbus.Variant{
		dbus.FieldDestination: dbus.MakeVariant(caller.Names()[0]), dbus.FieldReplySerial: dbus.MakeVariant(<-called),
	}}, nil)
	require.NoError(t, other.BusObject().Call(driverName+".GetId", 0).Err)
	close(release)
	if reply := <-call.Done; len(reply.Body) != 1 || reply.Body[0] != "callee" {
		t.Errorf("got %v, %v", reply.Body, reply.Err)
	}
}

func TestServiceAccountSignals(t *testing.T) {
	b := start(t)
	watcher, network := b.client(Access{Admin: true}), b.client(Access{Name: networkName})
	signals := make(chan *dbus.Signal, 20)
	watcher.Signal(signals)
	require.NoError(t, watcher.AddMatchSignal(dbus.WithMatchInterface("test.Face")))
	const link = dbus.ObjectPath("/org/freedesktop/network1/link/_31")
	require.NoError(t, network.Send(&dbus.Message{Type: dbus.TypeSignal, Headers: map[dbus.HeaderField]dbus.Variant{
		dbus.FieldDestination: dbus.MakeVariant(watcher.Names()[0]), dbus.FieldPath: dbus.MakeVariant(link),
		dbus.FieldInterface: dbus.MakeVariant("test.Face"), dbus.FieldMember: dbus.MakeVariant("Addressed"),
	}}, nil).Err)
	require.NoError(t, errors.Join(network.Emit(driverPath, "test.Face.Foreign"), network.Emit(link, "test.Face.Own")))
	s := <-signals
	for s.Sender == driverName {
		s = <-signals
	}
	if s.Name != "test.Face.Own" {
		t.Errorf("%s was delivered", s.Name)
	}
}

func TestNodeAccess(t *testing.T) {
	root := fstest.MapFS{
		"etc/passwd":  {Data: []byte("core:x:1:1::/:/\nops:x:2:2::/:/\nguest:x:3:3::/:/\nsystemd-network:x:4:4::/:/\n")},
		"etc/group":   {Data: []byte("wheel:x:27:core\nsudo:x:28:ops\n")},
		"etc/sudoers": {Data: []byte("%sudo ALL=(ALL) NOPASSWD: ALL\n")},
	}
	for uid, want := range []Access{{Admin: true}, {Admin: true}, {Admin: true}, {}, {Name: networkName}, {}} {
		if got := nodeAccess(root, uint32(uid)); got != want {
			t.Errorf("uid %d: got %+v", uid, got)
		}
	}
}

func sample(t testing.TB) *message {
	values := body{"a.b", dbus.ObjectPath("/x/y"), "it's, so", dbus.MakeVariant([]subject{{}})}
	m, err := newMessage(&dbus.Message{Type: dbus.TypeSignal, Body: values, Headers: map[dbus.HeaderField]dbus.Variant{
		dbus.FieldPath: dbus.MakeVariant(dbus.ObjectPath("/p/q")), dbus.FieldInterface: dbus.MakeVariant("i.f"),
		dbus.FieldMember: dbus.MakeVariant("M"), dbus.FieldSignature: dbus.MakeVariant(dbus.SignatureOf(values...)),
	}}, 7)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestRules(t *testing.T) {
	for want, texts := range map[string][]string{
		"match":   {"", "type='signal', member=M,interface='i.f'", "path_namespace='/p'", "arg0namespace='a'", "arg1path='/x/'", `arg2='it'\''s, so'`},
		"miss":    {"type='error'", "path='/p'", "path_namespace='/p/qq'", "arg0='a'", "arg1='/x/y'", "arg1path='/x'", "arg9=''", "member='M',member='N'"},
		"invalid": {"type", "colour='red'", "member='M", "arg64='a'", "arg1namespace='a'", "eavesdrop='true'"},
	} {
		for _, text := range texts {
			got := "miss"
			if r, err := parseRule(text); err != nil {
				got = "invalid"
			} else if r.matches(sample(t), nil) {
				got = "match"
			}
			if got != want {
				t.Errorf("%s: got %s, want %s", text, got, want)
			}
		}
	}
}

func FuzzMessage(f *testing.F) {
	seed, err := sample(f).encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, data []byte) {
		m, err := readMessage(bytes.NewReader(data), maxHello)
		if err != nil {
			return
		}
		if data, err = m.encode(); err != nil {
			return
		}
		if again, err := readMessage(bytes.NewReader(data), maxMessage); err != nil || again.serial != m.serial || !bytes.Equal(again.raw, m.raw) {
			t.Errorf("forwarding changed the message: %v", err)
		}
	})
}
