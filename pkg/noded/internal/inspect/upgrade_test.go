package inspect

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/update/config"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// serveUpdater accepts the bundle "good", and counts how often. It hangs up on "fatal".
func (f *fixture) serveUpdater() *atomic.Int32 { return f.serveUpdaterWith("{}") }

// serveUpdaterWith reports a status once it has accepted a bundle.
func (f *fixture) serveUpdaterWith(status string) *atomic.Int32 {
	require.NoError(f.t, os.MkdirAll(filepath.Dir(f.root.Path(control.Socket)), 0o755))
	listener, err := net.Listen("unix", f.root.Path(control.Socket))
	require.NoError(f.t, err)
	f.t.Cleanup(func() { _ = listener.Close() })
	applied := new(atomic.Int32)
	handle := func(w http.ResponseWriter, r *http.Request) {
		var command control.Command
		if json.NewDecoder(r.Body).Decode(&command) == nil {
			bundle, _ := os.ReadFile(command.Bundle)
			if string(bundle) == "fatal" {
				panic(http.ErrAbortHandler)
			}
			if string(bundle) != "good" && command.Verb != "rollback" {
				http.Error(w, "bad signature", http.StatusConflict)
				return
			}
			applied.Add(1)
		}
		reply := "{}"
		if applied.Load() > 0 {
			reply = status
		}
		_, _ = io.WriteString(w, reply)
	}
	go func() { _ = http.Serve(listener, http.HandlerFunc(handle)) }()
	return applied
}

func TestWhoMayUpgrade(t *testing.T) {
	f := newFixture(t, "")
	applied, caller := f.serveUpdater(), f.operator()
	write := func(name, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(f.root.Path(name)), 0o755))
		require.NoError(t, os.WriteFile(f.root.Path(name), []byte(text), 0o644))
	}
	post := func(body string) string {
		client := http.Client{Transport: &http.Transport{TLSClientConfig: f.ClientTLS(caller)}}
		response, err := client.Post(f.url+"/v1/upgrade", "", strings.NewReader(body))
		require.NoError(t, err)
		text, _ := io.ReadAll(response.Body)
		require.NoError(t, response.Body.Close())
		return fmt.Sprint(response.StatusCode, " ", string(text))
	}
	for name, text := range map[string]string{
		"/etc/corebox/update-root.json": "", "/usr/lib/corebox/update-root.json": "", "/proc/cmdline": "quiet corebox.signed",
		esp.Vars + "/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c": "\x06\x00\x00\x00\x01",
	} {
		write("/proc/cmdline", "")
		write(name, text)
		require.Contains(t, post("{}\ngood"), "takes no release", name)
		require.NoError(t, os.Remove(f.root.Path(name)))
	}
	write("/proc/cmdline", "")
	for name, c := range f.Callers(layout.Operator) {
		if !c.Allowed {
			caller = c.Certificate
			require.Contains(t, post("{}\ngood"), "403 ", name)
		}
	}
	require.Zero(t, applied.Load())

	caller = f.operator()
	require.Contains(t, post("{}\ngood"), "200 ")
	require.Regexp(t, `^200 .*"takesDeltas":true`, post("{}\ngood"))
	require.Contains(t, post("{}\nforged"), "bad signature")
	require.Contains(t, post(strings.Repeat("x", 2*maxOrder)), "cannot read the request")
	require.EqualValues(t, 2, applied.Load())
	kept, _ := filepath.Glob(f.root.Path(uploadsDir) + "/*/bundle")
	require.Len(t, kept, 1)
}

func TestOnlyAnOperatorConfirmsAVersion(t *testing.T) {
	f := newFixture(t, "")
	file := f.root.Path(config.ConfirmedFile)
	require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
	for name, c := range f.Callers(layout.Operator) {
		client := http.Client{Transport: &http.Transport{TLSClientConfig: f.ClientTLS(c.Certificate)}}
		response, err := client.Post(f.url+"/v1/upgrade/confirm", "", nil)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, c.Allowed, response.StatusCode == http.StatusOK, name)
		require.Equal(t, c.Allowed, os.Remove(file) == nil, name)
	}
}

