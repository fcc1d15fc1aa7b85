package registry

import (
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// This file has the labels of corebox.yaml. See docs/adr/0266-declared-labels.md.

// Declarations are by the name of a node, which need not exist.
const Declarations keyspace.Map[Declaration] = layout.DeclaredLabels

// A Declaration has the labels that a directory gives a node.
type Declaration struct {
	Labels Labels `json:"labels"`
	Origin string `json:"origin"` // names the directory
}

// Declare gives the node the labels of its Declaration, and removes those that an earlier one has given it.
// They are granted only if the node is admitted. On an error the node is unchanged.
//
// Only with overrules does it replace what an operator has chosen. Even then, a node that is not admitted keeps the labels that
// only an operator has set, because it could otherwise shed them by its choice of a name, and match a selector such as role!=web.
func (n *Node) Declare(wanted Labels, overrules bool) error {
	set, declared := Labels{}, Labels{}
	var unset []string
	for key := range n.Declared {
		if _, stays := wanted[key]; !stays {
			unset = append(unset, key)
		}
	}
	for key, value := range wanted {
		_, wasDeclared := n.Declared[key]
		granted, isGranted := n.Granted[key]
		isOperators := isGranted && !wasDeclared && granted != value
		mayReplace := overrules && n.Admitted
		if isOperators && !mayReplace {
			continue
		}
		declared[key] = value
		if overrules || !n.Declared.Contains(Labels{key: value}) {
			set[key] = value
		}
	}
	before := n.Granted
	if err := n.Grant(set, unset); err != nil {
		return err
	}
	n.Declared = edited(nil, declared, nil)
	if n.Admitted {
		return nil
	}
	for key, value := range set {
		if !before.Contains(Labels{key: value}) {
			n.Granted = edited(n.Granted, nil, []string{key})
		}
	}
	return nil
}

// AwaitsAdmission reports whether `nodectl admit` would grant the node more of the labels of its Declaration.
func (n Node) AwaitsAdmission(wanted Labels) bool {
	lacksGrant := !n.Admitted && !n.Granted.Contains(wanted)
	return lacksGrant || !n.Declared.Contains(wanted)
}
