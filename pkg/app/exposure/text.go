package exposure

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/portrange"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Range is one or several ports with one guard.
type Range struct {
	Guard project.Guard
	// Name has the node's side, as in 5432/tcp.
	Name string
	// Entry is what makes it public in the ports of a Compose file.
	Entry string
}

// Ranges joins consecutive ports, and sorts them.
func Ranges(guards map[project.Port]project.Guard) (all []Range) {
	ports := slices.SortedFunc(maps.Keys(guards), func(a, b project.Port) int {
		return cmp.Or(cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.Target, b.Target), cmp.Compare(a.Published, b.Published))
	})
	split := func(p project.Port) (project.Port, uint16) {
		return project.Port{Protocol: p.Protocol, Guard: guards[p], Target: p.Target - p.Number()}, p.Number()
	}
	for _, r := range portrange.Join(ports, split) {
		first, last := ports[r.First], ports[r.Last]
		numbers, targets := first.Published, fmt.Sprint(first.Target)
		if first != last {
			numbers, targets = numbers+"-"+last.Published, fmt.Sprint(targets, "-", last.Target)
		}
		name, entry := numbers, "0.0.0.0:"+numbers+":"+targets
		if numbers == "" || numbers == "0" {
			name, entry = "chosen by the node for "+targets, "0.0.0.0:"+targets+":"+targets
		}
		if first.Protocol != "tcp" {
			entry += "/" + first.Protocol
		}
		all = append(all, Range{Guard: guards[first], Name: name + "/" + first.Protocol, Entry: entry})
	}
	return all
}

// Why completes the sentence "the port ...".
func Why(guard project.Guard) string {
	switch guard {
	case project.OfSite:
		return "leads round the proxy for HTTPS"
	case project.OfLogin:
		return "leads round the password of its site"
	}
	return "leads to a database"
}

// Whom completes the sentence "the port is for ... only".
func Whom(guard project.Guard) string {
	if guard == project.OfLogin {
		return "its node"
	}
	return "the cluster"
}
