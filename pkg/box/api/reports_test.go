package api

import (
	"net/url"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func TestDisconnectFromARemovedNetwork(t *testing.T) {
	c := newRawClient(t)
	c.expect("POST /networks/create", `{"Name": "gone"}`, 201)
	c.expect("POST /containers/create?name=web", `{"Image": "busybox", "Cmd": ["true"], "HostConfig": {"NetworkMode": "gone"}}`, 201)
	c.expect("DELETE /networks/gone", "", 204)
	c.expect("POST /containers/web/start", "", 404, "network gone not found")
	c.expect("POST /networks/other/disconnect", `{"Container": "web"}`, 404)
	c.expect("POST /networks/gone/disconnect", `{"Container": "web"}`, 200)
	c.expect("POST /containers/web/start", "", 204)
}

func TestLastTagTakesItsDigests(t *testing.T) {
	h := newBuildHost(t, enginetest.Config(t))
	app := h.mirror + "/app"
	h.call("POST /images/busybox/tag?tag=1&repo="+app, "", "")
	h.call("POST /images/busybox/tag?tag=2&repo="+app, "", "")
	h.call("POST /images/"+app+"/push?tag=1", "", `"aux"`)
	h.call("DELETE /images/"+app+":1", "", `[{"Untagged":"`+app+`:1"}]`)
	h.call("DELETE /images/"+app+":2", "", `/app@sha256:`)
	h.call("GET /images/busybox/json", "", `"RepoDigests":[]`)
}

func TestUntilTakesDates(t *testing.T) {
	c := newRawClient(t)
	c.expect("POST /containers/create?name=web", `{"Image": "busybox"}`, 201)
	for _, until := range []string{"2017-01-04", "2017-01-04Z", "2017-01-04T10:30", "2017-01-04T00:00:00", "2017-01-04T00:00:00.5+02:00", "1483488000"} {
		c.expect("POST /containers/prune?"+filtered("until", until), "", 200, `"ContainersDeleted":[]`)
	}
	c.expect("POST /containers/prune?"+filtered("until", "2017-13-04"), "", 400)
	c.expect("POST /containers/prune?"+filtered("until", "2999-01-04"), "", 200, `!"ContainersDeleted":[]`)
}

func TestEmptyPortBindingMeansAnyPort(t *testing.T) {
	c := newRawClient(t)
	c.expect("POST /containers/create?name=web", `{"Image": "busybox", "Cmd": ["sleep", "1000"], "HostConfig": {"PortBindings": {"80/tcp": []}}}`, 201)
	c.expect("POST /containers/web/start", "", 204)
	c.expect("GET /containers/json", "", 200, `"PublicPort"`)
}

func TestUnusableImageNames(t *testing.T) {
	c := newRawClient(t)
	c.expect("POST /images/busybox/tag?repo=sha256&tag=abc", "", 400, "ambiguous tag")
	c.expect("POST /images/create?fromSrc=-&platform=windows/amd64", "", 400, "operating system is not supported")
}

func TestProxyCredentialsAreMasked(t *testing.T) {
	for proxy, want := range map[string]string{
		"": "", "http://proxy:3128": "http://proxy:3128", "http://me:se@cret@proxy": "http://xxxxx:xxxxx@proxy", "me:a://b@proxy": "xxxxx:xxxxx@proxy",
	} {
		if got := maskCredentials(proxy); got != want {
			t.Errorf("%q is shown as %q, want %q", proxy, got, want)
		}
	}
}

func TestEndpointsReplaceTheDefaultBridge(t *testing.T) {
	c := newRawClient(t)
	c.expect("POST /networks/create", `{"Name": "closed", "Internal": true}`, 201)
	c.expect("POST /containers/create?name=web", `{"Image": "busybox", "NetworkingConfig": {"EndpointsConfig": {"closed": {}}}}`, 201)
	c.expect("GET /containers/web/json", "", 200, `"closed":{`, `!"bridge":{`)
	c.expect("DELETE /networks/closed", "", 204)
}

func TestFullImageNames(t *testing.T) {
	c := newRawClient(t)
	c.expect("GET /images/json?"+filtered("reference", "docker.io/library/busybox:*"), "", 200, `"busybox:latest"`)
	c.expect("GET /images/busybox/get", "", 200, `"io.containerd.image.name":"docker.io/library/busybox:latest"`, `"org.opencontainers.image.ref.name":"latest"`)
}

func TestCommitExpandsChanges(t *testing.T) {
	c := newRawClient(t)
	c.expect("POST /containers/create?name=web", `{"Image": "busybox"}`, 201)
	c.expect("POST /commit?container=web&repo=changed&changes="+url.QueryEscape(`ENV A="from the $FROM"`), "", 201)
	c.expect("GET /images/changed/json", "", 200, `"A=from the image"`)
}
