package api

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/box/image/registry"
)

func TestPathsLeadThroughTheLink(t *testing.T) {
	c := newRawClient(t)
	c.handler = (&API{Engine: c.Engine, Registry: &registry.Client{}, Log: logrus.NewEntry(logrus.New()), RootLink: "/var/lib/docker"}).Handler()
	c.expect("POST /containers/create?name=db", `{"Image": "busybox", "HostConfig": {"Binds": ["data:/data"]}}`, 201)
	c.expect("POST /volumes/create", `{"Name": "data"}`, 201, `"/var/lib/docker/volumes/data/_data"`)
	for _, path := range []string{"/info", "/containers/db/json", "/containers/json?all=1", "/volumes", "/volumes/data", "/images/busybox/json", "/system/df?type=volume&type=container"} {
		c.expect("GET "+path, "", 200, `"/var/lib/docker`, "!"+c.Root())
	}
}

func TestImportFromAURL(t *testing.T) {
	c := newRawClient(t)
	files := http.NewServeMux()
	files.HandleFunc("/root.tar", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(imagetest.Layer(t, map[string]string{"file": "text"}))
	})
	server := httptest.NewServer(files)
	defer server.Close()
	c.expect("POST /images/create?repo=fetched&fromSrc="+server.URL+"/root.tar%3Fsecret", "", 200, "sha256:")
	c.expect("GET /images/fetched/history", "", 200, "/root.tar", "!secret")
	c.expect("POST /images/create?fromSrc="+server.URL+"/missing", "", 404)
	c.expect("POST /images/create?fromSrc=file:///root.tar", "", 400)
}

func TestInspectAndListCountWhatAContainerHas(t *testing.T) {
	c := newRawClient(t)
	c.expect("POST /containers/create?name=db", `{"Image": "busybox", "Cmd": ["sleep", "600"], "MacAddress": "02:00:00:00:00:07"}`, 201)
	c.expect("POST /containers/db/start", "", 204)
	c.expect("GET /images/json", "", 200, `"Containers":1`)
	c.expect("GET /v1.50/images/json", "", 200, `"Containers":-1`)
	c.expect("POST /containers/db/exec", `{"Cmd": ["true"]}`, 201)
	ids := c.ExecIDs(c.List()[0])
	require.Len(t, ids, 1)
	c.expect("GET /containers/db/json", "", 200, `"ExecIDs":["`+ids[0], `"MacAddress":"02:00:00:00:00:07"},"NetworkSettings"`)
	c.expect("GET /v1.49/info", "", 200, `"BridgeNfIptables":false`)
}
