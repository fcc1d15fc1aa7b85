package api

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
)

// The tests in this file pin behaviour of dockerd that clients rely on.
// scripts/box/same/testdata/90-api.sh compares the same with a real one.

// expect makes a request, and wants a status code and texts in the response. A text that starts
// with ! must not be there.
func (c *rawClient) expect(request, body string, code int, texts ...string) {
	c.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
	c.handler.ServeHTTP(w, r)
	if w.Code != code {
		c.t.Errorf("%s %s: %d %s, want %d", request, body, w.Code, w.Body, code)
	}
	for _, text := range texts {
		if text, absent := strings.CutPrefix(text, "!"); strings.Contains(w.Body.String(), text) == absent {
			c.t.Errorf("%s %s: %s\nwant %q: %v", request, body, w.Body, text, !absent)
		}
	}
}

func filtered(name, value string) string {
	return "filters=" + url.QueryEscape(fmt.Sprintf(`{%q: [%q]}`, name, value))
}

func TestRestartingContainerIsListed(t *testing.T) {
	c := newRawClient(t)
	c.expect("POST /containers/create?name=loop", `{"Image": "busybox", "Cmd": ["true"], "HostConfig": {"NetworkMode": "none", "RestartPolicy": {"Name": "always"}}}`, 201)
	c.expect("POST /containers/loop/start", "", 204)
	loop, err := c.Find("loop")
	c.check(err)
	for deadline := time.Now().Add(time.Minute); loop.Record().Status != container.StateRestarting; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("it does not restart")
		}
	}
	c.expect("GET /containers/json", "", 200, `"/loop"`)
	c.expect("GET /containers/loop/json", "", 200, `"Running":true`)
}

func TestCommitKeepsHealthCheck(t *testing.T) {
	c := newRawClient(t)
	const check = `"Healthcheck":{"Test":["CMD","true"],"Interval":2000000000,"StartInterval":1000000000}`
	c.expect("POST /containers/create?name=first", `{"Image": "busybox", `+check+`}`, 201)
	c.expect("POST /commit?container=first&repo=checked", "", 201)
	c.expect("GET /images/checked/json", "", 200, check, `"FROM=image"`)
	c.expect("GET /v1.45/images/checked/json", "", 200, check)
	c.expect("POST /containers/create?name=second", `{"Image": "checked"}`, 201)
	c.expect("GET /containers/second/json", "", 200, check)
	c.expect("POST /commit?container=first&repo=unchecked&changes=HEALTHCHECK+NONE", "", 201)
	c.expect("GET /images/unchecked/json", "", 200, `"Healthcheck":{"Test":["NONE"]}`)
}

func TestFilters(t *testing.T) {
	c := newRawClient(t)
	for _, name := range []string{"db", "db2"} {
		c.expect("POST /volumes/create", `{"Name": "`+name+`"}`, 201)
	}
	c.expect("GET /volumes?"+filtered("name", "^db$"), "", 200, `"db"`, `!"db2"`)
	c.expect("GET /networks?"+filtered("name", "^(host|none)$"), "", 200, `"host"`, `"none"`, `!"bridge"`)
	dir := t.TempDir()
	c.expect("POST /containers/create?name=web", `{"Image": "busybox", "HostConfig": {"Binds": ["`+dir+`:/data"]}}`, 201)
	bridge, err := c.Networks.Find("bridge")
	c.check(err)
	c.expect("GET /containers/json?all=1&"+filtered("network", bridge.ID[:12]), "", 200, `"/web"`)
	c.expect("GET /containers/json?all=1&"+filtered("volume", dir), "", 200, `"/web"`)
	for _, name := range []string{"status", "health", "exited"} {
		c.expect("GET /containers/json?"+filtered(name, "magic"), "", 400, name+"=magic")
	}
}

func TestEventsNameTheContainer(t *testing.T) {
	c := newRawClient(t)
	c.expect("POST /containers/create?name=web", `{"Image": "busybox:latest", "Labels": {"name": "ubi9", "image": "other"}}`, 201)
	past := "GET /events?since=1&until=" + url.QueryEscape(time.Now().Format(time.RFC3339Nano)) + "&"
	c.expect(past+filtered("container", "web"), "", 200, `"`+string(events.ActionCreate)+`"`)
	c.expect(past+filtered("image", "busybox"), "", 200, `"web"`)
	c.expect(past+filtered("image", "busybox:1"), "", 200, `!"web"`)
}

