package api

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// call sends a request such as "GET /info", and expects a text in the response.
func (h buildHost) call(request, body, want string) string {
	h.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
	h.api.Handler().ServeHTTP(w, r)
	if !strings.Contains(w.Body.String(), want) {
		h.Errorf("%s: %d %s; want %s", request, w.Code, w.Body, want)
	}
	return w.Body.String()
}

func TestOldAPIVersions(t *testing.T) {
	h := newBuildHost(t, enginetest.Config(t))
	const ask = `{"Image": "busybox", "HostConfig": {"AutoRemove": true, "PidsLimit": 50}}`
	for version, want := range map[string]struct {
		remove bool
		ipc    container.IpcMode
		pids   int64
	}{"1.24": {false, "shareable", 50}, "1.39": {true, "shareable", 50}, "1.40": {true, "private", 0}} {
		h.call("POST /v"+version+"/containers/create?name="+version, ask, `"Id"`)
		h.call("POST /v"+version+"/containers/"+version+"/update", `{"PidsLimit": 0}`, "Warnings")
		c, err := h.api.Engine.Find(version)
		h.check(err)
		if host := c.Record().Host; host.AutoRemove != want.remove || host.IpcMode != want.ipc || max(*host.PidsLimit, 0) != want.pids {
			t.Errorf("%s: AutoRemove %v, IpcMode %s, PidsLimit %d", version, host.AutoRemove, host.IpcMode, *host.PidsLimit)
		}
	}
	h.call("POST /v1.29/containers/1.24/wait?condition=unknown", "", `"StatusCode":0`)
	h.call("GET /v1.24/containers/1.24/json", "", `"Config":{"max-file":"3","max-size":"10m"}`)
	h.call("GET /v1.24/info", "", `"SecurityOptions":["seccomp"`)
	h.call("GET /v1.27/networks", "", `"Containers":{}`)
	h.call("GET /v1.24/images/json?filter=other", "", "[]\n")
	h.call("GET /v1.43/images/json", "", `"VirtualSize":`)
}

func TestPushResultAndReferenceFilter(t *testing.T) {
	h := newBuildHost(t, enginetest.Config(t))
	h.call("POST /images/busybox/tag?tag=1&repo="+h.mirror+"/app", "", "")
	h.call("POST /images/"+h.mirror+"/app/push?tag=1", "", `"aux":{"Tag":"1","Digest":"sha256:`)
	// With the other repository's digest, `images -q busybox` would print the ID twice.
	h.call(`GET /images/json?filters={"reference":["busybox"]}`, "", `"RepoDigests":[]`)
	h.call(`GET /images/json?filters={"reference":["*/app"]}`, "", `/app@sha256:`)
}
