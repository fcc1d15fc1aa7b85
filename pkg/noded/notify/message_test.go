package notify

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/notifyconf"
)

func TestARefusalWithTheStatus200IsAFailure(t *testing.T) {
	for body, want := range map[string]string{
		"":                              "",
		"OK":                            "",
		`{"ok": true}`:                  "",
		`{"id": "a", "message": "b"}`:   "",
		"<p>OK (not found)</p>":         "",
		"OK (not found)":                "has no check with this URL",
		"OK (not found)\r\n":            "has no check with this URL",
		`{"errcode": 0}`:                "",
		`{"errcode": 300005}`:           "has refused the request",
		"OK (rate limited)":             "gets too many",
		`{"ok":false, "msg":"hunter2"}`: "has refused the request",
	} {
		monitor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) }))
		t.Cleanup(monitor.Close)
		s := notifyconf.Settings{Heartbeat: monitor.URL + "/hunter2", Webhook: monitor.URL + "/hunter2"}
		for _, err := range []error{beat(t.Context(), s), post(t.Context(), s, "text")} {
			if want == "" {
				require.NoError(t, err, body)
				continue
			}
			require.ErrorContains(t, err, want)
			require.NotContains(t, err.Error(), "hunter2")
		}
	}
}

func TestAWebPageIsNoMonitor(t *testing.T) {
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "\n<!DOCTYPE html><title>Sign in</title>")
	}))
	t.Cleanup(site.Close)
	s := notifyconf.Settings{Heartbeat: site.URL, Webhook: site.URL}
	require.ErrorContains(t, beat(t.Context(), s), "a web page")
	require.NoError(t, post(t.Context(), s, "text"), "a form may thank for a message")
}
