package application

import (
	"fmt"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// distantProject has a place for the value that a deploy changes.
const distantProject = `
x-corebox: {settle: 0s}
services:
  web: {image: "registry.test/site:1", command: [sh, -c, "echo version %s; exec sleep 9999"], restart: always}
  db: {image: "registry.test/site:1", command: [sleep, "9999"], restart: always, volumes: ["data:/data"]}
volumes: {data: {}}
`

// A distantOperator reaches its cluster only by SSH to the first node, over a link.
type distantOperator struct {
	*operator
	link    *link
	version int // of the last deploy
}

// newDistantOperator takes the build of the nodes, all of which have a replica.
func newDistantOperator(t *testing.T, build string, nodes int) *distantOperator {
	o := &distantOperator{operator: &operator{binary: need.Build(t) + "/corebox", site: newSite(lab.NewOf(t, build))}}
	o.useSSH()
	first := o.addNode()
	for range nodes - 1 {
		o.addNode()
	}
	o.push("registry.test/site:1", o.layer(nil), v1.Config{StopSignal: "SIGKILL"})
	o.bootServer(first)
	o.FormCluster(nodes)
	first.Await("", "nodectl settings --heartbeat 10s") // a busy host must not make a node count as down
	o.link = o.newLink(first.Address + ":22")
	output, err := o.nodectl("context", "add", "far", "ssh://core@"+o.link.address)
	require.NoError(t, err, output)
	return o
}

// deployNext changes one line of the project in the lab's directory shop.
func (o *distantOperator) deployNext(options ...string) string {
	o.version++
	o.Write(o.Dir+"/shop/compose.yaml", fmt.Sprintf(distantProject, fmt.Sprint(o.version)))
	return o.inShop(append([]string{"deploy"}, options...)...)
}

func (o *distantOperator) inShop(args ...string) string { return o.appctl(o.Dir+"/shop", args...) }

// checkRoundTrips counts those of the usual commands, after SSH's own.
func (o *distantOperator) checkRoundTrips(applications int) {
	const roundTrip = 300 * time.Millisecond // the longer it is, the fewer acknowledgements count while a node works
	o.deployNext("--node", o.Nodes[len(o.Nodes)-1].Name)
	o.Write(o.Dir+"/other/compose.yaml", "x-corebox: {settle: 0s}\nservices: {web: {image: 'registry.test/site:1', command: [sleep, '9999']}}\n")
	for n := range applications - 1 {
		o.appctl(o.Dir+"/other", "deploy", "-p", fmt.Sprint("other", n))
		o.deployNext() // so that its history is long
	}
	login, _ := o.link.measure(roundTrip, func() { o.Host(o.Dir+"/bin/ssh", "ssh://core@"+o.link.address, "true") })
	require.Greater(o.T, login, 3, "the link does not count")
	deployLimit := 20
	if len(o.Nodes) > 1 { // no connection is kept to a node behind the relay
		deployLimit = 30
	}
	for _, c := range []struct {
		name   string
		limit  int
		run    func() string
		output string
	}{
		{"status", 8, func() string { return o.inShop("status") }, "shop: running"},
		{"logs", 8, func() string { return o.inShop("logs") }, fmt.Sprint("version ", o.version)},
		{"exec", 8, func() string { return o.inShop("exec", "web", "expr", "40", "+", "2") }, "42"},
		{"ls", 8, func() string { return fmt.Sprint(strings.Count(o.inShop("ls"), " running "), " run") }, fmt.Sprint(applications, " run")},
		{"deploy", deployLimit, func() string { return o.deployNext() + o.Nodes[len(o.Nodes)-1].Run("docker logs shop-web-1") }, fmt.Sprint("version ", o.version+1)},
	} {
		count, took := o.link.measure(roundTrip, func() { assert.Contains(o.T, c.run(), c.output) })
		o.T.Logf("%s: %d round trips after the %d of SSH, in %v", c.name, count-login, login, took)
		assert.LessOrEqual(o.T, count-login, c.limit, c.name)
	}
}

func TestFromADistance(t *testing.T) {
	o := newDistantOperator(t, "", 1)
	o.Step("commands take few round trips", func() {
		o.checkRoundTrips(6) // more applications than a command asks a node about at once
	})
	o.Step("a deploy prints only what changes", func() {
		const heading = `^cluster: far .*\napplication: shop`
		const unsaved = `no backup has the volume shop_data.*\n`
		const change = `\nSERVICE .*\nweb .* command\n` + unsaved + `node1: service web .*\nnote: .*\n`
		const progress = `shop: stored revision \d+\n(  node1/web: .*\n)+`
		require.Regexp(o.T, heading+change+progress+`shop: revision \d+ is on 1 of 1 nodes\n$`, o.deployNext())
		require.Regexp(o.T, heading+`; no service changes\n`+unsaved+`shop: unchanged at revision \d+\n$`, o.inShop("deploy"))
		require.Regexp(o.T, `\ndb .* none\n`, o.inShop("deploy", "--dry-run"))
	})
}
