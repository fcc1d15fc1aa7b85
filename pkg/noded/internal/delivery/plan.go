package delivery

import (
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
)

// A view is what the store says about this node and the secrets.
type view struct {
	revision int64
	// current says that a quorum has confirmed the view. Otherwise it may be older than what the node holds.
	current bool
	node    registry.Node           // the zero value if the store has no record
	index   map[string]secret.Index // by name
}

// A plan is what a node has to do to match a view.
type plan struct {
	fetch  map[string]string // versions, by name
	remove []string
	// deferred says that a change waits for a current view.
	deferred bool
}

func (p plan) empty() bool { return len(p.fetch) == 0 && len(p.remove) == 0 && !p.deferred }

// decide compares a view with the versions that a node holds, by name. A version is empty if the
// secret's file is missing or was not completely delivered.
func decide(v view, held map[string]string) plan {
	p := plan{fetch: map[string]string{}}
	if v.node.ID == "" {
		// The store may have lost its keys. A node that was removed deletes its secrets when it is told so.
		return p
	}
	earned := map[string]bool{}
	for name, index := range v.index {
		if !secret.Earns(v.node, index.Selector) {
			continue
		}
		earned[name] = true
		switch {
		case held[name] == index.Version:
		case v.current, held[name] == "": // an old value is better than none
			p.fetch[name] = index.Version
		default:
			p.deferred = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(held)) {
		switch {
		case earned[name]:
		case v.current:
			p.remove = append(p.remove, name)
		default:
			p.deferred = true
		}
	}
	return p
}
