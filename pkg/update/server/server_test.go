package server

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/update/internal/omaha"
	"github.com/corebox-os/corebox/pkg/update/release"
)

func TestFailuresHaltARollout(t *testing.T) {
	f := newFixture(t, Config{})
	f.admin(`PATCH groups/stable {"maxFailures":2}`, 200, `"percent":100`)
	f.report(f.node("never offered"), omaha.Failed, "")
	for range 2 {
		f.check(f.node("a"), "offer 2.0.0")
		f.report(f.node("a"), omaha.DownloadStarted, "")
		f.report(f.node("a"), omaha.Failed, "sshd")
		f.check(f.node("b"), "offer 2.0.0")
		f.report(f.node("b"), omaha.Cancelled, "pinned")
	}
	f.check(f.node("c"), "offer 2.0.0")
	f.report(f.node("c"), omaha.Installed, "")
	f.report(f.node("b"), omaha.Failed, "boxd does not start")
	f.crash()
	f.start(f.config)

	f.check(f.node("c"), "is halted: it failed on 2") // its check before the reboot
	f.admin("GET failures?node=b", 200, "boxd does not start")
	f.admin("GET events?limit=1", 200, `"kind":"halted"`)
	f.call(f.config.AdminToken, "GET /metrics", 200, `updateserver_halted_rollouts{group="stable"} 1`)
	beta := f.node("d")
	beta.Track = "beta"
	f.check(beta, "offer 2.0.0")

	f.publish("2.0.1~rc1", "stable")
	f.check(f.node("c"), "offer 2.0.1~rc1")
	f.call(f.config.AdminToken, "GET /metrics", 200, `updateserver_halted_rollouts{group="stable"} 0`)
	f.must(f.repo.Withdraw("2.0.1~rc1", "worse"))
	f.admin("POST groups/stable/pause", 200, "")
	f.check(f.node("c"), "is paused")
	f.admin("POST groups/stable/resume", 200, "")
	f.check(f.node("c"), "is halted")
	f.admin("POST groups/stable/resume", 409, "?version=")
	f.admin("POST groups/stable/resume?version=2.0.0", 200, "")
	f.check(f.node("c"), "offer 2.0.0")
}

func TestSilentNodeFails(t *testing.T) {
	f := newFixture(t, Config{})
	f.admin(`PATCH groups/stable {"maxFailures":1}`, 200, "")
	for _, id := range []string{"bricked", "waiting"} {
		f.check(f.node(id), "offer 2.0.0")
		f.report(f.node(id), omaha.Installed, "")
	}
	f.pass(0)
	f.crash()
	f.ahead.Add(int64(10 * time.Hour))
	f.start(f.config)
	f.pass(4 * time.Hour)
	f.must(f.node("waiting").Ping(t.Context()))
	f.admin("GET failures", 200, "[]")
	f.pass(4 * time.Hour)
	f.check(f.node("waiting"), "failed on 1 of")
	f.admin("GET failures?node=bricked", 200, "no contact for 6h")
}

