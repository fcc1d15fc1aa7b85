// Package survivors finds the nodes that are left after the loss of one, and regains the store's quorum on them over SSH.
// It is for `nodectl replace --lost`. survey.go reads its facts, logins.go finds the ways to them, and quorum.go chooses the replica that takes over.
package survivors

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/openssh"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// A Login is an SSH address that has been tried.
type Login struct {
	Address string // as a context has it
	// Node is what the server says of itself. It is zero if Failure is set.
	Node    registry.Node
	Failure error
	// IsGuess says that the context does not have the address.
	IsGuess bool
}

// Logins are in the order in which they were tried.
type Logins []Login

// IsSSH tells a context's SSH addresses from the addresses of noded.
func IsSSH(address string) bool {
	return strings.HasPrefix(address, "ssh://") || strings.Contains(address, "@")
}

// Try asks the server at an address which node it is.
func Try(ctx context.Context, address string, isGuess bool) Login {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute) // ssh may prompt
	defer cancel()
	l := Login{Address: address, IsGuess: isGuess}
	text, err := l.run(ctx, "cat", local.StateFile)
	var state local.State
	if err == nil {
		err = json.Unmarshal(text, &state)
	}
	if err != nil {
		l.Failure = err
		return l
	}
	l.Node = state.Node
	return l
}

func (l Login) run(ctx context.Context, words ...string) ([]byte, error) {
	target, err := openssh.Parse(l.Address)
	if err != nil {
		return nil, err
	}
	target.Options = []string{"-o", "ConnectTimeout=5", "-o", "ServerAliveInterval=15"}
	if l.IsGuess { // nobody is asked to trust a host that they have not named
		target.Options = append(target.Options, "-o", "BatchMode=yes")
	}
	return target.Output(ctx, nil, words...)
}

// Guess returns the address that a host would have with the user and the port of a context's first SSH address.
func Guess(addresses []string, host string) string {
	target := openssh.Target{User: "core"}
	if at := slices.IndexFunc(addresses, IsSSH); at >= 0 {
		target, _ = openssh.Parse(addresses[at]) // a context has only valid addresses
	}
	target.User = cmp.Or(target.User, "core") // ssh's config may name the user only for the lost host
	target.Host = host
	return target.String()
}

// Of returns the login that leads to a node.
func (all Logins) Of(n registry.Node) (Login, bool) {
	return lists.Find(all, func(l Login) bool {
		return l.Failure == nil && (l.Node.ID == n.ID || slices.Contains(n.FormerIDs, l.Node.ID))
	})
}

// Has reports whether an address has been tried.
func (all Logins) Has(address string) bool {
	return slices.ContainsFunc(all, func(l Login) bool { return l.Address == address })
}

// Addresses returns what a context should have once a node is lost. others are the remaining nodes. An address may be an
// alias, or a public one that the cluster does not know. So the only one that fails counts as the lost node's, unless
// another node is down too.
func (all Logins) Addresses(present []string, lost, successor registry.Node, others []registry.Node, isAnotherDown bool) []string {
	leadsOn := func(address string) bool {
		return slices.ContainsFunc(others, func(n registry.Node) bool {
			l, exists := all.Of(n)
			return exists && l.Address == address
		})
	}
	namesLost := func(address string) bool {
		target, _ := openssh.Parse(address) // a context has only valid addresses
		return !leadsOn(address) && (target.Host == lost.Name || target.Host == lost.Address.String())
	}
	fails := func(address string) bool {
		return slices.ContainsFunc(all, func(l Login) bool { return l.Address == address && l.Failure != nil })
	}
	kept := slices.DeleteFunc(slices.Clone(present), namesLost)
	working := slices.DeleteFunc(slices.Clone(kept), fails)
	if len(kept) == len(present) && len(working) == len(kept)-1 && !isAnotherDown {
		kept = working
	}
	if l, exists := all.Of(successor); exists && len(kept) < len(present) && !slices.Contains(kept, l.Address) {
		return append([]string{l.Address}, kept...)
	}
	if len(working) > 0 {
		return kept
	}
	for _, l := range all {
		if leadsOn(l.Address) {
			return append([]string{l.Address}, kept...)
		}
	}
	return present
}
