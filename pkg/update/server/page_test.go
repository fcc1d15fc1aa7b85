//go:build full

package server

import (
	"fmt"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/testbed/webdriver"
	"github.com/corebox-os/corebox/pkg/update/internal/omaha"
	"github.com/corebox-os/corebox/pkg/update/release"
)

const markup = `"><img src=x onerror=alert(1)>&amp;`

// simulate leaves half a day of history, and the group stable halted.
func simulate(f *fixture) {
	f.publish("1.0.0", "stable")
	f.publish("2.1.0", "alpha")
	nodes := make([]omaha.Client, 120)
	for i := range nodes {
		nodes[i] = f.node(fmt.Sprintf("%03d", i))
		nodes[i].Alias, nodes[i].Track = fmt.Sprint("web-", i), []string{"alpha", "beta", "stable"}[min(2, i/25)]
		f.check(nodes[i], "offer 2")
	}
	for i, node := range nodes[:90] {
		if i%3 == 0 {
			f.pass(24 * time.Minute)
		}
		var err error
		node.Version, err = node.Check(f.Context())
		f.must(err)
		f.must(node.Report(f.Context(), omaha.Event{Kind: omaha.Completed, Version: node.Version}))
	}
	nodes[90].Alias, nodes[90].Version, nodes[91].Version = markup, markup, "__proto__"
	for i, reason := range []string{markup, "boxd does not respond", "it crashed or was reset in all of its 3 boots"} {
		f.report(nodes[90+i], omaha.Failed, reason)
	}
}

func TestPage(t *testing.T) {
	f := newFixture(t, Config{})
	b := webdriver.New(t, 1280, 2100)
	b.Open(f.web.URL)
	b.Fill("#token", "guess\n")
	b.Sees("#error", "token is wrong")
	b.Fill("#token", f.config.AdminToken+"\n")
	b.Sees("#nodes", "OMAHA_URL=http://node:TOKEN@"+f.web.Listener.Addr().String()+"/v1/update")

	simulate(f)
	b.Sees("#group-stable", "2.0.0 failed on 3")
	b.Sees("#group-beta", "25 of 25 on 2.0.0")
	b.Sees("#chart", "2.0.0 (65)")
	b.Sees("#chart", "__proto__ (1)")
	b.Sees("#failures", "boxd does not respond")
	b.Screenshot("fleet")
	b.Fill("#search", "<img")
	for _, selector := range []string{"#chart:has(polygon)", "#failures", "#events", "#nodes tbody tr:only-child", "body:not(:has(img))"} {
		b.Sees(selector, markup)
	}

	b.Click("#lift0-stable")
	b.Sees("#group-stable", "Rolling out")
	f.check(f.node("100"), "offer 2.0.0")
	b.Click("#toggle-stable")
	b.Sees("#group-stable", "Paused")
	f.check(f.node("100"), "is paused")

	b.Click("#edit-stable")
	b.Fill("[name=percent]", "12.5")
	b.Fill("[name=timeout]", "soon\n")
	b.Sees("#settings-error", "cannot read the duration")
	f.must(b.Send("POST", "/window/rect", webdriver.Object{"width": 500, "height": 1100}, nil))
	b.Screenshot("settings")
	b.Fill("[name=timeout]", "2h\n")
	b.Sees("#group-stable", "12.5% of nodes")

	b.Click("#new-group")
	b.Fill("[name=group]", "stable\n")
	b.Sees("#settings-error", "it exists")
	b.Fill("[name=group]", "edge\n")
	b.Click("#edit-edge")
	b.Click("#delete")
	f.must(b.Send("POST", "/alert/accept", webdriver.Object{}, nil))
	b.Sees("#groups:not(:has(#group-edge))", "stable")
	f.admin("GET groups/stable", 200, `"timeout":"2h","paused":true`)
	b.Click("#toggle-stable")
	b.Sees("#group-stable", "Rolling out")

	f.publishMetal("2.2.0")
	f.must(f.repo.Rollback("2.0.0", release.RollbackOptions{Reason: markup}))
	b.Sees("#group-stable", "Rolling back")
	b.Sees("#group-stable", "40 on a withdrawn release · 40 to roll back")
	b.Sees("#group-beta", "25 on a withdrawn release · 0 to roll back")
	b.Sees("#releases:not(:has(img))", markup+" stable returns to 1.0.0")
	b.Sees("#releases", "2.2.0 x86-64/metal")

	f.web.Close()
	b.Sees("#offline", "out of date")
	b.Click("#sign-out")
	b.Sees("#sign-in", "Admin token")
}
