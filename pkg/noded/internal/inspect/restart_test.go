package inspect

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// A patientRecorder takes the deadlines that a response sets.
type patientRecorder struct{ *httptest.ResponseRecorder }

func (patientRecorder) SetWriteDeadline(time.Time) error { return nil }

func TestARebootAsksTwice(t *testing.T) {
	const granted, passes, lasts = "null", `{"reason":"for the reboot of b","passes":true}`, `{"reason":"because of the quorum"}`
	for name, c := range map[string]struct {
		responses                 []string
		force, waits, lacksQuorum bool
		calls, err                string
	}{
		"granted":                 {responses: []string{granted, granted}, calls: "ask redundant ask "},
		"forced":                  {force: true, calls: "redundant "},
		"forced without a quorum": {force: true, lacksQuorum: true, calls: "redundant "},
		"waits":                   {responses: []string{passes}, calls: "ask ", waits: true, err: "it waits for the reboot of b"},
		"refused":                 {responses: []string{lasts}, calls: "ask ", err: "because of the quorum; --force"},
		"silence":                 {responses: []string{""}, calls: "ask ", err: "--force"},
		"after the drain":         {responses: []string{granted, passes}, calls: "ask redundant ask return ", waits: true, err: "it waits"},
	} {
		t.Run(name, func(t *testing.T) {
			dir, err := os.MkdirTemp("", "node") // short enough for a socket
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
			t.Setenv("PATH", dir)
			for file, text := range map[string]string{local.StateFile: "{}", "systemctl": "#!/bin/sh\n: >" + dir + "/rebooted"} {
				require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, file)), 0o755))
				require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o755))
			}
			require.NoError(t, os.MkdirAll(filepath.Dir(dir+drainer.Socket), 0o755))
			listener, err := net.Listen("unix", dir+drainer.Socket)
			require.NoError(t, err)
			calls := ""
			noded := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				calls += path.Base(r.URL.Path) + " "
				response := "{}"
				if r.URL.Path == drainer.AskPath {
					response, c.responses = c.responses[0], c.responses[1:]
				}
				if c.lacksQuorum {
					w.WriteHeader(http.StatusServiceUnavailable)
				}
				_, _ = io.WriteString(w, response) // the client would fail
			})}
			go func() { _ = noded.Serve(listener) }() // it ends with Shutdown

			out := &response[step]{w: patientRecorder{httptest.NewRecorder()}}
			err = Server{Root: local.Root(dir)}.reboot(t.Context(), nodeapi.RebootOrder{Force: c.force}, out)
			require.NoError(t, noded.Shutdown(context.Background()))
			require.Equal(t, c.calls, calls)
			if c.err == "" {
				require.NoError(t, err)
				require.FileExists(t, dir+"/rebooted")
				return
			}
			require.ErrorContains(t, err, c.err)
			require.Equal(t, c.waits, errcode.Of(err) == errcode.Busy)
			require.NoFileExists(t, dir+"/rebooted")
		})
	}
}