func TestTheEventOfAnUpgradeNamesTheVersion(t *testing.T) {
	recorded := make(chan events.Event, 9)
	f := newFixture(t, "", func(s *Server) { s.Record = func(e events.Event) { recorded <- e } })
	f.serveUpdaterWith(`{"update":{"version":"2"}}`)
	require.NoError(t, os.MkdirAll(f.root.Path("/proc"), 0o755))
	require.NoError(t, os.WriteFile(f.root.Path("/proc/cmdline"), nil, 0o644))
	client := http.Client{Transport: &http.Transport{TLSClientConfig: f.ClientTLS(f.operator())}}
	response, err := client.Post(f.url+"/v1/upgrade", "", strings.NewReader("{}\ngood"))
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Equal(t, http.StatusOK, response.StatusCode)
	require.Equal(t, "to 2", (<-recorded).Detail)
}

func TestTheEventOfARollbackIsNoOutcome(t *testing.T) {
	recorded := make(chan events.Event, 9)
	f := newFixture(t, "", func(s *Server) { s.Record = func(e events.Event) { recorded <- e } })
	f.serveUpdater()
	client := http.Client{Transport: &http.Transport{TLSClientConfig: f.ClientTLS(f.operator())}}
	response, err := client.Post(f.url+"/v1/upgrade/command?verb=rollback", "", nil)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Equal(t, events.Started, (<-recorded).Result)
}

func TestTheBundleStaysIfTheUpdaterDiesBeforeItResponds(t *testing.T) {
	f := newFixture(t, "")
	f.serveUpdater()
	require.NoError(t, os.MkdirAll(f.root.Path("/proc"), 0o755))
	require.NoError(t, os.WriteFile(f.root.Path("/proc/cmdline"), nil, 0o644))
	client := http.Client{Transport: &http.Transport{TLSClientConfig: f.ClientTLS(f.operator())}}
	for range 2 {
		response, err := client.Post(f.url+"/v1/upgrade", "", strings.NewReader("{}\nfatal"))
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.EqualValues(t, errcode.NoUpdater, response.Header.Get(errcode.Header), "so the driver waits, and does not halt")
		kept, _ := filepath.Glob(f.root.Path(uploadsDir) + "/*/bundle")
		require.Len(t, kept, 1)
	}
}

func TestOnlyAnOperatorForcesAnUpgrade(t *testing.T) {
	f := newFixture(t, "")
	require.NoError(t, os.MkdirAll(f.root.Path("/proc"), 0o755))
	require.NoError(t, os.WriteFile(f.root.Path("/proc/cmdline"), nil, 0o644))
	require.NoError(t, os.MkdirAll(filepath.Dir(f.root.Path(control.Socket)), 0o755))
	listener, err := net.Listen("unix", f.root.Path(control.Socket))
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	commands := make(chan control.Command, 1)
	go func() {
		_ = http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var command control.Command
			if json.NewDecoder(r.Body).Decode(&command) == nil {
				commands <- command
			}
			_, _ = io.WriteString(w, "{}")
		}))
	}()
	post := func(role layout.Role, path, body string) int {
		client := http.Client{Transport: &http.Transport{TLSClientConfig: f.ClientTLS(f.Issue("dana", "id-of-dana", role))}}
		response, err := client.Post(f.url+path, "", strings.NewReader(body))
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		return response.StatusCode
	}
	const forced, rollback = "{\"force\":true}\ngood", "/v1/upgrade/command?verb=rollback&force=true"
	require.Equal(t, http.StatusConflict, post(layout.Upgrader, "/v1/upgrade", forced))
	require.Equal(t, http.StatusForbidden, post(layout.Upgrader, rollback, ""))
	require.Empty(t, commands)

	require.Equal(t, http.StatusOK, post(layout.Operator, "/v1/upgrade", forced))
	require.Equal(t, "force", (<-commands).Reboot)
	require.Equal(t, http.StatusOK, post(layout.Operator, rollback, ""))
	require.Equal(t, "force", (<-commands).Reboot)
	require.Equal(t, http.StatusOK, post(layout.Upgrader, "/v1/upgrade", "{\"now\":true,\"repair\":true}\ngood"))
	command := <-commands
	require.Equal(t, "now", command.Reboot)
	require.True(t, command.IsRepair)
}
