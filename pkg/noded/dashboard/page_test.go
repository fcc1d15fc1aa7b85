//go:build full

package dashboard

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/service"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
	"github.com/corebox-os/corebox/pkg/testbed/webdriver"
)

const markup = `"><img src=x onerror=alert(1)>&amp;`

func (f *fixture) revision(number int, digest, selector string) rollout.Revision {
	s, err := rollout.ParseSelector(selector)
	f.must(err)
	return rollout.Revision{Number: number, Digest: digest, Selector: s, Strategy: rollout.Strategy{Parallel: 1}, Author: "ops", Time: time.Now().Add(-time.Duration(12-number) * 17 * time.Minute)}
}

// populate stores a cluster in the middle of two rollouts, with a node down.
func (f *fixture) populate() {
	for i, name := range []string{"db-1", "db-2", "web-1", "web-2", "web-3", "web-4"} {
		role, _, _ := strings.Cut(name, "-")
		address := netip.AddrFrom4([4]byte{10, 0, 0, byte(11 + i)})
		putJSON(f, layout.Nodes+name, registry.Node{Name: name, Address: address, Replica: i == 0, Labels: registry.Labels{"role": role, "zone": string("abc"[i%3])}})
		progress := rollout.Progress{Held: map[string]project.AssignmentRef{"base": {Document: "b3"}, role: {Document: role + "-old"}}}
		switch name {
		case "web-1", "web-2":
			progress.Held["web"] = project.AssignmentRef{Document: "web-new"}
		case "web-3":
			progress.Turn = &rollout.Turn{Moves: map[string]rollout.Move{"web": {Revision: 8, Assignment: project.AssignmentRef{Document: "web-new"}}}}
		}
		if putJSON(f, layout.Rollouts+"nodes/"+name, progress); name == "web-4" {
			continue
		}
		status := registry.Status{Compose: project.OwnAbility, Version: "0.3.0", Update: "idle"}
		status.Usage = registry.Usage{DiskPercent: 42, DiskBytes: 80 << 30, MemoryPercent: 61, MemoryBytes: 4 << 30}
		if name == "db-2" {
			status = registry.Status{Compose: project.OwnAbility, Version: "0.2.0", Update: "downloading:0.3.0"}
		}
		if name == "db-1" {
			status.Tunnel = tunnel.Report{Phase: tunnel.Running, Peers: map[string]tunnel.State{"db-2": tunnel.Clear}}
		}
		putJSON(f, layout.Live+name, status)
		for _, s := range []service.Instance{{Service: map[string]string{"db": "postgres", "web": "web"}[role], Port: map[string]uint16{"db": 5432, "web": 80}[role]}, {Service: "cache", Port: 6379}} {
			if s.Node, s.ID, s.Addresses, s.Protocol = name, "c", []netip.Addr{address}, service.TCP; s.Service != "cache" || i%2 == 0 {
				f.put(s.Key(), s.Encode())
			}
		}
	}
	base := f.revision(3, "b3", "")
	putJSON(f, layout.Rollouts+"groups/base", rollout.Rollout{Target: base, Stable: base, Phase: rollout.Done})
	putJSON(f, layout.Rollouts+"groups/web", rollout.Rollout{Target: f.revision(8, "web-new", "role=web"), Stable: f.revision(7, "web-old", "role=web"), Phase: rollout.Rolling})
	putJSON(f, layout.Rollouts+"groups/db", rollout.Rollout{
		Target: f.revision(5, "db-new", "role=db"), Stable: f.revision(4, "db-old", "role=db"), Phase: rollout.Reverted,
		Failure: &rollout.Failure{Node: "db-1", Reason: "postgres.service failed (exit-code)"},
	})
	f.put("/app/features", `{"checkout": true, "search": "v2"}`)
	f.put("/app/motd", "Hello from corebox")
	f.put("/db/primary", "db-1")
}

