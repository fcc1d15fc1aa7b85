//go:build full

package scenarios_test

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/noded/dashboard"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
	"github.com/corebox-os/corebox/pkg/testbed/webdriver"
)

// TestDashboardOfARealCluster takes a screenshot, which `go test -artifacts` keeps.
func TestDashboardOfARealCluster(t *testing.T) {
	c := clustertest.New(t)
	db1 := addNode(t, c, "init", "--replicas", "3", "--name", "db-1", "--label", "role=db")
	nodes := map[string]*node{"db-1": db1}
	for _, name := range []string{"db-2", "db-3", "web-1", "web-2", "web-3"} {
		nodes[name] = addNode(t, c, "join", db1.MustRun("nodectl", "ticket"), "--name", name, "--label", "role="+name[:len(name)-2])
	}
	c.AwaitVoters(db1.Node, 3)
	for name, n := range nodes {
		n.WriteFile("/usr/lib/os-release", "VERSION_ID=0.3.0\n")
		if name[0] == 'd' {
			n.WriteFile("/etc/corebox/services.d/postgres.conf", "PORT=5432\nCHECK=none\n")
		} else {
			n.WriteFile("/etc/corebox/services.d/web.conf", "PORT=80\nCHECK=none\nUNIT=web.service\nTIMEOUT=1m\nDRAIN=0s\n")
		}
		n.MustRun("systemctl", "restart", "noded")
	}
	db1.awaitServices("postgres", 3)
	db1.awaitServices("web", 3)
	c.AwaitVoters(db1.Node, 3)
	db1.WriteFile("/base.yaml", "#cloud-config\nwrite_files: [{path: /etc/motd, content: hello}]\n")
	db1.group("set base -f base.yaml --parallel 2 --settle 0s")
	db1.set("one", "--selector role=web", "3 of 3 nodes")
	db1.set("broken", "", "exit status 1")
	nodes["web-2"].WriteFile("/etc/corebox/services.d/cache.conf", "PORT=6379\n")
	db1.MustRun("nodectl", "drain", "web-1")
	nodes["web-3"].PowerOff()
	db1.MustRun("kvctl", "put", "/app/features", `{"checkout": true, "search": "v2"}`)
	db1.MustRun("kvctl", "put", "/db/primary", "db-1")

	db1.MustRun("nodectl", "credentials", "viewer", "--role", "reader", "--dir", "viewer")
	access, err := db1.Root.FindAccess(db1.Root.Path("viewer"))
	require.NoError(t, err)
	access.Endpoints = access.Endpoints[:1]
	server, err := dashboard.Listen(db1.Client(access), "localhost:0")
	require.NoError(t, err)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(t.Context()) }) // the browser sees a failure
	t.Cleanup(serving.Wait)
	b := webdriver.New(t, 1280, 1270)
	b.Open(server.URL())
	b.Sees("#figure-nodes", "1 unhealthy, 1 down, 1 drained")
	b.Sees("#figure-store", "3 of 3 voters up, leader db-")
	b.Sees("#figure-backup", "last snapshot; the log follows")
	b.Sees("#nodes", "service Cache: dial tcp 10.77.0.5:6379")
	b.Sees("#nodes tr:last-child [data-heading='Last seen']", ":") // a time
	b.Sees("#group-base .badge:not(.good)", "Done")                // a service of one of its nodes fails
	b.Sees("#group-web:not(:has(.good)) .chip.bad", "web-1 failed")
	b.Screenshot("dashboard")

	nodes["db-2"].PowerOff()
	nodes["db-3"].PowerOff()
	b.Sees("#figure-store", "No quorum")
	b.Sees("#nodes:not(:has(.good))", "unknown")
}
