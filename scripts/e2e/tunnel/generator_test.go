//go:build full

// Package tunnel watches the wire between nodes that run the image's systemd, while a generator changes their cluster.
package tunnel

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

func TestMain(m *testing.M) { lab.Main(m) }

// TestNothingCrossesInClear takes the steps of Kinds. Meanwhile a container on each node sends a marker to all others.
func TestNothingCrossesInClear(t *testing.T) {
	sequence.Run(t, sequence.Size{Seeds: 1, Steps: 25}, newWorld)
}

// TestEveryKindOfStep is a fixed sequence, with a hoster that drops UDP before and after a pair's first handshake.
func TestEveryKindOfStep(t *testing.T) {
	sequence.Replay(t, newWorld, `
		join node2
		block node3
		join node3
		reboot node3
		unblock node3
		reboot-without-noded node2
		reboot-without-quorum node2
		partition node3
		stop-noded node2
		damage-file node3
		flush node1
		block node2
		reboot node2
		off node1
		unblock node2
		on node1
		remove node3
		join node3
	`)
}

// A world is three nodes. The first has the only replica, so its absence is a loss of the quorum.
type world struct {
	*lab.Lab
	sequence.Outcome
	wire    *wire
	members []*lab.Node
	blocked map[*lab.Node]bool // their hoster drops the tunnel's packets
	isOff   bool
	// closed has the pairs that have had their tunnel, with the wire's count of that moment.
	closed map[pair]int
	keys   map[string]bool // of removed nodes
}

const configFile = "/var/lib/corebox/cluster/tunnel.json"

// The container serves a large page, and sends datagrams all the time. Those cross without any response.
const startContainer = `tar -C /var/app -c . | box import - app
box run -d --name app --restart always --stop-signal KILL -p 8080:80 app /bin/sh -c 'httpd -h /www
	while :; do for n in %s; do timeout 1 nslookup ` + marker + ` $n >/dev/null 2>&1 & done; sleep 0.5; done'`

// Each node also has the firewall on, with a rule that only its own interface matches.
func newWorld(t *testing.T) sequence.World {
	w := &world{Lab: lab.NewOf(t, sequence.Build(t)), blocked: map[*lab.Node]bool{}, closed: map[pair]int{}, keys: map[string]bool{}}
	var addresses []string
	for range 3 {
		n := w.Add()
		addresses = append(addresses, n.Address)
		w.Write(n.Dir+"/etc/corebox/firewall.conf", "allow tcp 8080 on eth0\n")
		w.Write(n.Dir+"/var/app/www/index.html", strings.Repeat(marker, 5000))
		w.Host("sh", "-ec", `mkdir "$0/bin"; cp /bin/busybox "$0/bin"; chroot "$0" /bin/busybox --install -s /bin`, n.Dir+"/var/app")
	}
	w.wire = watchWire(w.Lab)
	w.Boot()
	for _, n := range w.Nodes {
		n.Run(fmt.Sprintf(startContainer, strings.Join(addresses, " ")))
	}
	w.members = []*lab.Node{w.Nodes[0]}
	w.Nodes[0].Run("nodectl init --replicas 1")
	t.Cleanup(func() { w.Host("nft", "table bridge hoster; delete table bridge hoster") })
	return w
}

func (w *world) Kinds() []string {
	return []string{"join", "remove", "reboot", "reboot-without-noded", "reboot-without-quorum", "partition", "stop-noded", "damage-file", "flush", "block", "unblock", "off", "on"}
}

func (w *world) Next(random *rand.Rand) string {
	for {
		kinds := append(w.Kinds(), "join", "join", "unblock", "on", "on") // so that there are mostly tunnels to watch
		kind, n := kinds[random.IntN(len(kinds))], w.Nodes[random.IntN(len(w.Nodes))]
		if w.isPossible(kind, n) {
			return kind + " " + n.Name
		}
	}
}

func (w *world) isPossible(kind string, n *lab.Node) bool {
	isMember, isFirst := slices.Contains(w.members, n), n == w.Nodes[0]
	switch kind {
	case "join":
		return !isMember
	case "remove", "reboot-without-quorum":
		return isMember && !isFirst
	case "block", "unblock":
		return !isFirst && w.blocked[n] == (kind == "unblock")
	case "on", "off":
		hasSetting := sequence.Release() != "0.7.0"
		return isFirst && hasSetting && w.isOff == (kind == "on")
	}
	return isMember && len(w.members) > 1
}