func TestPage(t *testing.T) {
	f := newFixture(t)
	f.populate()
	b := webdriver.New(t, 1280, 1140)
	address, _, _ := strings.Cut(f.server.URL(), "#")
	for _, url := range []string{address, address + "#token=guess"} {
		b.Open(url)
		b.Sees("body:has(main[hidden]) #locked", "needs its token")
	}
	b.Open(f.server.URL())
	b.Sees("#connection", "Live")
	var shown string
	if f.must(b.Send("GET", "/url", nil, &shown)); shown != address {
		t.Errorf("the address bar shows %s", shown)
	}
	f.must(b.Send("POST", "/refresh", webdriver.Object{}, nil))
	b.Sees("#figure-nodes", "5 of 6 healthy")
	b.Sees("#figure-versions", "4 on 0.3.0, 1 on 0.2.0")
	b.Sees("#group-web", "Revision 8 is on 2 of 4 nodes")
	b.Sees("#group-db", "postgres.service failed")
	b.Sees("#nodes tbody tr", "42% of 80 GiB")
	b.Sees("#nodes tbody tr", "61% of 4 GiB")
	b.Sees("#nodes tbody tr .warn", "tunnel: clear")
	b.Sees("#services", "db-2:5432")
	b.Sees("#nodes tbody tr:nth-child(2) [data-heading=Version] .warn", "behind: it is installing 0.3.0")
	putJSON(f, layout.UpgradeRecords+"db-2", upgrades.Record{Upgrade: upgrades.Release, Standing: upgrades.Failed})
	putJSON(f, layout.UpgradeCourses+upgrades.Release, upgrades.Course{Course: rollout.Course{Phase: rollout.Paused, FailedOn: "db-2", Failure: markup}})
	putJSON(f, layout.UpgradeOrders, upgrades.Orders{Upgrades: map[string]upgrades.Order{upgrades.Release: {Images: []upgrades.Image{{Version: "0.3.0"}}}}})
	b.Sees("body:not(:has(img)) #upgrade-release .reason", markup)
	b.Sees("#upgrade-release .chip", "db-2 failed")
	putJSON(f, layout.UpgradeOrders, upgrades.Orders{})
	f.must(events.Record(t.Context(), f.store, events.Event{Author: "dana", Verb: "label", Target: "node/db-1", Detail: markup}))
	b.Sees("body:not(:has(img)) #events tbody tr:first-child", markup)
	b.Sees("#events tbody tr:first-child strong", "dana")
	b.Sees("#keys", "Hello from corebox")
	b.Sees("#group-db:not(:has(.good)) .chip.bad", "db-1 failed")
	b.Sees("#figure-backup", "None known")

	b.Click("#keys details:last-child summary")
	f.put("/db/primary", "db-2")
	b.Sees("#keys details[open] pre", "db-2")
	_, err := f.store.Delete(t.Context(), layout.Live+"db-1")
	f.must(err)
	b.Sees("#nodes tbody tr", "down")

	f.put(layout.Nodes+"x", fmt.Sprintf(`{"name":%q,"labels":{"__proto__":%[1]q}}`, markup))
	putJSON(f, layout.Live+markup, registry.Status{Compose: project.OwnAbility, Version: markup, Update: markup, Problems: []string{markup}, Findings: []finding.Finding{{Kind: markup}}})
	putJSON(f, layout.Rollouts+"groups/"+markup, rollout.Rollout{Target: rollout.Revision{Author: markup}, Phase: "__proto__", Failure: &rollout.Failure{Node: markup, Reason: markup}})
	f.put(markup, markup)
	b.Fill("#filter", "<img")
	for _, selector := range []string{
		"#figure-versions", "#nodes tbody tr:only-child strong", "#nodes .chip", "#nodes p", "#groups h3", "#groups .reason", "#keys code", "#keys summary span",
	} {
		b.Sees("body:not(:has(img)) "+selector, markup)
	}

	for i := range pageSize + 1 {
		f.put(fmt.Sprintf("/many/%02d", i), markup)
	}
	b.Fill("#prefix", "/many")
	b.Sees("#page", "51 keys")
	b.Click("#next")
	b.Sees("#keys details:only-child code", "/many/50")
	b.Click("#keys summary")
	b.Sees("body:not(:has(img)) #keys pre", markup)
	b.Click("#previous")
	b.Sees("#keys code", "/many/00")

	f.kvd.Stop()
	b.Sees("#problem", "store")
	b.Sees("#figure-nodes", "Unknown")
	b.Sees("#group-web", "2 of 4")
	f.must(b.Send("POST", "/goog/cdp/execute", webdriver.Object{"cmd": "Emulation.setEmulatedMedia", "params": webdriver.Object{
		"features": []webdriver.Object{{"name": "prefers-color-scheme", "value": "dark"}},
	}}, nil))
	f.must(b.Send("POST", "/window/rect", webdriver.Object{"width": 500, "height": 1900}, nil))
	b.Screenshot("narrow")
	f.stopServer()
	b.Sees("#connection", "Disconnected")
}

// fixedApplications is the JSON of their status.
type fixedApplications string

func (a fixedApplications) Status(context.Context) ([]byte, error) { return []byte(a), nil }

func (fixedApplications) Logs(context.Context, string, string) ([]byte, error) {
	return []byte("[]"), nil
}

func TestSitesAndWholeWords(t *testing.T) {
	backup := strings.Repeat("restored on trial, ", 20)
	f := newFixture(t, func(s *Server) {
		s.ShowApplications(fixedApplications(`{"applications": [{"name": "shop", "state": "failing", "nodes": [], "services": [], "problems": [], "notes": [],
			"certificates": [
				{"host": "a.test", "valid": true, "visit": {"checked": true, "status": 302}},
				{"host": "b.test", "valid": true, "visit": {"checked": true, "status": 500}},
				{"host": "c.test", "valid": true, "visit": {"checked": true}},
				{"host": "d.test", "valid": true},
				{"host": "e.test"}],
			"tables": [[["DATA", "NODE", "SIZE", "BACKUP"], ["the volume shop_orders", "falkenstein-1", "310.0MiB", "` + backup + `"]]]}]}`))
	})
	b := webdriver.New(t, 1280, 800)
	b.Open(f.server.URL())
	for i, want := range []string{"302", "500", "no response", "not checked", "not served"} {
		tone := []string{".good", ".bad", ".bad", ":not(.good, .bad)", ".bad"}[i]
		b.Sees(fmt.Sprintf("#application-shop tr:nth-child(%d) .badge%s", i+1, tone), want)
	}
	const lines = `const range = document.createRange();
		return [...document.querySelectorAll("td[data-heading=Node], td[data-heading=Size]")].map((td) => {
			range.selectNodeContents(td);
			return Math.round(range.getBoundingClientRect().height / parseFloat(getComputedStyle(td).lineHeight));
		})`
	var counts []int
	f.must(b.Send("POST", "/execute/sync", webdriver.Object{"script": lines, "args": []string{}}, &counts))
	if !slices.Equal(counts, []int{1, 1}) {
		t.Errorf("the node and the size take %v lines", counts)
	}
}
