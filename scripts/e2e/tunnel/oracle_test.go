//go:build full

package tunnel

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// A link is two members.
type link [2]*lab.Node

func (l link) pair() pair { return pairOf(l[0].Address, l[1].Address) }

func (w *world) pairs() (all []link) {
	for i, a := range w.members {
		for _, b := range w.members[:i] {
			all = append(all, link{a, b})
		}
	}
	return all
}

func (w *world) isBlocked(l link) bool { return w.blocked[l[0]] || w.blocked[l[1]] }

func (w *world) isBroken(l link) bool {
	_, isClosed := w.closed[l.pair()]
	return isClosed && w.isBlocked(l)
}

// eventually makes a violation of a condition that does not come to hold.
func (w *world) eventually(kind string, condition func() error) (violation error) {
	deadline := time.Now().Add(2 * time.Minute)
	w.Await("it no longer holds that "+kind, func() error {
		err := condition()
		if err != nil && time.Now().After(deadline) {
			violation = sequence.Violated(kind, err.Error())
			return nil
		}
		return err
	})
	return violation
}

// check has what holds after each step.
func (w *world) check() error {
	for _, statement := range []func() error{w.checkClosed, w.checkNewPairs, w.checkAllFlow, w.checkFloating, w.checkStatus, w.checkLoneNodes, w.checkClosed} {
		if violation := statement(); violation != nil {
			return violation
		}
	}
	return nil
}

func (w *world) checkClosed() error {
	for p, before := range w.closed {
		if now := w.wire.count(p); now > before {
			return sequence.Violated("a closed pair is in clear", fmt.Sprintf("%d packets between %s and %s", now-before, p[0], p[1]))
		}
	}
	return nil
}

// checkNewPairs waits until each pair that can have a tunnel has it, and each other one is silent. That pair is closed from then on.
func (w *world) checkNewPairs() error {
	for _, l := range w.pairs() {
		if _, isClosed := w.closed[l.pair()]; isClosed || w.isOff {
			continue
		}
		violation := w.eventually("traffic is in clear for no reason", func() error {
			before := w.wire.count(l.pair())
			if w.isBlocked(l) {
				w.sendFrom(l[0])
				w.sendFrom(l[1])
			} else if err := w.fetch(l); err != nil {
				return err
			}
			if w.wire.count(l.pair()) > before {
				return fmt.Errorf("between %s and %s", l[0].Name, l[1].Name)
			}
			w.closed[l.pair()] = before
			return nil
		})
		if violation != nil {
			return violation
		}
	}
	return nil
}

// fetch has each container get the other one's page.
func (w *world) fetch(l link) error {
	for i, n := range l {
		if _, err := n.Try("box exec app timeout 10 wget -qO /dev/null http://" + l[1-i].Address + ":8080/"); err != nil {
			return err
		}
	}
	return nil
}

// checkAllFlow also proves that the wire shows what is in clear.
func (w *world) checkAllFlow() error {
	for _, l := range slices.DeleteFunc(w.pairs(), w.isBroken) {
		violation := w.eventually("a working pair is cut", func() error {
			before := w.wire.count(l.pair())
			if err := w.fetch(l); err != nil {
				return err
			}
			if _, isClosed := w.closed[l.pair()]; !isClosed && w.wire.count(l.pair()) == before {
				return fmt.Errorf("%s and %s have no tunnel, and the wire shows nothing", l[0].Name, l[1].Name)
			}
			return nil
		})
		if violation != nil {
			return violation
		}
	}
	return nil
}

// holder waits until a member has the floating address.
func (w *world) holder() (holder *lab.Node) {
	floating, _ := w.network.floating()
	w.Await("a node has the floating address", func() (err error) {
		for _, holder = range w.members {
			if _, err = holder.Try("ip address | grep -F " + floating + "/"); err == nil {
				break
			}
		}
		return err
	})
	return holder
}

// fetchFloating gets the page from a container over IPv4, and from the host over IPv6.
func (w *world) fetchFloating(n *lab.Node, seconds int) error {
	v4, v6 := w.network.floating()
	_, err := n.Try(fmt.Sprintf("box exec app timeout %[1]d wget -qO /dev/null http://%[2]s:8080/; curl -fsS -m %[1]d -o /dev/null 'http://[%[3]s]:8080/'", seconds, v4, v6))
	return err
}

