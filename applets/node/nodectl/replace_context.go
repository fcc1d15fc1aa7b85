package nodectl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/base/openssh"
	"github.com/corebox-os/corebox/pkg/cluster/contexts"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/takeover"
)

// This file lets the context follow a replacement. It gets the new node's address first, while the operator is still there
// to accept a host key, and loses the old node's last.

// addAddress adds the new node to the context if the old node is in it. It fails if no address would be left without the old node.
func (v *replaceVerb) addAddress(old, successor registry.Node) error {
	current, err := v.storedContext()
	if err != nil {
		return err
	}
	if dir := v.cluster.Dir; current.Name == "" && dir != "" {
		v.Warnf("the credentials in %s are no context; if their files endpoints and env have %s, change that to %s afterwards", dir, old.Address, successor.Address)
	}
	var probes []succession.Probe
	for _, address := range current.Addresses {
		id, _ := current.NodeAt(v.ctx.Context, address) // it is empty if no node responds
		target, _ := openssh.Parse(address)             // the store has checked it
		probes = append(probes, succession.Probe{Address: address, Host: target.Host, NodeID: id})
	}
	reach := succession.ReachOf(probes, old, successor)
	v.oldAddresses = reach.Old
	if len(reach.Old) == 0 || reach.HasNew {
		return nil
	}
	address := addressLike(v.oldAddresses[0], successor)
	id, err := current.NodeAt(v.ctx.Context, address)
	switch {
	case id == successor.ID:
		return v.setAddresses(append(current.Addresses, address))
	case reach.HasOther:
		v.Warnf("the context %s goes on without %s, which this host does not reach at %s", current.Name, successor.Name, address)
		return nil
	}
	const format = "this host needs a way to %s, and has none at %s: %w; give it one with 'nodectl context update %s %s ADDRESS', and run this command again"
	return fmt.Errorf(format, successor.Name, address, cmp.Or(err, fmt.Errorf("that is not %s", successor.Name)), current.Name, strings.Join(current.Addresses, " "))
}

// addressLike returns the address of a node in the form of another's: over SSH, or not.
func addressLike(model string, node registry.Node) string {
	target, _ := openssh.Parse(model) // the store has checked it
	if target.User == "" && !strings.HasPrefix(model, "ssh://") {
		return node.Address.String()
	}
	return openssh.Target{User: cmp.Or(target.User, takeover.NodeUser), Host: node.Address.String()}.String()
}

// storedContext reads the context again, because the installer adds to it. It is the zero value if the command has none.
func (v *replaceVerb) storedContext() (current contexts.Context, err error) {
	if v.cluster.Name == "" {
		return current, nil
	}
	current, err = contexts.Select(v.cluster.Name, "")
	current.Addresses = current.Entries()
	return current, err
}

func (v *replaceVerb) dropAddress() error {
	current, err := v.storedContext()
	if err != nil || len(v.oldAddresses) == 0 {
		return err
	}
	return v.setAddresses(slices.DeleteFunc(current.Addresses, func(address string) bool { return slices.Contains(v.oldAddresses, address) }))
}

// setAddresses is also for the next connection.
func (v *replaceVerb) setAddresses(addresses []string) error {
	store, err := contexts.UserStore()
	if err != nil {
		return err
	}
	if err := setAddresses(v.Call, v.ctx, store, v.cluster.Name, addresses); err != nil {
		return err
	}
	v.Sayf("the context %s now has %s", v.cluster.Name, strings.Join(addresses, ", "))
	v.cluster, err = store.Get(v.cluster.Name)
	return err
}
