package agent

import (
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
)

const updateHold = "var/lib/corebox/cluster/drain-update.json"

func TestServicesReturnAfterAForgottenDrain(t *testing.T) {
	w := newWorld(t)
	n := w.node("a", "")
	n.write("var/lib/corebox/cluster/state.json", "{}", 0o644)
	n.write(updateHold, `{"ids":["web"]}`, 0o644)
	n.boot("1")
	await(t, "absent", n.read(updateHold))
}

func TestServicesAreWithdrawnBeforeTheReboot(t *testing.T) {
	w := newWorld(t)
	n := w.node("a", "")
	n.write("var/lib/corebox/cluster/state.json", "{}", 0o644)
	require.NoError(t, os.MkdirAll(filepath.Dir(n.dir+drainer.Socket), 0o755))
	listener, err := net.Listen("unix", n.dir+drainer.Socket)
	require.NoError(t, err)
	responses := map[string]string{drainer.RedundantPath: `{"ids":["web"]}`, drainer.SettlePath: "{}", drainer.CheckPath: "[]"}
	server := &http.Server{Handler: http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(out, responses[r.URL.Path]) // the updater would log a failure
	})}
	go func() { _ = server.Serve(listener) }() // it ends with Close
	t.Cleanup(func() { require.NoError(t, server.Close()) })

	w.publish("2")
	n.rebootsInto("2")
	n.await("^trial")
	if hold := n.read(updateHold)(); hold != `{"ids":["web"]}` {
		t.Fatalf("while the new version is on trial, the hold is %s", hold)
	}
	n.onDisk((*bootdisk.Disk).Bless)
	await(t, "absent", n.read(updateHold))
}
