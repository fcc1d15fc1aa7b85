package api

import (
	"net/url"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

func TestARetiredContainerIsKeptOutOfSightUntilItComesBack(t *testing.T) {
	p := newPruned(t, "/containers/prune")
	retired := "GET /containers/json?all=1&filters=" + url.QueryEscape(`{"retired":["true"]}`)
	p.addImage("app", "", true, v1.ConfigFile{})
	p.create("web", `{"Image":"app"}`)
	old, err := p.engine.Find("web")
	p.check(err)
	id := old.Record().ID
	for range 2 {
		p.call("POST /containers/"+id+"/retire", "", 204, "")
	}
	p.call("GET /containers/json?all=1", "", 200, "[]")
	p.call("POST /containers/prune", "", 200, `"ContainersDeleted":[]`)
	p.call("DELETE /images/app", "", 409, "")
	p.call(retired, "", 200, id)

	p.create("web", `{"Image":"app"}`)
	p.call("DELETE /containers/web", "", 204, "")
	for range 2 {
		p.call("POST /containers/"+id+"/unretire", "", 204, "")
	}
	p.call("GET /containers/web/json", "", 200, id)
	p.call(retired, "", 200, "[]")

	t.Log("a container that has taken the name keeps it")
	p.call("POST /containers/web/retire", "", 204, "")
	p.create("web", `{"Image":"app"}`)
	p.call("POST /containers/"+id+"/unretire", "", 204, "")
	p.call("GET /containers/json?all=1", "", 200, id)
}
