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

// TestNothingCrossesInClear takes the steps of Kinds. Meanwhile a container on each node sends a marker to all others,
// and to a floating address.
func TestNothingCrossesInClear(t *testing.T) {
	sequence.Run(t, sequence.Size{Seeds: 1, Steps: 25}, newWorld)
}

func TestNothingCrossesAPublicNetworkInClear(t *testing.T) {
	sequence.Run(t, sequence.Size{Seeds: 1, Steps: 15}, newPublicWorld)
}

// TestAJoinOverPublicAddresses is a fixed sequence, with a hoster that drops UDP from the start.
func TestAJoinOverPublicAddresses(t *testing.T) {
	sequence.Replay(t, newPublicWorld, `
		block node2
		join node2
		reboot-with-empty-file node2
		unblock node2
		join node3
		failover node1
		failover node1
		damage-file node3
	`)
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
		reboot-with-empty-file node3
		failover node1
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
	network network
	wire    *wire
	members []*lab.Node
	blocked map[*lab.Node]bool // their hoster drops the tunnel's packets
	isOff   bool
	// closed has the pairs that must send nothing in clear, with the wire's count of that moment.
	closed map[pair]int
	keys   map[string]bool // of removed nodes
}

const configFile = "/var/lib/corebox/cluster/tunnel.json"

// The container serves a large page, and sends datagrams all the time. Those cross without any response.
const startContainer = `tar -C /var/app -c . | box import - app
box run -d --name app --restart always --stop-signal KILL -p 8080:80 app /bin/sh -c 'httpd -h /www
	while :; do for n in %s; do timeout 1 nslookup ` + marker + ` $n >/dev/null 2>&1 & done; sleep 0.5; done'`

// A network has the starts of the addresses. The public ones are for documentation, and the lab has no way out.
type network struct{ v4, v6 string }

func (n network) floating() (v4, v6 string) { return n.v4 + "100", n.v6 + "100" }

func newWorld(t *testing.T) sequence.World {
	return newWorldOn(t, network{v4: lab.Subnet, v6: "fd77::"})
}

func newPublicWorld(t *testing.T) sequence.World {
	return newWorldOn(t, network{v4: "203.0.113.", v6: "2001:db8::"})
}

// Each node also has the firewall on, with a rule that only its own interface matches.
func newWorldOn(t *testing.T, on network) sequence.World {
	w := &world{Lab: lab.NewOf(t, sequence.Build(t)), network: on, blocked: map[*lab.Node]bool{}, closed: map[pair]int{}, keys: map[string]bool{}}
	w.Host("ip", "address", "replace", on.v4+"1/24", "dev", "switch")
	floating4, floating6 := on.floating()
	addresses := []string{floating4}
	for i := range 3 {
		n := w.Add()
		n.Address = fmt.Sprint(on.v4, 11+i)
		w.Write(n.Dir+"/etc/systemd/network/00-eth0.network",
			fmt.Sprintf("[Match]\nName=eth0\n[Network]\nAddress=%s/24\nAddress=%s%d/64\nGateway=%s1\nDNS=%s\nIPv6AcceptRA=no\n", n.Address, on.v6, 11+i, on.v4, lab.Gateway))
		w.Write(n.Dir+"/etc/systemd/system/front.service", "[Service]\nExecStart=/usr/bin/sleep 1000000\n")
		w.Write(n.Dir+"/etc/corebox/services.d/front.lock", fmt.Sprintf("UNITS=front.service\nADDRESS=%s %s\n", floating4, floating6))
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
	return []string{"join", "remove", "reboot", "reboot-without-noded", "reboot-without-quorum", "partition", "stop-noded", "damage-file",
		"reboot-with-empty-file", "failover", "flush", "block", "unblock", "off", "on"}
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
	case "failover":
		return isFirst && len(w.members) > 1 && !slices.ContainsFunc(w.pairs(), w.isBroken)
	case "on", "off":
		return isFirst && w.isOff == (kind == "on")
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
		return w.join(n)
	case "remove":
		return w.remove(n)
	case "reboot":
		w.reboot(n)
	case "failover":
		return w.failover()
	case "reboot-without-noded", "reboot-with-empty-file":
		if kind == "reboot-with-empty-file" {
			n.Run("systemctl stop noded; test ! -e " + configFile + " || : >" + configFile)
		}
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
		n.Run("test ! -e " + configFile + " || { systemctl stop noded; echo { | tee " + configFile + " " + configFile + ".spare; systemctl start noded; }")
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

// join has to fail and name the port if a pair gets no handshake.
func (w *world) join(n *lab.Node) error {
	output, err := n.Try("nodectl join " + w.Nodes[0].Run("nodectl ticket --watcher 2>/dev/null"))
	w.T.Log(output)
	lacksTunnel := false
	for _, other := range w.members {
		l := link{n, other}
		lacksTunnel = lacksTunnel || w.isBlocked(l) && !w.isOff
		if !w.isOff {
			w.closed[l.pair()] = w.wire.count(l.pair())
		}
	}
	w.members = append(w.members, n)
	if strings.Contains(output, "UDP port 2384") != lacksTunnel || (err != nil) != lacksTunnel {
		return sequence.Violated("a join misreports the tunnel", fmt.Sprint(output, err))
	}
	return nil
}

// failover drains the holder of the lock. When that has ended, each other node reaches the next holder at its first attempt.
func (w *world) failover() error {
	old := w.holder()
	w.Nodes[0].Run("nodectl drain " + old.Name)
	defer w.Nodes[0].Run("nodectl undrain " + old.Name)
	next := w.holder()
	if next == old {
		return sequence.Violated("a drain does not move the lock", old.Name)
	}
	for _, n := range w.members {
		if n == next {
			continue
		}
		if err := w.fetchFloating(n, 3); err != nil {
			return sequence.Violated("a failover is slow", err.Error())
		}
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