func TestSettingsInTheWrongPlace(t *testing.T) {
	c := newRawClient(t)
	c.expect("POST /containers/create?name=web", `{"Image": "busybox", "Memory": 10000000, "Runtime": null}`, 201, "Memory is ignored: it belongs in HostConfig", "!Runtime")
	c.expect("POST /containers/web/start", `{"Binds": ["/a:/b"]}`, 400, "non-empty request body")
	c.expect("POST /containers/web/update", `{"Privileged": true, "CpuShares": 2, "KernelMemory": 0}`, 200, `["Privileged is ignored: it cannot be updated"]`)
}

func TestMountsAreChecked(t *testing.T) {
	c := newRawClient(t)
	for host, want := range map[string]string{
		`"Binds": ["data:/a:ro,rw"]`:                                                                                   "invalid mode: ro,rw",
		`"Binds": ["/mnt:/a:nocopy"]`:                                                                                  "nocopy is for volumes",
		`"Binds": ["data:/a"], "Tmpfs": {"/a/": ""}`:                                                                   "Duplicate mount point: /a",
		`"Mounts": [{"Type": "tmpfs", "Target": "a"}]`:                                                                 "must be absolute",
		`"Mounts": [{"Type": "tmpfs", "Target": "/a"}, {"Type": "volume", "Target": "/a"}]`:                            "Duplicate mount point: /a",
		`"Mounts": [{"Type": "bind", "Source": ".", "Target": "/a"}]`:                                                  "must be absolute",
		`"Mounts": [{"Type": "volume", "Target": "/a", "VolumeOptions": {"Subpath": "b"}}]`:                            "anonymous",
		`"Mounts": [{"Type": "volume", "Source": "data", "Target": "/a", "VolumeOptions": {"Subpath": "../b"}}]`:       "within the volume",
		`"Mounts": [{"Type": "bind", "Source": "/", "Target": "/a", "BindOptions": {"ReadOnlyForceRecursive": true}}]`: "needs ReadOnly",
	} {
		c.expect("POST /containers/create", `{"Image": "busybox", "HostConfig": {`+host+`}}`, 400, want)
	}
	c.expect("POST /containers/create?name=web", `{"Image": "busybox", "HostConfig": {"Tmpfs": {"/a": ""}, "Mounts": [{"Type": "volume", "Target": "/a"}, {"Type": "tmpfs", "Target": "/b"}]}}`,
		201, "the mount at /a is hidden")
	c.expect("GET /containers/web/json", "", 200, `{"Type":"tmpfs","Source":"","Destination":"/b"`)
}

func TestLinksFromInspect(t *testing.T) {
	c := newRawClient(t)
	c.expect("POST /containers/create?name=db", `{"Image": "busybox"}`, 201)
	c.expect("POST /containers/create?name=web", `{"Image": "busybox", "HostConfig": {"Links": ["/db:/web/mysql"]}}`, 201)
	c.expect("GET /containers/web/json", "", 200, `"Links":["/db:/web/mysql"]`)
}

func TestPlatformParameters(t *testing.T) {
	c := newRawClient(t)
	alias := map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[runtime.GOARCH]
	for text, code := range map[string]int{runtime.GOARCH: 201, "linux/" + alias: 201, "linux/s390x": 404, "a/b/c/d": 400} {
		c.expect("POST /containers/create?platform="+text, `{"Image": "busybox"}`, code)
	}
	own, err := json.Marshal(image.Platform())
	c.check(err)
	other := url.QueryEscape(`{"os": "linux", "architecture": "s390x"}`)
	for _, request := range []string{"GET /images/busybox/json?platform=", "GET /images/busybox/history?platform=", "GET /images/get?names=busybox&platform="} {
		c.expect(request+url.QueryEscape(string(own)), "", 200)
		c.expect(request+other, "", 404, "linux/s390x")
	}
	c.expect("DELETE /images/busybox?force=1&platforms="+other, "", 404, "linux/s390x")
	c.expect("POST /images/create?fromSrc=-&repo=foreign&platform=linux/s390x", string(imagetest.Layer(t, map[string]string{"a": "b"})), 200)
	c.expect("GET /images/foreign/json?platform="+other, "", 200, `"Architecture":"s390x"`)

	saved := httptest.NewRecorder()
	c.handler.ServeHTTP(saved, httptest.NewRequest("GET", "/images/get?names=foreign&names=busybox", nil))
	c.expect("POST /images/load?platform="+other, saved.Body.String(), 200, "Loaded image: foreign", "!busybox")
	c.expect("POST /images/load?platform="+other+"&platform="+other, saved.Body.String(), 400, "several platforms")
}

