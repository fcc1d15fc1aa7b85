//go:build full

package application

import (
	"fmt"
	"net"
	"net/http"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// rehearsedProject has a service for each kind of network.
const rehearsedProject = `
x-corebox: {settle: 0s}
x-idle: &idle {image: "registry.test/shell:1", command: [sleep, "9999"], init: true, restart: unless-stopped}
services:
  web:
    <<: *idle
    command: [httpd, -f, -p, "8080", -h, /data]
    volumes: ["data:/data"]
    ports: ["8080:8080"]
    networks: [default, six]
  plain: {<<: *idle, network_mode: bridge}
  host: {<<: *idle, network_mode: host}
  apart: {<<: *idle, network_mode: host, cgroup_parent: /apart}
  lan: {<<: *idle, networks: {lan: {ipv4_address: 10.77.0.200}}}
  neighbour: {<<: *idle, command: [httpd, -f, -h, /etc], networks: {lan: {ipv4_address: 10.77.0.201}}}
  peer: {<<: *idle, x-corebox: {standby: true, address: ` + floating + `}}
  report: {image: "registry.test/shell:1", command: [wget, -qO-, "http://10.77.0.1:8099/job"], x-corebox: {schedule: "* * * * *"}}
volumes: {data: {}}
networks:
  six: {enable_ipv6: true, ipam: {config: [{subnet: "fd66::/64"}]}}
  lan: {driver: macvlan, driver_opts: {parent: eth0}, ipam: {config: [{subnet: 10.77.0.0/24, gateway: 10.77.0.1}]}}
`

const (
	outsideURL  = "http://" + lab.Gateway + ":8099/"
	recoveryKey = "/corebox/cluster/recovery"
)

// waysOut returns commands for the node, each of which succeeds if a container gets to the workstation.
func waysOut() (all []string) {
	for _, service := range []string{"web", "plain", "host", "apart", "lan"} {
		in := "docker exec shop-" + service + "-1 timeout 3 "
		all = append(all, in+"wget -qO- "+outsideURL, in+"nslookup -type=a registry.test")
	}
	for _, service := range []string{"web", "host"} {
		all = append(all, "docker exec shop-"+service+"-1 timeout 3 wget -qO- http://[fd77::1]:8099/")
	}
	return all
}

// TestARehearsalHasNoEffectOutside turns a working cluster into a rehearsal, so that each way out is first shown to exist.
func TestARehearsalHasNoEffectOutside(t *testing.T) {
	o := newPlainOperator(t, 1)
	n, dir := o.Nodes[0], o.Dir+"/shop"
	var requests atomic.Int64
	listener, err := net.Listen("tcp", ":8099")
	o.Check(err)
	o.Serve(listener, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requests.Add(1) }))
	o.Host("ip", "address", "add", "fd77::1/64", "dev", "switch", "nodad")
	n.Run(`printf 'Address=fd77::11/64\nLinkLocalAddressing=ipv6\n' >>/etc/systemd/network/00-eth0.network`)
	n.Run("mkdir /var/snapshots; systemctl restart systemd-networkd")
	n.Await("fd77::11", "ip address")
	o.pushRestic()
	o.pushCaddy()
	for _, tag := range []string{"1", "2"} {
		o.push("registry.test/shell:"+tag, o.layer(nil), v1.Config{Env: []string{"TAG=" + tag}})
	}
	o.Write(o.Dir+"/password", "of-the-whole-cluster\n")
	o.Write(dir+"/compose.yaml", rehearsedProject)
	o.appctl(dir, "deploy", "--yes")
	o.appctl(dir, "exec", "web", "sh", "-c", "echo saved >/data/index.html")
	o.appctl(o.Dir, "backups", "/var/snapshots", "--password-file", "password", "--schedule", rarely, "--yes")
	o.succeed("notify", "--heartbeat", outsideURL+"beat", "--webhook", outsideURL+"hook", "--delay", "10s")
	for _, way := range waysOut() {
		n.Await("", way)
	}
	n.Await(floating, "ip address")
	destination := func() string {
		return o.Host("sh", "-ec", `cd "$0"; find . -printf '%p %T@\n' | sort; find . -type f | sort | xargs sha256sum`, n.Dir+"/var/snapshots")
	}
	refuses := func(reason string, words ...string) {
		output, err := o.commandIn(dir, words...).CombinedOutput()
		assert.Error(o.T, err, "%s", output)
		assert.Contains(o.T, string(output), reason)
	}
	checkConfined := func() {
		script := ""
		for _, way := range waysOut() {
			script += fmt.Sprintf("{ %s >/dev/null 2>&1 && echo '%[1]s'; } & ", way)
		}
		assert.Empty(o.T, n.Run(script+"wait"))
		n.Await("saved", "docker exec shop-peer-1 wget -qO- http://web:8080/")
		n.Await("saved", "docker exec shop-host-1 wget -qO- http://127.0.0.1:8080/")
		n.Await("", "docker exec shop-lan-1 timeout 3 wget -qO- http://neighbour/hostname")
		assert.NotContains(o.T, n.Run("ip address"), floating)
		page, err := get(o.client, "http://"+n.Address+":8080/")
		assert.NoError(o.T, err)
		assert.Contains(o.T, page, "saved")
	}
	var before string
	var requestsBefore int64

	o.Step("a rehearsal restores, and nothing gets out", func() {
		o.appctl(dir, "exec", "web", "sh", "-c", "echo changed >/data/index.html")
		o.appctl(dir, "stop", "--yes")
		n.Run("kvctl put " + recoveryKey + ` '{"cluster": "1", "rehearsal": true}'`)
		n.Await("warning: rehearsal: this cluster is a rehearsal", "nodectl problems; true")
		n.Await("", `test -z "$(docker ps -q)"`) // a save may have been under way
		before, requestsBefore = destination(), requests.Load()
		o.appctl(dir, "start")
		o.appctl(dir, "restore", "web", "--yes")
		checkConfined()
	})
	o.Step("the node itself still gets out", func() {
		n.Run("docker pull registry.test/shell:2")
		n.Run("docker run --rm --network host --label io.corebox.rehearsal.exempt registry.test/shell:2 nslookup -type=a registry.test " + lab.Gateway)
	})
	o.Step("what would act outside is refused", func() {
		refuses("a rehearsal, which writes nothing", "appctl", "backup")
		refuses("a rehearsal, which writes nothing", "appctl", "backups", "/var/snapshots", "--password-file", "../password", "--yes")
		refuses("a rehearsal, which runs no jobs", "appctl", "run-job", "report")
		refuses("a rehearsal, which sends no notifications", "nodectl", "notify", "--test")
		n.Run("docker volume create -o type=nfs -o o=addr=" + lab.Gateway + " -o device=:/export shared")
		require.Contains(o.T, n.Run("! docker run --rm -v shared:/shared registry.test/shell:2 true 2>&1"), "a rehearsal, which does not mount")
	})
	o.Step("the proxy serves with its own CA", func() {
		o.Write(o.Dir+"/page/compose.yaml", `services: {web: {image: "registry.test/shell:1", init: true, command: [httpd, -f, -h, /etc], x-corebox: {https: "shop.test:80"}}}`)
		o.appctl(o.Dir, "https", "--node", n.Name, "--acme-server", "https://acme.test:8099/dir", "--acme-ca", o.cert)
		require.NotContains(o.T, o.appctl(o.Dir+"/page", "deploy"), "has to lead to")
		require.Contains(o.T, o.Host("curl", "-ksv", "--stderr", "-", "--noproxy", "*", "--resolve", "shop.test:443:"+n.Address, "https://shop.test/hostname"), "Caddy Local Authority")
	})
	o.Step("it outlasts a flush and a reboot", func() {
		o.Host("nsenter", "-n", "-t", fmt.Sprint(n.Pid()), "nft", "flush", "ruleset")
		o.Await("the table is back", func() error {
			if rules := o.Host("nsenter", "-n", "-t", fmt.Sprint(n.Pid()), "nft", "list", "tables"); !regexp.MustCompile("corebox-rehearsal").MatchString(rules) {
				return fmt.Errorf("the tables are %s", rules)
			}
			return nil
		})
		n.Await("saved", "curl -s http://"+n.Address+":8080/")
		checkConfined()
		n.ShutDown()
		o.Boot()
		n.AwaitLines(7, "(?m)^shop-", "docker ps --format '{{.Names}}'")
		checkConfined()
	})
	o.Step("the status says so, and raises no alarm", func() {
		n.Await("note: this cluster is a rehearsal", "appctl status -p shop")
		require.NotContains(o.T, o.appctl(dir, "status"), "no backup has")
		require.Contains(o.T, o.appctl(dir, "ls"), "this cluster is a rehearsal")
		n.AwaitLines(1, "node1: ", "nodectl problems; true")
		require.Equal(o.T, before, destination())
		require.Equal(o.T, requestsBefore, requests.Load())
	})
}

