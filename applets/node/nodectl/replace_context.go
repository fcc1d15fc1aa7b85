package nodectl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/contexts"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/openssh"
	"github.com/corebox-os/corebox/applets/node/nodectl/internal/takeover"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// This file lets the context follow a replacement. It gets the new node's address first, while the operator is still there
// to accept a host key, and loses the old node's last.

// reachNew adds the new node to the context if the old node is in it. It fails if no address would be left without the old node.
func (v *replaceVerb) reachNew(old, successor registry.Node) error {
	store, current, err := v.storedContext()
	if err != nil {
		return err
	}
	if dir := ctl.SelectedCluster(v.ctx).Dir; current.Name == "" && dir != "" {
		v.Warnf("the credentials in %s are no context; if their files endpoints and env have %s, change that to %s afterwards", dir, old.Address, successor.Address)
	}
	hasOther, hasNew := false, false
	for _, address := range current.Addresses {
		id, err := current.NodeAt(v.ctx.Context, address)
		target, _ := openssh.Parse(address) // the store has checked it
		if id == old.ID || err != nil && (target.Host == old.Address.String() || target.Host == old.Name) {
			v.oldAddresses = append(v.oldAddresses, address)
			continue
		}
		hasOther, hasNew = hasOther || err == nil, hasNew || id == successor.ID
	}
	if len(v.oldAddresses) == 0 || hasNew {
		return nil
	}
	address := addressLike(v.oldAddresses[0], successor)
	id, err := current.NodeAt(v.ctx.Context, address)
	switch {
	case id == successor.ID:
		v.Sayf("the context %s gets the address %s", current.Name, address)
		return setAddresses(v.Call, v.ctx, store, current.Name, append(current.Addresses, address))
	case hasOther:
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
func (v *replaceVerb) storedContext() (store contexts.Store, current contexts.Context, err error) {
	name := ctl.SelectedCluster(v.ctx).Name
	if name == "" {
		return store, current, nil
	}
	store, err = contexts.UserStore()
	if err == nil {
		current, err = store.Get(name)
	}
	current.Addresses = current.Entries()
	return store, current, err
}

// apartFromOld takes the old node out of the context, and calls act on a connection that does not lead through that node.
func (v *replaceVerb) apartFromOld(act func() error) error {
	store, current, err := v.storedContext()
	if err != nil {
		return err
	}
	if len(v.oldAddresses) == 0 {
		return act()
	}
	others := slices.DeleteFunc(current.Addresses, func(address string) bool { return slices.Contains(v.oldAddresses, address) })
	if err := setAddresses(v.Call, v.ctx, store, current.Name, others); err != nil {
		return err
	}
	v.Sayf("the context %s now has %s", current.Name, strings.Join(others, ", "))
	if err := v.ctx.Set("credentials", ""); err != nil { // which has the context's directory
		return err
	}
	return ctl.OnCluster(v.Call, v.ctx, current.Name, false, func(*ucli.Context) error { return act() })
}