func TestTimeline(t *testing.T) {
	f := newFixture(t, Config{})
	node := f.node("a")
	f.check(node, "offer 2.0.0")
	f.pass(time.Hour)
	node.Version = "2.0.0"
	f.check(node, "offer <nil>")
	f.pass(time.Hour)
	for query, want := range map[string]string{
		"":           "map[1.0.0:1]map[2.0.0:1]map[2.0.0:1]",
		"since=30m":  "map[2.0.0:1]map[2.0.0:1]",
		"group=beta": "map[]map[]map[]",
	} {
		got := ""
		for _, p := range get[[]point](f, "timeline?"+query) {
			got += fmt.Sprint(p.Versions)
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
}

func TestAdminAPI(t *testing.T) {
	f := newFixture(t, Config{})
	settings := f.admin(`PUT groups/edge {"channel":"beta","percent":0}`, 200, `"maxFailures":3`)
	for body, want := range map[string]string{
		`{"percent":101}`: "0 to 100", `{"percent":"5"}`: "not string", `{"percent":null}`: "is null", `{"precent":5}`: "unknown field",
		`{"channel":"stabel"}`: "cannot find the channel", `{"timeout":"soon"}`: "duration", `{"maxVersion":"v2"}`: "write 2",
		`{"maxFailures":-1}`: "negative", `{}{}`: "one JSON object", ``: "one JSON object", strings.Repeat(" ", 5000): "at most",
	} {
		f.admin("PATCH groups/edge "+body, 400, want)
	}
	f.admin("GET groups/edge", 200, settings)
	f.admin(`PUT groups/%3Cb%3E {"channel":"beta"}`, 400, "cannot use the name")
	f.admin("POST groups/egde/pause", 404, "cannot find the group")
	f.admin("GET nodes?grop=edge", 400, "parameter")
	f.admin("GET nodes?limit=0", 400, "limit")

	node := f.node("a")
	node.Track, node.Alias = "edge", "Web-1"
	f.check(node, "offered to 0% of group edge")
	f.check(f.node("b"), "offer 2.0.0")
	f.admin("GET nodes?search=web", 200, `"total":1,"nodes":[{"id":"a"`)
	f.admin("GET nodes?after=a", 200, `"total":1,"nodes":[{"id":"b"`)
	f.admin("DELETE nodes/b", 200, "")
	f.admin("DELETE groups/edge", 200, "")
	f.check(node, `the group "edge"`)
	f.crash()
	f.start(f.config)
	f.admin("GET nodes", 200, `"total":0`)
}

func TestAuthentication(t *testing.T) {
	f := newFixture(t, Config{NodeToken: "0123456789abcdef", IsPrivate: true})
	for _, token := range []string{"", f.config.NodeToken, f.config.AdminToken[1:]} {
		f.call(token, "GET /metrics", 401, "token")
		for line := range strings.SplitSeq("GET status,GET groups,GET groups/beta,PUT groups/beta,PATCH groups/beta,DELETE groups/beta,"+
			"POST groups/beta/pause,POST groups/beta/resume,GET nodes,DELETE nodes/a,GET events,GET failures,GET timeline", ",") {
			f.call(token, strings.Replace(line, " ", " /api/v1/", 1), 401, "token")
		}
	}
	node := f.stranger("a")
	f.check(node, "HTTP 401")
	node.URL = strings.Replace(node.URL, "//", "//node:"+f.config.NodeToken+"@", 1) + "/"
	f.check(node, "offer 2.0.0")
}

func TestServesOnlyTheRepository(t *testing.T) {
	f := newFixture(t, Config{})
	_, err := release.Verify(t.Context(), f.web.URL, release.VerifyOptions{Root: []byte(f.call("", "GET /root.json", 200, ""))})
	f.must(err)
	f.call("", "GET /", 200, "<title>")
	for _, path := range []string{"/.lock", "/targets/", "/targets/2.0.0", "/targets/%2e%2e/.lock"} {
		f.call("", "GET "+path, 404, "")
	}
	f.must(os.Symlink(f.config.StateDir, f.repo.Dir+"/targets/link"))
	f.call("", "GET /targets/link/"+TokenFile, 500, "cannot open")

	f.call("", "GET /healthz", 200, "ok")
	f.must(os.Truncate(f.repo.Dir+"/metadata/timestamp.json", 10))
	f.call("", "GET /healthz", 503, "")
	f.admin("GET status", 200, "timestamp.json is not valid")
	f.check(f.node("a"), "offer 2.0.0")
}

func TestStateIsBounded(t *testing.T) {
	f := newFixture(t, Config{MaxNodes: 20})
	for i := range 30 {
		node := f.node(fmt.Sprint(i))
		node.Version, node.Alias = fmt.Sprint("1.", i), strings.Repeat("é", 5000)
		f.check(node, "offer 2.0.0")
	}
	f.check(f.node(strings.Repeat("x", 65)), "cannot register")
	f.call("", `POST /v1/update <request protocol="3.0">`+strings.Repeat("<app/>", 9)+"</request>", 400, "more than 8")
	f.call("", `POST /v1/update <request protocol="3.0"><app appid="other"/></request>`, 200, `"error-unknownApplication"`)
	f.admin("GET status", 200, `"other":12`)
	if list := get[nodeList](f, "nodes"); list.Total != 20 || len(list.Nodes[0].Alias) != maxName {
		t.Errorf("%d nodes, the first named %s", list.Total, list.Nodes[0].Alias)
	}
	for i := range maxFailures + 10 {
		f.must(f.node("0").Report(t.Context(), omaha.Event{Kind: omaha.Failed, Version: fmt.Sprint(i)}))
	}
	f.pass(retention + time.Hour)
	kept := 0
	f.must(readLog(f.store, failuresBucket, 1, func(event) bool { kept++; return true }))
	if groups, nodes, err := f.store.load(); err != nil || kept != maxFailures || len(nodes)+len(groups["stable"].Failures) != 0 {
		t.Errorf("%d failures, %d nodes, %+v, %v", kept, len(nodes), groups["stable"], err)
	}
	f.admin("GET status", 200, "nodes cannot update after")
}

func TestStoreFailure(t *testing.T) {
	f := newFixture(t, Config{})
	f.must(f.store.db.Close())
	f.admin("POST groups/stable/pause", 500, "in effect")
	f.check(f.node("a"), "is paused")
	var err error
	f.store, err = openStore(f.config.StateDir)
	f.must(err)
	f.must(f.flush())
	f.crash()
	f.start(f.config)
	f.check(f.node("a"), "is paused")

	f.must(f.store.db.Update(func(tx *bolt.Tx) error { return tx.Bucket([]byte(metaBucket)).Put([]byte("format"), []byte("2")) }))
	f.crash()
	if _, err := Open(f.config); err == nil || !strings.Contains(err.Error(), `format "2"`) {
		t.Fatal(err)
	}
}

func TestMisplacedVersionDoesNotEndAPause(t *testing.T) {
	f := newFixture(t, Config{})
	f.admin("POST groups/stable/pause", 200, "")
	for _, rest := range []string{` {"version":"2.0.0"}`, " version=2.0.0", "?version=", "?version=2.0.0;", "?version=1&version=2"} {
		f.admin("POST groups/stable/resume"+rest, 400, "parameter")
	}
	f.check(f.node("a"), "is paused")
}

func TestFurtherConnectionsWait(t *testing.T) {
	f := newFixture(t, Config{})
	f.maxConnections = 1
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	f.must(err)
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- f.Serve(ctx, listener, nil) }()
	get := func(timeout time.Duration) error {
		response, err := (&http.Client{Timeout: timeout}).Get("http://" + listener.Addr().String())
		if err != nil {
			return err
		}
		return response.Body.Close()
	}
	first, err := net.Dial("tcp", listener.Addr().String())
	f.must(err)
	if get(200*time.Millisecond) == nil {
		t.Error("a second connection was served")
	}
	f.must(first.Close())
	f.must(get(time.Minute))
	stop()
	f.must(<-served)
}