// TestAnOldServerLearnsThatItWasReplaced has plain restic stand in for the new cluster.
func TestAnOldServerLearnsThatItWasReplaced(t *testing.T) {
	o := newPlainOperator(t, 1)
	n, dir := o.Nodes[0], o.Dir+"/shop"
	o.pushRestic()
	o.push("registry.test/shell:1", o.layer(nil), v1.Config{})
	o.Write(o.Dir+"/password", "of-the-whole-cluster\n")
	o.Write(dir+"/compose.yaml", `{x-corebox: {settle: 0s}, services: {db: {image: "registry.test/shell:1", command: [sleep, "9999"], init: true, volumes: [/data]}}}`)
	n.Run("mkdir /var/snapshots /var/own")
	o.appctl(dir, "deploy")
	o.appctl(dir, "exec", "db", "sh", "-c", "echo before >/data/rows")
	o.appctl(o.Dir, "backups", "/var/snapshots", "--password-file", "password", "--schedule", rarely, "--yes")
	cluster := regexp.MustCompile(`cluster=(\w+)`).FindStringSubmatch(o.appctl(dir, "snapshots", "-o", "json"))[1]
	replaced := time.Now()

	o.Step("it tells the owner, and stops nothing", func() {
		n.Run("systemctl stop noded")
		o.Host(o.conda("restic=0.20.0")+"/bin/restic", "-r", n.Dir+"/var/snapshots/_cluster", "--password-file", o.Dir+"/password", "--no-cache",
			"backup", "--host", "_cluster", "--tag", fmt.Sprintf("cluster,cluster=new,replaces=%s@%d", cluster, replaced.Unix()), dir)
		n.Run("systemctl start noded")
		n.Await("node1: replaced: another cluster was restored in the place of this one", "nodectl problems; true")
		o.appctl(dir, "exec", "db", "sh", "-c", "echo after >/data/rows")
		o.appctl(dir, "backup")
	})
	o.Step("a destination of its own ends the problem", func() {
		o.appctl(o.Dir, "backups", "/var/own", "--password-file", "password", "--schedule", rarely, "--yes")
		n.AwaitLines(0, "replaced", "nodectl problems; kvctl get --keys-only /corebox/cluster/replaced")
	})
}
