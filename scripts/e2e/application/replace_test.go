//go:build full

package application

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// shopWithData serves the files of its volume. It needs a secret of the cluster to start.
const shopWithData = `name: shop
x-corebox: {settle: 1s}
services:
  web:
    image: registry.test/busybox:1
    init: true
    restart: unless-stopped
    command: [httpd, -f, -h, /data]
    volumes: ["orders:/data"]
    secrets: [token]
    x-corebox: {https: "first.test:80"}
volumes: {orders: }
secrets: {token: {external: true}}
`

// TestReplaceTheOnlyServer types that section of docs/cluster.md, and looks for the output that it shows.
func TestReplaceTheOnlyServer(t *testing.T) {
	const page = "https://first.test/orders"
	o := &operator{binary: need.Build(t) + "/corebox", site: newSite(lab.New(t))}
	o.useSSH()
	old, successor := o.bootServer(o.addNode()), o.bootServer(o.addNode())
	examples := strings.NewReplacer("192.0.2.7", old.Address, "192.0.2.8", successor.Address, "shop.example.com", "first.test")
	blocks := blocksOf(examples.Replace(o.Read(o.Source+"/docs/cluster.md")), "Replace the only server")
	require.Len(t, blocks, 4)
	move, bothProxies, oneProxy, removal := blocks[0], blocks[1], blocks[2], blocks[3]

	o.typeBlock(block{commands: "nodectl install root@" + old.Address})
	browser := o.startHTTPS()
	dir := o.Dir + "/shop"
	orders := ""
	order := func(name string) {
		o.appctl(dir, "exec", "web", "sh", "-c", "echo "+name+" >>/data/orders")
		orders += name + "\n"
	}
	hasOrders := func() error {
		if r := request(browser, page); r.text != orders {
			return fmt.Errorf("a visitor gets %s, and not %q", r, orders)
		}
		return nil
	}
	old.Run("printf a-token | nodectl secret set token --all")
	o.push("registry.test/busybox:1", o.layer(nil), v1.Config{})
	o.Write(dir+"/compose.yaml", shopWithData)
	o.appctl(dir, "deploy")
	order("before")
	o.Check(hasOrders())

	o.Step("the move", func() {
		o.typeBlock(move)
		o.Check(hasOrders())
		require.Empty(o.T, old.Run("docker ps -q -f name=shop-web"))
		order("moved")
	})
	o.Step("the rest fails no request", func() {
		responses := underLoad(o.Lab, page, []*http.Client{browser}, func() {
			require.NotContains(o.T, o.typeBlock(bothProxies), "risk:")
			require.Contains(o.T, o.appctl(dir, "https", "--node", successor.Name, "--dry-run"), "so change its DNS record")
			o.PointDNS("first.test", successor.Address)
			o.typeBlock(oneProxy)
			require.NotContains(o.T, o.typeBlock(removal), "risk:")
			old.ShutDown()
			o.Check(hasOrders())
		})
		require.Len(o.T, responses, 1)
	})
	o.Step("the new server is a cluster by itself", func() {
		nodes := o.typeBlock(block{commands: "nodectl nodes"})
		require.Regexp(o.T, `node2 .* healthy +voter`, nodes)
		require.NotContains(o.T, nodes, old.Address)
		require.Contains(o.T, o.appctl(dir, "status"), "shop: running")
		o.Await("no problem is left", func() error {
			if problems, _ := o.nodectl("problems"); !strings.Contains(problems, "no problems") { // the text has any error
				return errors.New(problems)
			}
			return nil
		})
		order("alone")

		successor.ShutDown()
		successor.PowerOn()
		successor.Await("", "test -e /run/corebox/blessed")
		o.Await("the site is back", hasOrders)
	})
	o.Step("it takes a deploy, with a new name", func() {
		o.PointDNS("second.test", successor.Address)
		o.Write(dir+"/compose.yaml", strings.Replace(shopWithData, `"first.test:80"`, `["first.test:80", "second.test:80"]`, 1))
		o.appctl(dir, "deploy", "--yes")
		require.Equal(o.T, orders, request(browser, "https://second.test/orders").text)
	})
}

// A block has commands of the manual, one a line, and the output that the manual shows for them.
type block struct{ commands, shown string }

// blocksOf returns those of one section of a page.
func blocksOf(page, heading string) (all []block) {
	_, section, _ := strings.Cut(page, "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, match := range regexp.MustCompile("(?s)```sh\n(.*?)```\n(?:\n```text\n(.*?)```\n)?").FindAllStringSubmatch(section, -1) {
		all = append(all, block{commands: match[1], shown: match[2]})
	}
	return all
}

func withoutTimes(text string) string {
	return strings.Join(strings.Fields(regexp.MustCompile(`\S+T\S+Z`).ReplaceAllString(text, "TIME")), " ")
}

// typeBlock says yes to each question, and returns the output.
func (o *operator) typeBlock(b block) (all string) {
	o.T.Helper()
	for line := range strings.Lines(b.commands) {
		words := strings.Fields(line)
		if slices.Contains([]string{"install", "move", "https", "remove"}, words[1]) {
			words = slices.Insert(words, 2, "--yes")
		}
		output, err := o.commandIn(o.Dir, words...).CombinedOutput()
		require.NoError(o.T, err, "%s:\n%s", words, output)
		o.T.Logf("%s:\n%s", words, output)
		all += string(output)
	}
	for line := range strings.Lines(b.shown) {
		if line != "...\n" && !strings.Contains(withoutTimes(all), withoutTimes(line)) {
			o.T.Errorf("the manual shows %q, which the commands have not printed", line)
		}
	}
	return all
}