// checkFloating leaves it to checkClosed whether the page was readable.
func (w *world) checkFloating() error {
	for _, n := range w.members {
		violation := w.eventually("a floating address is cut off", func() error {
			if holder := w.holder(); n == holder || w.isBroken(link{n, holder}) { // the firewall's rule is not for the holder's own container
				return nil
			}
			return w.fetchFloating(n, 10)
		})
		if violation != nil {
			return violation
		}
	}
	return nil
}

// checkFlow is for a node's pairs in the middle of a step, while some other nodes are off.
func (w *world) checkFlow(n *lab.Node, off ...*lab.Node) error {
	for _, other := range w.members {
		l := link{n, other}
		if other == n || slices.Contains(off, other) || w.isBroken(l) {
			continue
		}
		if violation := w.eventually("a pair needs noded or the store", func() error { return w.fetch(l) }); violation != nil {
			return violation
		}
	}
	return nil
}

// A listed node is what `nodectl nodes` says.
type listed struct {
	Name, Health, Tunnel string
	Status               struct{ Tunnel struct{ Key string } }
}

func (w *world) nodes() map[string]listed {
	var all []listed
	w.Await("the nodes are listed", func() error {
		text, err := w.Nodes[0].Try("nodectl nodes -o json")
		if err != nil {
			return err
		}
		return json.Unmarshal([]byte(text), &all)
	})
	byName := map[string]listed{}
	for _, n := range all {
		byName[n.Name] = n
	}
	return byName
}

// problems counts a pair that has been closed from the start as a broken one.
func (w *world) problems() string {
	text, _ := w.Nodes[0].Try("nodectl problems") // which fails if there are any
	lines := slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool {
		node, _, isClosed := strings.Cut(line, ": tunnel closed")
		return isClosed && strings.Contains(text, node+": tunnel broken")
	})
	return strings.ReplaceAll(strings.Join(lines, "\n"), "tunnel closed", "tunnel broken")
}

// expected returns a node's state, and the topics of its problems with the tunnel.
func (w *world) expected(n *lab.Node) (state string, topics []string) {
	links := slices.DeleteFunc(w.pairs(), func(l link) bool { return !slices.Contains(l[:], n) })
	switch {
	case len(links) == 0:
		return "", nil
	case w.isOff:
		return "off", nil
	}
	state = "encrypted"
	if slices.ContainsFunc(links, w.isBroken) {
		state, topics = "broken", append(topics, "tunnel broken")
	}
	return state, topics
}

func (w *world) checkStatus() error {
	return w.eventually("the status is wrong", func() error {
		nodes, problems, wanted := w.nodes(), w.problems(), 0
		for _, n := range w.members {
			state, topics := w.expected(n)
			got := nodes[n.Name]
			if key := got.Status.Tunnel.Key; key != "" && w.keys[key] {
				return fmt.Errorf("%s has the key of a removed node", n.Name)
			}
			if isBroken := slices.Contains(topics, "tunnel broken"); got.Tunnel != state || got.Health == "down" || isBroken && got.Health != "unhealthy" {
				return fmt.Errorf("%s is %s and %q, want %q:\n%s", n.Name, got.Health, got.Tunnel, state, problems)
			}
			for _, topic := range topics {
				if !strings.Contains(problems, n.Name+": "+topic) {
					return fmt.Errorf("%s lacks the problem %q:\n%s", n.Name, topic, problems)
				}
			}
			wanted += len(topics)
		}
		if strings.Count(problems, ": tunnel") != wanted || strings.Count(problems, "allow UDP port 2384") != wanted {
			return fmt.Errorf("want %d problems that name the port:\n%s", wanted, problems)
		}
		return nil
	})
}

// checkLoneNodes looks at those that have nobody to encrypt for.
func (w *world) checkLoneNodes() error {
	const leftovers = `ip link | grep corebox-wg || :; pidof wireguard-daemon || :; ls /var/lib/corebox/cluster 2>/dev/null | grep tunnel || :`
	for _, n := range w.Nodes {
		if slices.Contains(w.members, n) && len(w.members) > 1 && !w.isOff {
			continue
		}
		violation := w.eventually("a node without a tunnel has parts of one", func() error {
			text, err := n.Try(leftovers)
			text += w.Host("nsenter", "--net", "--target", fmt.Sprint(n.Pid()), "sh", "-c", "nft list tables | grep tunnel; ip rule | grep 2384; :")
			if err == nil && text != "" {
				return fmt.Errorf("%s: %s", n.Name, text)
			}
			return err
		})
		if violation != nil {
			return violation
		}
	}
	return nil
}
