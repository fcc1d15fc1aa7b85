package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/update/internal/omaha"
	"github.com/corebox-os/corebox/pkg/update/payload/payloadtest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

func (f *fixture) publishMetal(version string) {
	slot := payloadtest.SlotWith(f, version, nil, payloadtest.Extras{OSRelease: "VARIANT_ID=metal\n"})
	_, err := f.repo.Add(f.Context(), slot, release.AddOptions{Schedule: release.Schedule{Channels: []string{"stable"}}})
	f.must(err)
}

func TestFleetRollback(t *testing.T) {
	f := newFixture(t, Config{})
	f.publish("2.1.0", "stable")
	node := f.node("a")
	node.Version = "2.1.0"
	progress := func(want string) {
		t.Helper()
		g := get[[]groupStatus](f, "groups")[2]
		if got := fmt.Sprintf("%s: %d current, %d withdrawn, %d returning", g.Name, g.Current, g.Withdrawn, g.Returning); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f.must(f.repo.Withdraw("2.1.0", "bad"))
	f.check(node, "offer <nil>")
	progress("stable: 0 current, 1 withdrawn, 0 returning")
	f.call(f.config.AdminToken, "GET /metrics", 200, `updateserver_withdrawn_nodes{group="stable"} 1`)

	f.must(f.repo.Rollback("2.1.0", release.RollbackOptions{}))
	f.check(node, "offer 2.0.0")
	progress("stable: 0 current, 1 withdrawn, 1 returning")
	node.Version = "2.0.0"
	f.report(node, omaha.Completed, "")
	f.check(node, "offer <nil>")
	progress("stable: 1 current, 0 withdrawn, 0 returning")
}

func TestOffersByPlatform(t *testing.T) {
	f := newFixture(t, Config{})
	f.publishMetal("3.0.0")
	for platform, want := range map[string]string{
		"":               "/targets/2.0.0/",
		"x86-64/default": "/targets/2.0.0/",
		"x86-64/metal":   "/targets/3.0.0/x86-64/metal/",
		"arm64/default":  omaha.StatusNoUpdate,
		"../metal":       omaha.StatusUnregistered,
	} {
		const request = `POST /v1/update <request protocol="3.0"><app appid="%s" version="1.0.0" track="stable" machineid="a" _platform="%s"><updatecheck/></app></request>`
		response := f.call("", fmt.Sprintf(request, omaha.DefaultAppID, platform), 200, want)
		if platform != "x86-64/metal" && strings.Contains(response, "3.0.0") {
			t.Errorf("%q is offered %s", platform, response)
		}
	}
}
