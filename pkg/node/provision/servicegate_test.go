package provision

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/node/internal/unitset"
)

func TestServiceGateJudges(t *testing.T) {
	web := drainer.Result{Kind: drainer.Service, ID: "web", Name: "web", Version: "1", Unit: "web.service"}
	app := drainer.Result{Kind: drainer.Service, ID: "app:80", Name: "app", Version: "1", Container: true}
	proxy := drainer.Result{Kind: drainer.Template, ID: "/t/proxy.conf", Version: "1"}
	invalid := drainer.Result{Kind: drainer.Invalid, ID: "container app", Version: "label", Problem: "label"}
	failing := func(r drainer.Result) drainer.Result { r.Problem = "refused"; return r }
	changed := func(r drainer.Result) drainer.Result { r.Version = "2"; return r }
	running := func(name string) drainer.Result { return drainer.Result{Kind: drainer.Container, ID: name} }
	native := drainer.Result{Kind: drainer.Service, ID: "app", Name: "app"}
	type results = []drainer.Result
	removesWeb := newServiceGate(nil, unitset.Steps{Gone: []string{"web.service"}}, nil)
	restartsWeb := serviceGate{Units: []string{"web.service"}, Interrupts: true}
	for name, test := range map[string]struct {
		gate        serviceGate
		before, now results
		want        string // empty to keep the config
	}{
		"all pass":                        {before: results{web, proxy}, now: results{web, proxy, app}},
		"a service breaks":                {before: results{web}, now: results{failing(web)}, want: "service web fails its check: refused"},
		"a new service fails":             {now: results{failing(web)}, want: "service web fails"},
		"a template breaks":               {before: results{proxy}, now: results{failing(proxy)}, want: "template proxy: refused"},
		"a new template fails":            {now: results{failing(proxy)}, want: "template proxy"},
		"new labels are invalid":          {now: results{invalid}, want: "container app: label"},
		"what was broken stays so":        {before: results{failing(web), failing(proxy), invalid}, now: results{failing(web), failing(proxy), invalid}},
		"an exemption hides nothing else": {before: results{failing(web), app}, now: results{failing(web), failing(app)}, want: "service app"},
		"a changed service still fails":   {before: results{failing(web)}, now: results{failing(changed(web))}, want: "service web"},
		"a changed template still fails":  {before: results{failing(proxy)}, now: results{failing(changed(proxy))}, want: "template proxy"},
		"a restarted unit still fails":    {gate: restartsWeb, before: results{failing(web)}, now: results{failing(web)}, want: "service web"},
		"a container vanishes":            {before: results{app}, want: "service app is no longer registered"},
		"a broken container vanishes":     {before: results{failing(app)}},
		"a container's unit is removed":   {gate: removesWeb, before: results{app}},
		"its unit is pulling the image": {gate: restartsWeb, before: results{app, running("app"), running("db")}, now: results{running("db")},
			want: "service app is no longer registered"},
		"it no longer publishes the port": {gate: restartsWeb, before: results{app, running("app")}, now: results{running("app")}},
		"it has another name":             {gate: restartsWeb, before: results{app, running("app")}, now: results{running("shop")}},
		"a program takes its place":       {gate: restartsWeb, before: results{app, running("app")}, now: results{native}},
		"a service's file is removed":     {gate: serviceGate{Files: []string{"web"}}, before: results{web}},
		"another service's file is":       {gate: serviceGate{Files: []string{"db"}}, before: results{web}, want: "no longer registered"},
		"a template is removed":           {before: results{proxy}},
	} {
		test.gate.Before = test.before
		err := test.gate.judge(test.now)
		if (err == nil) != (test.want == "") || !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s: got %v, want %q", name, err, test.want)
		}
	}
}

func TestServiceGateDrains(t *testing.T) {
	services := []drainer.Result{
		{Kind: drainer.Service, ID: "web", Unit: "web.service"}, {Kind: drainer.Service, ID: "short", Unit: "web"},
		{Kind: drainer.Service, ID: "front", Unit: "front.service"}, {Kind: drainer.Service, ID: "worker", Unit: "worker@1.service"},
		{Kind: drainer.Service, ID: "unowned"}, {Kind: drainer.Service, ID: "app:80", Container: true}, {Kind: drainer.Template, ID: "proxy"},
	}
	for name, test := range map[string]struct {
		changed string
		known   []unit
		want    []string
	}{
		"no unit changes":        {"", nil, nil},
		"a running unit":         {"web.service", []unit{{name: "web.service", state: "active"}}, []string{"web", "short", "unowned"}},
		"with its dependent":     {"db.service", []unit{{name: "db.service", state: "active"}, {name: "front.service", state: "active"}}, []string{"front", "unowned"}},
		"a unit that is new":     {"db.service", []unit{{name: "db.service", state: "inactive"}}, nil},
		"a template's instances": {"worker@1.service", nil, []string{"worker", "unowned"}},
	} {
		if got := newServiceGate(nil, unitset.Steps{Watched: strings.Fields(test.changed)}, test.known).interrupted(services); !slices.Equal(got, test.want) {
			t.Errorf("%s: drains %q, want %q", name, got, test.want)
		}
	}
}

func TestDependentsAreFoundThroughACycle(t *testing.T) {
	n := &Node{Output: func(command ...string) (string, error) {
		return map[string]string{
			"web.service":   "Id=web.service\nActiveState=active\nRequiredBy=db.service\nConsistsOf=cache.service\n",
			"cache.service": "Id=cache.service\nActiveState=inactive\nBoundBy=idle.service\n",
		}[command[len(command)-1]], nil
	}}
	units, err := n.withDependents([]unit{{name: "db.service", state: "active", dependents: []string{"web.service"}}})
	if err != nil || len(units) != 3 || units[2].name != "cache.service" {
		t.Errorf("%+v, %v", units, err)
	}
}
