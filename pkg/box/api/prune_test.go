package api

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// filtersOf reads filters as the command line has them, with spaces between them.
func filtersOf(text string) filters {
	f := filters{}
	for term := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(term, "=")
		f[name] = append(f[name], value)
	}
	return f
}

func TestWhichLabelsAFilterTakes(t *testing.T) {
	for text, want := range map[string]bool{
		"": true, "label=a": true, "label=a=1": true, "label=a=1 label=b": true, "label!=c": true, "label!=c=": true, "label!=a=2": true,
		"label=c": false, "label=c=": false, "label=a=2": false, "label=a=": false, "label=a label=c": false, "label=": false,
		"label!=a": false, "label!=a=1": false, "label!=c label!=a": false, "label=a label!=b": false,
	} {
		if got := filtersOf(text).labels(map[string]string{"a": "1", "b": ""}); got != want {
			t.Errorf("%s: got %t", text, got)
		}
	}
}

func TestWhichAgesAFilterTakes(t *testing.T) {
	twoDaysOld := time.Now().Add(-48 * time.Hour)
	for text, want := range map[string]string{
		"": "true", "until=24h": "true", "until=0s": "true", "until=2999-01-01": "true", "until=1h until=24h": "true",
		"until=72h": "false", "until=2001-01-01": "false", "until=1000": "false", "until=0": "false", "until=0001-01-01T00:00:00Z": "false",
		"until=24h until=72h": "false", "until=72h until=24h": "false",
		"until=": "invalid", "until=soon": "invalid", "until=24h until=soon": "invalid",
	} {
		limit, err := filtersOf(text).until()
		got := fmt.Sprint(before(twoDaysOld, limit))
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestWhichValuesAFlagFilterTakes(t *testing.T) {
	for text, want := range map[string]string{
		"": "absent", "all=1": "true", "all=true": "true", "all=0": "false", "all=false": "false", "all=1 all=true": "true",
		"all=": "invalid", "all=yes": "invalid", "all=true all=false": "invalid", "all=0 all=1": "invalid",
	} {
		value, given, err := filtersOf(text).flag("all")
		got := fmt.Sprint(value)
		switch {
		case err != nil:
			got = err.Error()
		case !given:
			got = "absent"
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestWhichContainersAreActive(t *testing.T) {
	for status, want := range map[container.ContainerState]bool{
		container.StateRunning: true, container.StatePaused: true, container.StateRestarting: true,
		container.StateCreated: false, container.StateExited: false, container.StateDead: false,
	} {
		var r engine.Record
		r.Status = status
		if active(&r) != want {
			t.Errorf("%s: active is %t", status, !want)
		}
	}
}

// A pruned is an engine whose objects go in steps.
type pruned struct {
	*storedEngine
	path string          // of the request
	list func() []string // the names of the objects that are left
}

func newPruned(t *testing.T, path string) *pruned {
	s := &storedEngine{t: t, config: enginetest.Config(t)}
	s.engine = enginetest.Open(t, s.config)
	t.Cleanup(func() {
		for _, id := range s.engine.Unreadable() {
			s.check(s.engine.RemoveUnreadable(id))
		}
		for _, c := range s.engine.List() {
			s.check(s.engine.Remove(c, engine.Removal{Force: true}))
		}
		s.check(s.engine.Close())
	})
	return &pruned{storedEngine: s, path: path}
}

// addImage adds one without layers. Its name is also its author, so that it outlasts the tag.
func (p *pruned) addImage(name, parent string, tagged bool, config v1.ConfigFile) string {
	config.Author, config.RootFS.Type, config.Config.Cmd = name, "layers", []string{"true"}
	config.OS, config.Architecture = image.Platform().OS, image.Platform().Architecture
	done := p.engine.Images.Write()
	i, err := p.engine.Images.Compose(p.t.Context(), &config, nil, parent)
	p.check(err)
	p.check(done())
	if tagged {
		ref, err := image.Parse(name)
		p.check(err)
		p.check(p.engine.Images.Tag(i.ID, ref))
	}
	return i.ID.String()
}

func (p *pruned) create(name, body string) {
	p.call("POST /containers/create?name="+name, body, 201, "")
}

// deletes prunes with some filters, and wants exactly these objects to go.
func (p *pruned) deletes(filterText, want string) {
	p.t.Helper()
	encoded, err := json.Marshal(filtersOf(filterText))
	p.check(err)
	earlier := p.list()
	p.call("POST "+p.path+"?filters="+url.QueryEscape(string(encoded)), "", 200, "")
	left := p.list()
	gone := slices.DeleteFunc(earlier, func(name string) bool { return slices.Contains(left, name) })
	slices.Sort(gone)
	if got := strings.Join(gone, " "); got != want {
		p.t.Errorf("%s with %q: deleted %q, want %q", p.path, filterText, got, want)
	}
}

// whileUnreadable damages the record of a container, and its list of needs, for the duration of do.
func (p *pruned) whileUnreadable(name string, do func()) {
	c, err := p.engine.Find(name)
	p.check(err)
	id := c.Record().ID
	good := p.restart("box.db", "containers", id, valueOf("null"))
	p.restart("box.db", "needs", id, valueOf("null"))
	do()
	p.restart("box.db", "containers", id, valueOf(good))
}

func TestWhichContainersPruneDeletes(t *testing.T) {
	p := newPruned(t, "/containers/prune")
	p.list = func() (names []string) {
		for _, c := range p.engine.List() {
			names = append(names, c.Record().Name)
		}
		return names
	}
	enginetest.Load(t, p.engine)
	p.create("running", `{"Image":"busybox","Cmd":["/bin/busybox","sleep","3600"],"HostConfig":{"NetworkMode":"none"}}`)
	p.call("POST /containers/running/start", "", 204, "")
	p.create("labeled", `{"Image":"busybox","Labels":{"a":"1"}}`)
	p.create("plain", `{"Image":"busybox"}`)
	p.deletes("until=24h", "")
	p.deletes("label=a", "labeled")
	p.deletes("", "plain")
}

func TestWhichVolumesPruneDeletes(t *testing.T) {
	p := newPruned(t, "/volumes/prune")
	p.list = func() (names []string) {
		all, err := p.engine.Volumes.List()
		p.check(err)
		for _, v := range all {
			names = append(names, v.Labels["is"])
		}
		return names
	}
	add := func(name, is string) {
		p.call("POST /volumes/create", fmt.Sprintf(`{"Name":%q,"Labels":{"is":%q}}`, name, is), 201, "")
	}
	for name, is := range map[string]string{"": "anonymous", "named": "named", "spared": "spared", "used": "used"} {
		add(name, is)
	}
	p.addImage("app", "", true, v1.ConfigFile{})
	p.create("stopped", `{"Image":"app","HostConfig":{"Binds":["used:/data"]}}`)
	p.whileUnreadable("stopped", func() { p.deletes("all=true", "") })
	p.deletes("all=false label!=is=anonymous", "")
	p.deletes("", "anonymous")
	p.deletes("all=true label!=is=spared", "named")
	p.path = "/v1.41" + p.path
	p.deletes("", "spared")
}

func TestWhichNetworksPruneDeletes(t *testing.T) {
	p := newPruned(t, "/networks/prune")
	ids := map[string]string{}
	p.list = func() []string {
		clear(ids)
		for _, n := range p.engine.Networks.List() {
			ids[n.Name] = n.ID
		}
		return slices.Collect(maps.Keys(ids))
	}
	for _, name := range []string{"labeled", "plain", "named", "numbered", "second"} {
		p.call("POST /networks/create", fmt.Sprintf(`{"Name":%q,"Labels":{%[1]q:""}}`, name), 201, "")
	}
	p.list()
	p.addImage("app", "", true, v1.ConfigFile{})
	p.create("one", `{"Image":"app","HostConfig":{"NetworkMode":"named"}}`)
	p.create("two", `{"Image":"app","HostConfig":{"NetworkMode":"`+ids["numbered"]+`"}}`)
	p.call("POST /networks/second/connect", `{"Container":"one"}`, 200, "")
	p.whileUnreadable("one", func() { p.deletes("", "") })
	p.deletes("until=24h", "")
	p.deletes("label=labeled", "labeled")
	p.deletes("", "plain")
	p.call("POST /containers/prune", "", 200, "")
	p.deletes("", "named numbered second")
}

func TestWhichImagesPruneDeletes(t *testing.T) {
	p := newPruned(t, "/images/prune")
	p.list = func() (names []string) {
		all, err := p.engine.Images.List()
		p.check(err)
		for _, i := range all {
			names = append(names, i.Config.Author)
		}
		return names
	}
	// A fixed date gives fixed IDs, which decide the order of a prune.
	recent := v1.ConfigFile{Created: v1.Time{Time: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)}}
	labeled := recent
	labeled.Config.Labels = map[string]string{"a": "1"}
	p.addImage("old", "", false, v1.ConfigFile{Created: v1.Time{Time: time.Unix(1000, 0)}})
	p.addImage("undated", "", false, v1.ConfigFile{})
	p.addImage("labeled", p.addImage("step", "", false, recent), false, labeled)
	shared := p.addImage("shared-step", "", false, recent)
	p.addImage("tagged-too", p.addImage("tagged", shared, true, recent), true, recent)
	p.addImage("dangling", shared, false, recent)
	p.addImage("on-tagged", p.addImage("tagged-base", "", true, recent), false, recent)
	used := p.addImage("used", p.addImage("base-of-used", "", true, recent), false, recent)
	p.addImage("on-used", used, false, recent)
	p.create("one", `{"Image":"`+used+`"}`)
	p.addImage("mounted", "", true, recent)
	p.create("two", `{"Image":"`+used+`","HostConfig":{"Mounts":[{"Type":"image","Source":"mounted","Target":"/m"}]}}`)

	p.whileUnreadable("two", func() { p.deletes("dangling=false", "") })
	p.deletes("until=2010-01-01", "old")
	p.deletes("label=a", "labeled step")
	p.deletes("dangling=true", "dangling on-tagged on-used undated")
	p.deletes("", "")
	p.call("GET /images/base-of-used/json", "", 200, "")
	p.deletes("dangling=false", "shared-step tagged tagged-base tagged-too")
	p.call("GET /images/base-of-used/json", "", 404, "") // it stays for its child, but loses its tag

	step := p.addImage("step", "", false, recent)
	p.addImage("top", step, true, recent)
	p.call("DELETE /images/top?noprune=1", "", 200, "Deleted")
	p.deletes("", "step")
}
