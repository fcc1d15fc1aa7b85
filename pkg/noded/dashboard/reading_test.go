//go:build full

package dashboard

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/webdriver"
)

// downWithItsNode is an application whose only node, web-4, is down.
const downWithItsNode = `{"name": "shop", "state": "failing", "nodes": ["web-4"], "notes": [],
	"problems": ["service web is down with its node"], "findings": [{"kind": "down", "node": "web-4"}],
	"services": [{"name": "db", "instances": []}, {"name": "web", "instances": []}],
	"tables": [[["SERVICE", "NODE", "STATE"], ["web", "web-4", "down"]]]}`

func (a *fakeApplications) print(last string) {
	entry := `{"time": "2027-01-10T08:00:00Z", "source": "SERVICE-1", "message": "%s"}`
	earlier := strings.Repeat(fmt.Sprintf(entry, "GET /")+",", 100)
	a.logs.Store(new(`[{"node": "n1", "entries": [` + earlier + fmt.Sprintf(entry, last) + `]}]`))
}

func TestLogsHoldStillAndStayOpen(t *testing.T) {
	var applications fakeApplications
	applications.show(running("blog"), running("shop"))
	applications.print(`\u001b[1;31mfirst\u001b[0m <img>`)
	f := newFixture(t, func(s *Server) { s.ShowApplications(&applications) })
	b := webdriver.New(t, 1280, 1000)
	b.Open(f.server.URL())
	b.Click("#logs-shop summary")
	b.Sees("#logs-shop pre", "n1 -1: first <img>")
	b.Click("#logs-shop option[value=web]")
	b.Sees("#logs-shop pre", "n1 web-1: first")

	const box = `document.querySelector("#logs-shop .scroll")`
	evaluate[int](f, b, "return "+box+".scrollTop = -300")
	applications.logs.Store(new(`[{"node": "n1", "entries": [{"message": "unseen"}]}, {"node": "n2", "failure": "it is off"}]`))
	applications.show(running("added"), running("blog"), downWithItsNode)
	b.Sees("#logs-shop .warn", "n2: it is off")
	b.Sees("#application-shop", "is down with its node")
	b.Sees("#logs-shop[open] pre", "web-1: first")
	require.Equal(t, -300, evaluate[int](f, b, "return "+box+".scrollTop"))

	applications.logs.Store(new(`[{"node": "n1", "failure": "it is off"}]`))
	b.Sees("#logs-shop .warn", "n1: it is off")
	evaluate[int](f, b, "return "+box+".scrollTop = 0")
	applications.status.Store(nil)
	b.Sees("#applications", "Cannot read the applications")
	b.Sees("#logs-shop[open] pre", "web-1: first")

	b.Click("#logs-shop button")
	applications.logs.Store(new(`[{"node": "n1", "entries": [{"message": "second"}]}, {"node": "n3", "failure": "it is off"}]`))
	b.Sees("#logs-shop .warn", "n3: it is off")
	b.Sees("#logs-shop pre", "web-1: first")
	b.Click("#logs-shop button")
	b.Sees("#logs-shop pre", "second")
}

func TestAReplicaWithoutAQuorumSaysSo(t *testing.T) {
	var lacksQuorum atomic.Bool
	refuse := func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
		read, isRead := request.(*pb.RangeRequest)
		if isRead && !read.Serializable && lacksQuorum.Load() {
			return errors.New("no leader")
		}
		return invoke(ctx, method, request, reply, conn, options...)
	}
	f := newFixture(t, func(s *Server) { intercept(t, s, refuse) })
	f.addLiveNode("n1")
	b := webdriver.New(t, 1280, 1000)
	b.Open(f.server.URL())
	b.Sees("#figure-nodes", "1 of 1 healthy")
	lacksQuorum.Store(true)
	b.Sees("#figure-store", "No quorum")
	b.Sees("#figure-nodes", "health is unknown; last reading: ")
	f.stopServer()
	b.Sees("#figure-store", "Unknown")
}

