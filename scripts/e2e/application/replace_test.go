//go:build full

package application

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// The till has the site, and passes each order on to the ledger, which is another application. It needs a secret that a label gives.
const (
	ledgerProject = `x-corebox: {settle: 1s}
networks: {mid: {external: true}}
services:
  db:
    image: registry.test/busybox:1
    init: true
    restart: always
    command: [sh, -c, 'mkdir -p /www/cgi-bin; printf "#!/bin/sh\necho \$$QUERY_STRING >>/data/orders && echo && echo stored" >/www/cgi-bin/add; chmod +x /www/cgi-bin/add; exec httpd -f -h /www']
    networks: [mid]
    volumes: ["orders:/data"]
volumes: {orders: }
`
	tillProject = `x-corebox: {settle: 1s}
networks: {mid: {external: true}}
services:
  web:
    image: registry.test/busybox:1
    init: true
    restart: always
    command: [sh, -c, 'mkdir -p /www/cgi-bin; echo open >/www/index.html; printf "#!/bin/sh\necho; wget -qO- http://db/cgi-bin/add?\$$QUERY_STRING" >/www/cgi-bin/order; chmod +x /www/cgi-bin/order; exec httpd -f -h /www']
    environment: {DB_HOST: db}
    networks: [mid]
    secrets: [token]
    x-corebox: {https: "first.test:80"}
secrets: {token: {external: true}}
`
)

// TestReplaceUnderWrites interrupts `nodectl replace` while a client and its server are apart, and repeats it until the old node is gone.
func TestReplaceUnderWrites(t *testing.T) {
	o := &operator{binary: need.Build(t) + "/corebox", site: newSite(lab.New(t))}
	o.useSSH()
	old, successor := o.bootServer(o.addNode()), o.bootServer(o.addNode())
	o.mustNodectl("install", "--yes", "root@"+old.Address)
	browser := o.startHTTPS()
	old.Run("nodectl label node1 role=till; printf a-token | nodectl secret set token --selector role=till")
	o.push("registry.test/busybox:1", o.layer(nil), v1.Config{})
	o.Write(o.Dir+"/ledger/compose.yaml", ledgerProject)
	o.Write(o.Dir+"/till/compose.yaml", tillProject)
	o.appctl(o.Dir+"/ledger", "deploy")
	o.appctl(o.Dir+"/till", "deploy")
	orders := placeOrders(t, browser)
	o.Await("an order is stored", orders.since(0))
	replace := []string{"replace", old.Name, "root@" + successor.Address, "--yes"}

	o.Step("an interrupt leaves the client stopped", func() {
		require.Error(o.T, o.watchNodectl(replace, "the old copy of the volume ledger_orders", func(p *os.Process) { o.Check(p.Signal(os.Interrupt)) }))
		require.Contains(o.T, o.appctl(o.Dir+"/till", "status"), "till: stopped")
	})
	o.Step("a volume that was made by hand keeps the node", func() {
		old.Run("docker volume create by-hand")
		output, err := o.nodectl(replace...)
		require.Error(o.T, err, output)
		require.Contains(o.T, output, "volumes of no application: by-hand")
		o.Await("the till is back", orders.since(orders.count()))
		old.Run("docker volume rm by-hand")
	})
	o.Step("so does a domain that leads elsewhere", func() {
		o.PointDNS("first.test", lab.Gateway)
		output, err := o.nodectl("replace", old.Name, successor.Name, "--yes", "--dns-timeout", "0s")
		o.PointDNS("first.test", old.Address)
		require.Error(o.T, err, output)
		require.Contains(o.T, output, "run 'nodectl replace node1 node2 --skip-dns'")
	})
	o.Step("the rest fails no request", func() {
		underLoad(o.Lab, "https://first.test/", []*http.Client{browser}, func() {
			o.Check(o.watchNodectl(replace, "you can now change first.test", func(*os.Process) { o.PointDNS("first.test", successor.Address) }))
			old.CutPower()
			o.Await("the new node takes orders", orders.since(orders.count()))
		})
	})
	o.Step("the new node is all that is left, and has every order", func() {
		nodes := o.mustNodectl("nodes")
		require.Regexp(o.T, `node2 .* healthy +voter .* role=till\s`, nodes)
		require.NotContains(o.T, nodes+o.mustNodectl("context", "list"), old.Address)
		acknowledged := orders.end()
		require.Subset(o.T, strings.Fields(o.appctl(o.Dir+"/ledger", "exec", "db", "cat", "/data/orders")), acknowledged)
		o.T.Logf("%d orders were acknowledged", len(acknowledged))
	})
	o.Step("it is a cluster by itself, also after a reboot", func() {
		successor.ShutDown()
		successor.PowerOn()
		successor.Await("", "test -e /run/corebox/blessed")
		o.PointDNS("second.test", successor.Address)
		o.Write(o.Dir+"/till/compose.yaml", strings.Replace(tillProject, `"first.test:80"`, `["first.test:80", "second.test:80"]`, 1))
		o.appctl(o.Dir+"/till", "deploy", "--yes")
		require.Equal(o.T, "open\n", request(browser, "https://second.test/").text)
		o.mustNodectl("notify", "--decline")
		o.Await("no problem is left", func() error {
			if problems, _ := o.nodectl("problems"); !strings.Contains(problems, "no problems") { // the text has any error
				return errors.New(problems)
			}
			return nil
		})
	})
}

// watchNodectl calls act when the command first prints some words, which it must.
func (o *operator) watchNodectl(args []string, words string, act func(*os.Process)) error {
	cmd := o.command(args...)
	output, err := cmd.StdoutPipe()
	o.Check(err)
	cmd.Stderr = cmd.Stdout
	o.Check(cmd.Start())
	hasActed := false
	for lines := bufio.NewScanner(output); lines.Scan(); {
		o.T.Log(lines.Text())
		if !hasActed && strings.Contains(lines.Text(), words) {
			hasActed = true
			act(cmd.Process)
		}
	}
	require.True(o.T, hasActed, "the command has not printed %q", words)
	return cmd.Wait()
}

// A customer places numbered orders, and remembers those that the ledger has acknowledged.
type customer struct {
	stop         func()
	mu           sync.Mutex
	acknowledged []string
}

func placeOrders(t *testing.T, browser *http.Client) *customer {
	ctx, cancel := context.WithCancel(t.Context())
	var orderer sync.WaitGroup
	c := &customer{stop: func() {
		cancel()
		orderer.Wait()
	}}
	orderer.Go(func() {
		for number, pace := 0, time.Tick(100*time.Millisecond); ctx.Err() == nil; <-pace {
			number++
			if body, _ := get(browser, fmt.Sprint("https://first.test/cgi-bin/order?", number)); strings.TrimSpace(body) == "stored" { // others are refused
				c.mu.Lock()
				c.acknowledged = append(c.acknowledged, strconv.Itoa(number))
				c.mu.Unlock()
			}
		}
	})
	t.Cleanup(c.stop)
	return c
}

func (c *customer) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.acknowledged)
}

// since returns a check that more than some orders are acknowledged.
func (c *customer) since(count int) func() error {
	return func() error {
		if c.count() <= count {
			return fmt.Errorf("no order after the first %d is acknowledged", count)
		}
		return nil
	}
}

func (c *customer) end() []string {
	c.stop()
	return c.acknowledged
}
