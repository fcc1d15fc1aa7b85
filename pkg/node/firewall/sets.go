package firewall

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/nft"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/model/labels"
)

// A set is a named set of the table, with its content.
type set struct {
	name     string
	key      nftables.SetDatatype
	interval bool
	elements []nftables.SetElement
}

func (b *batch) describe(s set) *nftables.Set {
	b.sets++
	return &nftables.Set{Table: b.Table, ID: b.sets, Name: s.name, KeyType: s.key, KeyByteOrder: binaryutil.BigEndian, Interval: s.interval}
}

// addSet returns the set's name.
func (b *batch) addSet(s set) string {
	b.check(b.AddSet(b.describe(s), s.elements))
	return s.name
}

// updateSets replaces the content of the cluster's sets in one transaction.
func updateSets(list []rules.Rule, m membership) error {
	b, err := newBatch()
	if err != nil {
		return err
	}
	for _, s := range clusterSets(list, m) {
		described := b.describe(s)
		b.Conn.FlushSet(described)
		b.check(b.AddElements(described, s.elements))
	}
	return b.commit()
}

const clusterPortsSet = "cluster_ports"

// clusterSets returns the sets that change with the cluster: its ports, those of its tunnel, and two for each selector.
func clusterSets(list []rules.Rule, m membership) []set {
	ports := set{name: clusterPortsSet, key: nftables.TypeInetService, elements: nft.Ports(m.ports...)}
	sets := slices.Concat(tunnelSets(list, m.tunnel), []set{ports}, loneSets(ports, m.solitude))
	seen := map[string]bool{}
	for _, r := range list {
		if r.Nodes == nil || seen[r.Nodes.String()] {
			continue
		}
		seen[r.Nodes.String()] = true
		addresses := m.addresses(*r.Nodes)
		sets = append(sets, nodeSet(ipv4, *r.Nodes, addresses), nodeSet(ipv6, *r.Nodes, addresses))
	}
	return sets
}

// nodeSetName depends on the selector alone, so an update can never fill another selector's set.
func nodeSetName(f family, selector labels.Selector) string {
	sum := sha256.Sum256([]byte(selector.String()))
	return fmt.Sprintf("nodes_%x_%s", sum[:8], f)
}

func nodeSet(f family, selector labels.Selector, addresses []netip.Addr) set {
	return addressSet(nodeSetName(f, selector), f, addresses)
}

// addressSet returns a set of those addresses that are of a family.
func addressSet(name string, f family, addresses []netip.Addr) set {
	return set{name: name, key: nft.AddressType(f == ipv6), elements: nft.Addresses(f == ipv6, addresses)}
}

func byteSet(name string, key nftables.SetDatatype, values ...byte) set {
	elements := lists.Map(values, func(value byte) nftables.SetElement { return nftables.SetElement{Key: []byte{value}} })
	return set{name: name, key: key, elements: elements}
}

func portRangeSet(name string, ports []rules.PortRange) set {
	spans := lists.Map(ports, func(p rules.PortRange) span { return span{nft.Port(p.First), nft.Port(p.Last)} })
	return set{name: name, key: nftables.TypeInetService, interval: true, elements: intervals(spans)}
}

func networkSet(rule string, f family, networks []netip.Prefix) set {
	var spans []span
	for _, network := range networks {
		if !f.has(network.Addr()) {
			continue
		}
		last := network.Addr().AsSlice()
		for i, bits := range net.CIDRMask(network.Bits(), network.Addr().BitLen()) {
			last[i] |= ^bits
		}
		spans = append(spans, span{network.Addr().AsSlice(), last})
	}
	return set{name: f.setName(rule), key: nft.AddressType(f == ipv6), interval: true, elements: intervals(spans)}
}

// A span is the big-endian numbers from first to last, which have the same size.
type span struct{ first, last []byte }

// intervals returns the elements of an interval set. The kernel refuses overlaps, and takes the
// number AFTER an interval as its end. One that reaches the highest number has no end.
func intervals(spans []span) []nftables.SetElement {
	var elements []nftables.SetElement
	for _, s := range merged(spans) {
		elements = append(elements, nftables.SetElement{Key: s.first})
		if end, exists := successor(s.last); exists {
			elements = append(elements, nftables.SetElement{Key: end, IntervalEnd: true})
		}
	}
	return elements
}

// merged sorts spans, and joins those that overlap or touch.
func merged(spans []span) []span {
	slices.SortFunc(spans, func(a, b span) int { return bytes.Compare(a.first, b.first) })
	var result []span
	for _, s := range spans {
		if len(result) == 0 || leavesGap(result[len(result)-1], s) {
			result = append(result, s)
			continue
		}
		if previous := &result[len(result)-1]; bytes.Compare(s.last, previous.last) > 0 {
			previous.last = s.last
		}
	}
	return result
}

func leavesGap(earlier, later span) bool {
	next, exists := successor(earlier.last)
	return exists && bytes.Compare(next, later.first) < 0
}

func successor(number []byte) (next []byte, exists bool) {
	next = slices.Clone(number)
	for i := len(next) - 1; i >= 0; i-- {
		next[i]++
		if next[i] != 0 {
			return next, true
		}
	}
	return nil, false
}