func TestAStoppedServiceStaysInThePlots(t *testing.T) {
	var applications fakeApplications
	instance := fmt.Sprintf(`[{"node": "n1", "usage": {"time": %q, "cpu": 1, "memory": 1}}]`, time.Now().Format(time.RFC3339))
	applications.show(strings.ReplaceAll(running("shop"), `"instances": []`, `"instances": `+instance))
	f := newFixture(t, func(s *Server) { s.ShowApplications(&applications) })
	b := webdriver.New(t, 1280, 1000)
	b.Open(f.server.URL())
	b.Sees("#application-shop .chip.series-1", "web")
	applications.show(strings.NewReplacer(`"instances": []`, `"instances": [{"node": "n1"}]`, `"running"`, `"stopped"`).Replace(running("shop")))
	b.Sees(`#application-shop:has(path.series-1[d^=M]) .row .badge`, "stopped")
}

func TestPagingKeepsTheFocusAndAnOldLinkTheToken(t *testing.T) {
	f := newFixture(t)
	for i := range pageSize + 1 {
		f.put(fmt.Sprintf("/many/%02d", i), "v")
		f.record(events.Event{Author: "dana", Verb: "label", Target: fmt.Sprintf("node/n%02d", i)})
	}
	b := webdriver.New(t, 1280, 1000)
	b.Open(f.server.URL())
	b.Click("#older")
	b.Sees("body:has(#older:focus) #events tbody tr", "node/n30")
	b.Fill("#event-filter", "n07")
	b.Sees("#events tbody tr:only-child", "node/n07")
	b.Fill("#event-filter", "nobody")
	b.Sees("#events", "No event matches")

	b.Click("#keys details:last-child summary")
	f.put("/many/99", "v")
	f.delete("/many/00")
	b.Sees("#keys details[open]:nth-last-child(2)", "/many/49")

	b.Click("#next")
	b.Sees("body:has(#next:focus) #keys details:only-child", "/many/99")
	f.delete("/many/99")
	b.Sees("body:has(#next:focus) #page", "Page 1")

	address, _, _ := strings.Cut(f.server.URL(), "#")
	b.Open("about:blank")
	b.Open(address + "#token=old")
	b.Sees("#connection", "Live")
}

func TestWhatIsNoFailureIsNotCalledOne(t *testing.T) {
	var applications fakeApplications
	applications.show(downWithItsNode)
	f := newFixture(t, func(s *Server) { s.ShowApplications(&applications) })
	f.populate()
	f.pauseUpgrade()
	f.record(events.Event{Author: "dana", Role: events.Operator, Verb: "reboot", Target: "node/web-4", Result: events.Started})
	b := webdriver.New(t, 1280, 2300)
	b.Open(f.server.URL())
	b.Sees("#problems h2", "1 problem, 2 warnings")
	b.Sees("#upgrade-release .badge", "Paused")
	b.Sees("#application-shop .row .bad", "failing")

	f.put(layout.Reboots+"web-4", "boot")
	b.Sees("#problems:not(:has(.bad)) h2", "2 warnings, 1 planned reboot")
	b.Sees("#figure-nodes", "0 down, 0 drained, 1 rebooting")
	b.Sees("#nodes:not(:has(.bad)) tbody tr:last-child", "rebooting")
	b.Sees("#group-base:not(:has(.bad))", "web-4 rebooting")
	b.Sees("#application-shop:not(:has(.bad))", "web-4 is down for a planned reboot")

	f.follow(markup)
	b.Sees("body:not(:has(img)) #followed", "Newest commit: 2222222 "+markup)
	b.Sees("#followed", "Applied in full: 1111111 Add the shop")
	b.Sees("#followed tbody tr:nth-child(1) .good", "applied")
	b.Sees("#followed tbody tr:nth-child(2) .badge:not(.good, .bad)", "paused")
	b.Sees("#followed tbody tr:nth-child(3):has(.bad)", "web/compose.yaml:3: "+markup)
	b.Screenshot("desktop")

	phone := webdriver.Object{"width": 375, "height": 4800, "deviceScaleFactor": 1, "mobile": true}
	f.must(b.Send("POST", "/goog/cdp/execute", webdriver.Object{"cmd": "Emulation.setDeviceMetricsOverride", "params": phone}, nil))
	b.Screenshot("phone")
	const tooWide = `return [...document.querySelectorAll("table")].filter((table) => table.getBoundingClientRect().right > 375).map((table) => table.parentNode.id)`
	require.Empty(t, evaluate[[]string](f, b, tooWide))
}
