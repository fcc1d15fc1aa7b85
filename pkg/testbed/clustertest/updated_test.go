package clustertest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
	updater "github.com/corebox-os/corebox/pkg/update/agent"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// rebootLock is `updatectl lock` below a root directory: it reads updated's settings.
func rebootLock(c *cli.Call) error {
	host := updater.Host{MachineID: c.Args[0], Name: func() string { return c.Args[0] }}
	lock, err := updater.EditLock(context.Background(), updater.Options{Root: string(local.FindRoot()), Host: host}, updater.LockEdit{Block: true})
	if err == nil {
		_, err = fmt.Fprintln(c.Out, len(lock.Holders), "holders")
	}
	return err
}

func checkRebootLock(t *testing.T, replica, watcher *node) {
	await(t, replica, "1 holders", "rebootlock", replica.Name)
	await(t, watcher, "2 holders", "rebootlock", watcher.Name)
	// Before a reboot, updated asks the other voters how they are.
	access := watcher.Root.Access(local.NodeFile)
	await(t, watcher, `"leader"`, "kvctl", "--endpoints", "https://10.77.0.1:2379", "--cacert", access.CA, "--cert", access.Cert, "--key", access.Key, "endpoint", "status", "-w", "json")
}

func TestNodesShowTheUpdateState(t *testing.T) {
	t.Parallel()
	n := add(clustertest.New(t))
	socket := n.Root.Path(control.Socket)
	require.NoError(t, os.MkdirAll(filepath.Dir(socket), 0o755))
	listener, err := net.Listen("unix", socket)
	require.NoError(t, err)
	states := make(chan control.Status, 1)
	updated := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for {
			select {
			case s := <-states:
				_, _ = json.NewEncoder(w).Encode(s), http.NewResponseController(w).Flush() // the state would not show
			case <-r.Context().Done():
				return
			}
		}
	})}
	go func() { _ = updated.Serve(listener) }()
	t.Cleanup(func() { _ = updated.Close() })
	n.MustRun("nodectl", "init")
	for want, s := range map[string]control.Status{
		"idle":              {State: control.Idle},
		"downloading:1.2.3": {State: control.Downloading, Update: &control.Update{Version: "1.2.3"}},
		"failed":            {State: control.Idle, Failed: true},
	} {
		states <- s
		await(t, n, "voter dev "+want+" ", "nodectl", "nodes")
	}
	require.NoError(t, updated.Close())
	await(t, n, "voter dev - ", "nodectl", "nodes")
}
