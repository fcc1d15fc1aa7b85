package api

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func TestInspectListsDNSNames(t *testing.T) {
	h := newBuildHost(t, enginetest.Config(t))
	h.call("POST /containers/create?name=web", `{"Image": "busybox", "Hostname": "host", "HostConfig": {"NetworkMode": "front"},
		"NetworkingConfig": {"EndpointsConfig": {"front": {"Aliases": ["www", "web"]}}}}`, `"Id"`)
	c, err := h.api.Engine.Find("web")
	h.check(err)
	id := c.Record().ID[:12]
	h.call("GET /v1.44/containers/web/json", "", `"Aliases":["www","web","`+id+`","host"]`)
	h.call("GET /v1.45/containers/web/json", "", `"Aliases":["www","web"]`)
	h.call("GET /containers/web/json", "", `"DNSNames":["web","www","`+id+`","host"]`)

	h.call("POST /containers/create?name=plain", `{"Image": "busybox"}`, `"Id"`)
	h.call("GET /v1.44/containers/plain/json", "", `"Aliases":null`)
	h.call("GET /containers/plain/json", "", `"DNSNames":null`)
}
