package api

import (
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// removes sends a request to delete, and wants a status, and exactly these objects to go.
func (p *pruned) removes(what string, code int, want string) {
	p.t.Helper()
	earlier := p.list()
	p.call("DELETE "+p.path+what, "", code, "")
	left := p.list()
	gone := slices.DeleteFunc(earlier, func(name string) bool { return slices.Contains(left, name) })
	slices.Sort(gone)
	if got := strings.Join(gone, " "); got != want {
		p.t.Errorf("%s: deleted %q, want %q", what, got, want)
	}
}

func TestWhatRemovingAnImageDeletes(t *testing.T) {
	p := newPruned(t, "/images/")
	p.list = func() (names []string) {
		all, err := p.engine.Images.List()
		p.check(err)
		for _, i := range all {
			names = slices.Concat(names, []string{i.Config.Author}, i.Names)
		}
		return names
	}
	twice := p.addImage("twice", "", true, v1.ConfigFile{})
	p.call("POST /images/twice/tag?repo=second", "", 201, "")
	p.call("POST /images/twice/tag?repo=third", "", 201, "")
	p.removes("third", 200, "third:latest")
	p.removes(twice, 409, "")
	p.removes(twice+"?force=1", 200, "second:latest twice twice:latest")

	base := p.addImage("base", "", true, v1.ConfigFile{})
	top := p.addImage("top", base, true, v1.ConfigFile{})
	p.removes(base+"?force=1", 409, "")
	p.removes("base", 200, "base:latest")
	p.removes(top, 200, "base top top:latest")

	used := p.addImage("used", "", true, v1.ConfigFile{})
	p.create("stopped", `{"Image":"used"}`)
	p.removes("used", 409, "")
	p.removes(used, 409, "")
	p.removes("used?force=1", 200, "used used:latest")
}

// withContainers returns an engine with stopped containers. Each has the volume "named", and one of its own.
func withContainers(t *testing.T) *pruned {
	p := newPruned(t, "/")
	p.list = func() (names []string) {
		for _, c := range p.engine.List() {
			names = append(names, c.Record().Name)
		}
		all, err := p.engine.Volumes.List()
		p.check(err)
		for _, v := range all {
			names = append(names, v.Labels["is"])
		}
		return names
	}
	enginetest.Load(t, p.engine)
	p.call("POST /volumes/create", `{"Name":"named","Labels":{"is":"named"}}`, 201, "")
	for name, autoRemove := range map[string]bool{"app": false, "plain": false, "passing": true} {
		p.create(name, fmt.Sprintf(`{"Image":"busybox","Cmd":["/bin/busybox","sleep","3600"],"HostConfig":{"NetworkMode":"none","AutoRemove":%t,
			"Binds":["named:/named"],"Mounts":[{"Type":"volume","Target":"/own","VolumeOptions":{"Labels":{"is":"of-%s"}}}]}}`, autoRemove, name))
	}
	return p
}

func TestRunningContainerIsRemovedOnlyByForce(t *testing.T) {
	p := withContainers(t)
	p.call("POST /containers/app/start", "", 204, "")
	p.removes("containers/app?v=1", 409, "")
	p.removes("containers/app?force=1", 204, "app")
}

func TestWhatRemovingAContainerOrAVolumeDeletes(t *testing.T) {
	p := withContainers(t)
	p.removes("containers/app?v=1", 204, "app of-app")
	p.removes("containers/plain?link=1", 409, "")
	p.removes("containers/plain?force=false&v=0", 204, "plain")
	p.removes("volumes/named?force=1", 409, "")
	p.removes("containers/passing", 204, "passing") // --rm is about its exit
	p.removes("volumes/named", 204, "named")
	p.removes("volumes/named", 404, "")
	p.removes("volumes/named?force=1", 204, "")
}

// A filter that is passed over would make a prune delete everything.
func TestPruneRefusesFiltersThatItCannotRead(t *testing.T) {
	p := newPruned(t, "")
	for _, kind := range []string{"containers", "images", "networks", "volumes", "build"} {
		for _, filter := range []string{`{`, `{"lable":["a"]}`, `{"label":"a"}`, `{"until":["yesterday"]}`} {
			p.call("POST /"+kind+"/prune?filters="+filter, "", 400, "")
		}
	}
}

func TestWhichBuildCacheAPruneAsksFor(t *testing.T) {
	now := time.Unix(7200, 0)
	for query, want := range map[string]string{
		``:                                    "false [] 0s 0 0 0",
		`all=1&keep-storage=1`:                "true [] 0s 1 0 0",
		`max-used-space=2&min-free-space=3`:   "false [] 0s 0 2 3",
		`reserved-space=-1`:                   "invalid reserved-space",
		`reserved-space=1G`:                   "invalid reserved-space",
		`filters={"until":["3600","30m"]}`:    "false [] 1h0m0s 0 0 0",
		`filters={"unused-for":["2h"]}`:       "false [] 2h0m0s 0 0 0",
		`filters={"label":["a"]}`:             "false [label] ",
		`filters={"parent":["a"],"id":["b"]}`: `false [id~="b",parents~="a"] `,
		`filters={"type":["regular"]}`:        `false [type=="regular"] `,
		`filters={"id":["a","b"]}`:            "takes only one value",

		`filters={"inuse":[],"shared":["true"],"private":[""]}`: "false [inuse,shared,private] ",
		`filters={"id":{"a":true,"b":false}}`:                   `false [id~="a"] `,
	} {
		r, err := pruneRequest(httptest.NewRequest("POST", "/build/prune?"+query, nil), now)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintln(r.All, r.Filter, time.Duration(r.KeepDuration), r.ReservedSpace, r.MaxUsedSpace, r.MinFreeSpace)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
}

// Clients print the response, and monitors follow the events.
func TestDeletionsAreReported(t *testing.T) {
	p := newPruned(t, "")
	p.addImage("removed", "", true, v1.ConfigFile{})
	dangling := p.addImage("dangling", "", false, v1.ConfigFile{})
	p.create("stopped", `{"Image":"removed"}`)
	p.call("POST /volumes/create", `{"Name":"removed"}`, 201, "")
	p.call("POST /volumes/create", `{"Name":"pruned"}`, 201, "")
	p.call("POST /networks/create", `{"Name":"pruned"}`, 201, "")
	for _, c := range []struct {
		route, response, events string
		code                    int
	}{
		{"POST /containers/prune", `"ContainersDeleted":["`, "container destroy, container prune", 200},
		{"DELETE /images/removed", `"Untagged":"removed:latest"`, "image untag, image delete", 200},
		{"POST /images/prune", dangling, "image delete, image prune", 200},
		{"DELETE /volumes/removed", "", "volume destroy", 204},
		{`POST /volumes/prune?filters={"all":["1"]}`, `["pruned"]`, "volume destroy, volume prune", 200},
		{"POST /networks/prune", `["pruned"]`, "network destroy, network prune", 200},
	} {
		start := time.Now()
		p.call(c.route, "", c.code, c.response)
		past, _, end := p.engine.Events.Listen(start)
		end()
		var told []string
		for _, event := range past {
			told = append(told, fmt.Sprint(event.Type, " ", event.Action))
		}
		if got := strings.Join(told, ", "); got != c.events {
			t.Errorf("%s: got %s, want %s", c.route, got, c.events)
		}
	}
}