func TestRemovingADigestKeepsTheTag(t *testing.T) {
	c := newRawClient(t)
	i, err := c.Images.Find("busybox")
	c.check(err)
	ref, err := image.Parse("busybox@" + i.Manifest.String())
	c.check(err)
	c.check(c.Images.Tag(i.ID, ref))
	c.expect("DELETE /images/"+image.Familiar(ref), "", 200, "!Deleted", "!busybox:latest")
	c.expect("GET /images/busybox/json", "", 200, `"RepoDigests":[]`)
}

func TestRegistryAuthEncodings(t *testing.T) {
	for _, header := range []string{"eyJ1c2VybmFtZSI6Ij8_PyJ9", "eyJ1c2VybmFtZSI6Ij8/PyJ9", "eyJ1c2VybmFtZSI6Ij8_PyJ9IA", "eyJ1c2VybmFtZSI6Ij8_PyJ9IA=="} {
		auth, err := authOf(&http.Request{Header: http.Header{"X-Registry-Auth": {header}}})
		if got := need(need(auth, err)(t).Authorization())(t); got.Username != "???" {
			t.Errorf("%s: %+v", header, got)
		}
	}
}

func TestAttachBeforeStart(t *testing.T) {
	c := newRawClient(t)
	for next, want := range map[string]string{"POST /containers/once/start": "\x01\x00\x00\x00\x00\x00\x00\x03hi\n", "DELETE /containers/once": ""} {
		c.expect("POST /containers/create?name=once", `{"Image": "busybox", "Cmd": ["echo", "hi"], "HostConfig": {"NetworkMode": "none"}}`, 201)
		in := bufio.NewReader(c.upgrade("/v1.41/containers/once/attach?stream=1&logs=1&stdout=1", "Content-Length: 0\r\n\r\n"))
		response, err := http.ReadResponse(in, nil)
		if c.check(err); response.Header.Get("Content-Type") != rawStream {
			t.Errorf("API 1.41 got %v", response.Header)
		}
		c.expect(next, "", 204)
		if got := string(need(io.ReadAll(in))(t)); got != want {
			t.Errorf("%s: the stream has %q", next, got)
		}
		if want != "" {
			c.expect("DELETE /containers/once?force=1", "", 204)
		}
	}
}

func TestImageSizesAgree(t *testing.T) {
	c := newRawClient(t)
	base, err := c.Images.Find("busybox")
	c.check(err)
	c.expect("POST /containers/create?name=writer", `{"Image": "busybox", "HostConfig": {"NetworkMode": "none"},
		"Cmd": ["sh", "-c", "echo 123456789 >/a; busybox ln /a /b"]}`, 201)
	c.expect("POST /containers/writer/start", "", 204)
	c.expect("POST /containers/writer/wait", "", 200)
	c.expect("POST /commit?container=writer", "", 201)
	c.expect("GET /images/json", "", 200, fmt.Sprintf(`"Size":%d`, base.Size+10))
	c.expect("GET /system/df?type=image", "", 200, fmt.Sprintf(`"LayersSize":%d,`, base.Size+10), fmt.Sprintf(`"SharedSize":%d,"Size":%d`, base.Size, base.Size+10))
	c.expect("POST /images/prune", "", 200, `"SpaceReclaimed":10}`)
}

func TestForcedRemovalOfAutoRemoveKeepsItsVolumes(t *testing.T) {
	c := newRawClient(t)
	c.expect("POST /containers/create?name=brief", `{"Image": "busybox", "Cmd": ["sleep", "600"], "Volumes": {"/d": {}}, "HostConfig": {"NetworkMode": "none", "AutoRemove": true}}`, 201)
	c.expect("POST /containers/brief/start", "", 204)
	c.expect("DELETE /containers/brief?force=1", "", 204)
	c.expect("GET /volumes", "", 200, "com.docker.volume.anonymous")
}