func (w *world) Do(step string) error {
	kind, name, _ := strings.Cut(step, " ")
	n := w.Nodes[slices.IndexFunc(w.Nodes, func(n *lab.Node) bool { return n.Name == name })]
	if !w.isPossible(kind, n) {
		w.Skipped()
		return nil
	}
	if err := w.take(kind, n); err != nil {
		return err
	}
	return w.check()
}

func (w *world) take(kind string, n *lab.Node) error {
	first := w.Nodes[0]
	switch kind {
	case "join":
		n.Run("nodectl join " + first.Run("nodectl ticket --watcher 2>/dev/null"))
		w.members = append(w.members, n)
	case "remove":
		return w.remove(n)
	case "reboot":
		w.reboot(n)
	case "reboot-without-noded":
		n.Run("ln -s /dev/null /etc/systemd/system/noded.service")
		w.reboot(n)
		w.sendFrom(n)
		n.Run("rm /etc/systemd/system/noded.service; systemctl daemon-reload; systemctl start noded")
	case "reboot-without-quorum":
		first.CutPower()
		w.reboot(n)
		defer w.reboot(first)
		return w.checkFlow(n, first)
	case "partition":
		return w.partition(n)
	case "stop-noded":
		n.Run("systemctl stop noded")
		defer n.Run("systemctl start noded")
		return w.checkFlow(n)
	case "damage-file":
		n.Run("test ! -e " + configFile + " || { systemctl stop noded; echo { >" + configFile + "; systemctl start noded; }")
		w.sendFrom(n)
	case "flush":
		w.Host("nsenter", "--net", "--target", strconv.Itoa(n.Pid()), "nft", "flush ruleset")
		w.sendFrom(n)
	case "block", "unblock":
		w.block(n, kind == "block")
	case "off", "on":
		w.isOff = kind == "off"
		if w.isOff {
			clear(w.closed)
		}
		first.Run("nodectl settings --tunnel " + kind)
	}
	return nil
}

func (w *world) remove(n *lab.Node) error {
	w.keys[w.nodes()[n.Name].Status.Tunnel.Key] = true
	w.members = slices.DeleteFunc(w.members, func(m *lab.Node) bool { return m == n })
	maps.DeleteFunc(w.closed, func(p pair, _ int) bool { return slices.Contains(p[:], n.Address) })
	w.Nodes[0].Run("nodectl remove " + n.Name)
	violation := w.eventually("a removed node keeps its key", func() error {
		_, err := n.Try("nodectl cluster | grep expelled; test ! -e /var/lib/corebox/cluster/tunnel.key")
		return err
	})
	n.Run("nodectl leave")
	return violation
}

func (w *world) reboot(n *lab.Node) {
	n.CutPower()
	n.PowerOn()
	n.Await("", "box exec app true")
}

// sendFrom makes sure that the node's container has tried to reach the others.
func (w *world) sendFrom(n *lab.Node) {
	for _, other := range w.members {
		n.Run("box exec app timeout 1 nslookup " + marker + " " + other.Address + " || :")
	}
}

// partition lasts until the tunnel's silence would count. A node that is down must not be taken for a broken tunnel.
func (w *world) partition(n *lab.Node) error {
	n.Partition()
	defer n.Heal()
	isBroken := slices.ContainsFunc(w.pairs(), w.isBroken)
	for range 30 / len(w.members) {
		w.sendFrom(n)
		if problems := w.problems(); !isBroken && strings.Contains(problems, "tunnel broken") {
			return sequence.Violated("a node that is down counts as a broken tunnel", problems)
		}
	}
	return nil
}

func (w *world) block(n *lab.Node, isBlocked bool) {
	w.blocked[n] = isBlocked
	script := "table bridge hoster; delete table bridge hoster; table bridge hoster { chain udp_ports { type filter hook forward priority 0;\n"
	for n, isBlocked := range w.blocked {
		if isBlocked {
			script += fmt.Sprintf("ip saddr %[1]s udp dport != 53 drop; ip daddr %[1]s udp dport != 53 drop;\n", n.Address)
		}
	}
	w.Host("nft", script+"}; }")
}
