package bus

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/godbus/dbus/v5"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestReader(t *testing.T) {
	b := start(t)
	done := func() *dbus.Error { return nil }
	table := methods{"ListUnits": done, "StartUnit": done, "Dump": done, "Get": done, "Set": done}
	systemd := b.service(systemdName, "/", systemdName+".Manager", table)
	require.NoError(t, systemd.ExportMethodTable(table, "/", driverName+".Properties"))
	b.service("test.Other", "/", driverName+".Properties", table)
	reader := b.client(Access{Reader: true})
	for _, call := range []struct{ to, method, want string }{
		{systemdName, systemdName + ".Manager.ListUnits", ""},
		{systemd.Names()[0], driverName + ".Properties.Get", ""},
		{systemdName, systemdName + ".Manager.StartUnit", "AccessDenied"},
		{systemd.Names()[0], systemdName + ".Manager.StartUnit", "AccessDenied"},
		{systemdName, "StartUnit", "AccessDenied"},
		{systemdName, systemdName + ".Manager.Dump", "AccessDenied"},
		{systemdName, driverName + ".Properties.Set", "AccessDenied"},
		{"test.Other", driverName + ".Properties.Get", "AccessDenied"},
		{"org.freedesktop.login1", "org.freedesktop.login1.Manager.Reboot", "AccessDenied"},
	} {
		err := reader.Object(call.to, "/").Call(call.method, 0).Err
		if errorName(err) != call.want || (err == nil) != (call.want == "") {
			t.Errorf("%+v: %v", call, err)
		}
	}
	if _, err := reader.RequestName("test.Mine", 0); errorName(err) != "AccessDenied" {
		t.Errorf("a reader owns a name: %v", err)
	}
	signal := sample(t)
	signal.Headers[dbus.FieldPath] = dbus.MakeVariant(dbus.ObjectPath("/"))
	if (Access{Reader: true}).mayEmit(signal) {
		t.Error("a reader may emit a signal")
	}
}

func TestConfinedAdministratorOnlyReads(t *testing.T) {
	need.Root(t)
	b := start(t)
	require.NoError(t, os.Chmod(b.path, 0o666))
	for _, dir := range []string{filepath.Dir(b.path), filepath.Dir(filepath.Dir(b.path))} {
		require.NoError(t, os.Chmod(dir, 0o755))
	}
	for _, confinement := range []string{"", "--no-new-privs", "--bounding-set -all"} {
		args := strings.Fields("--reuid 65534 --regid 65534 --clear-groups " + confinement + " dbus-send --print-reply --reply-timeout=300000 --bus=unix:path=" + b.path)
		out, err := exec.Command("setpriv", append(args, "--dest="+driverName, "/", driverName+".RequestName", "string:test.Name", "uint32:0")...).CombinedOutput()
		if strings.Contains(string(out), "AccessDenied") != (confinement != "") || (err == nil) != (confinement == "") {
			t.Errorf("%q: %v, %s", confinement, err, out)
		}
	}
}

// Whoever is no administrator is a reader: a dynamic user, and one whom sudoers restricts.
func TestWhoReads(t *testing.T) {
	b := ForNode(fstest.MapFS{
		"etc/passwd":  {Data: []byte("core:x:1:1::/:/\nops:x:2:2::/:/\n")},
		"etc/group":   {Data: []byte("wheel:x:27:core,ops\n")},
		"etc/sudoers": {Data: []byte("ops ALL=(ALL) !ALL\n")},
	}, nil)
	for uid, want := range map[uint32]Access{1: {Admin: true}, 2: {Reader: true}, 61234: {Reader: true}} {
		if got := b.access(uid); got != want {
			t.Errorf("uid %d: got %+v", uid, got)
		}
	}
}

func TestWhatAReaderMayAskOfWhom(t *testing.T) {
	for _, c := range []struct {
		callee, face, method string
		want                 bool
	}{
		{networkName, driverName + ".Properties", "GetAll", true},
		{timesyncName, driverName + ".Peer", "Ping", true},
		{networkName, systemdName + ".Manager", "ListUnits", false},
		{"org.example", driverName + ".Peer", "Ping", false},
	} {
		m := &message{Message: &dbus.Message{Headers: map[dbus.HeaderField]dbus.Variant{
			dbus.FieldInterface: dbus.MakeVariant(c.face), dbus.FieldMember: dbus.MakeVariant(c.method),
		}}}
		require.Equal(t, c.want, Access{Reader: true}.mayCall([]string{c.callee}, m), "%+v", c)
	}
}
