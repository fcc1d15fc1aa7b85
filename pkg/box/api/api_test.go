package api

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func TestMain(m *testing.M) { enginetest.Main(m) }

// TestRefused asks for what cannot be; docker and the SDKs show the words.
func TestRefused(t *testing.T) {
	log := logrus.New()
	log.SetOutput(io.Discard)
	handler := (&API{Engine: enginetest.Start(t), Log: logrus.NewEntry(log)}).Handler()
	const create = "/containers/create"
	for _, test := range []struct {
		path, kind, body string
		code             int
		want             string
	}{
		{create, "text/plain", "{}", 400, "unsupported Content-Type header (text/plain): must be 'application/json'"},
		{create, "application/json", "{x", 400, "invalid JSON: invalid character 'x'"},
		{create, "application/json", "{} more", 400, "unexpected content after JSON"},
		{create, "application/json", "{}", 400, "config cannot be empty"},
		{create, "application/json", `{"Image": "missing"}`, 404, "No such image: missing:latest"},
		{create + "?platform=linux/arm64", "application/json", `{"Image": "busybox"}`, 404, "does not match the specified platform (linux/arm64)"},
		{"/v1.43" + create, "application/json", `{"Image": "busybox", "NetworkingConfig": {"EndpointsConfig": {"a": {}, "b": {}}}}`, 400, "multiple network endpoints: a, b"},
		{"/v1.23" + create, "application/json", "{}", 400, "client version 1.23 is too old"},
		{"/containers/x/resize?h=1", "", "", 400, `invalid resize width \"\": invalid syntax`},
		{"/containers/x/resize?h=-1&w=1", "", "", 400, `invalid resize height \"-1\": value out of range`},
		{"/containers/x/kill?signal=0", "", "", 400, "Invalid signal: 0"},
		{"/containers/x/kill", "", "", 404, "No such container: x"},
		{"/exec/x/start", "application/json", "{", 400, "invalid JSON"},
	} {
		r := httptest.NewRequest(http.MethodPost, test.path, strings.NewReader(test.body))
		if test.kind != "" {
			r.Header.Set("Content-Type", test.kind)
		}
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		if got := w.Body.String(); w.Code != test.code || !strings.Contains(got, test.want) {
			t.Errorf("%s %s: %d %s; want %d %s", test.path, test.body, w.Code, got, test.code, test.want)
		}
	}
}
