package network

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	api "github.com/moby/moby/api/types/network"
	"github.com/vishvananda/netlink"
	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/box/internal/recorddb"
)

// load adds a stored network. One that cannot be decoded stays in the database but is not
// used, because the missing part may be what isolates it.
func (n *Networks) load(id string, data []byte) {
	var one api.Network
	err := json.Unmarshal(data, &one)
	if err == nil && (one.ID != id || one.Name == "") {
		err = errors.New("its ID or name is missing")
	}
	if err != nil {
		problem := fmt.Sprintf("cannot read the record of network %s: %v", id, err)
		// A predefined network has no such settings, and would be created a second time.
		one = recorddb.Salvage[api.Network](data)
		bridge := one.Name == "bridge" && len(one.IPAM.Config) > 0 && one.Options[optionName] != ""
		if predefined := bridge || one.Name == "host" || one.Name == "none"; !predefined || one.ID != id || one.Driver == "" {
			n.setAside(id, one, problem)
			return
		}
		n.warnings = append(n.warnings, problem)
	}
	n.all[id] = &one
}

// An unreadable network keeps its name and subnets, as far as they are known, until it is removed.
// Its bridge gets the strictest firewall rules, not none.
type unreadable struct {
	id, name string
	bridge   string // "" if it is unknown, or the default network's
	foreign  bool   // the bridge is the host's own
	subnets  []netip.Prefix
	problem  string
}

func (n *Networks) setAside(id string, salvaged api.Network, problem string) {
	u := unreadable{id: id, problem: problem + "; 'docker network rm " + id + "' removes it"}
	isCreatedAgain := slices.Contains([]string{"bridge", "host", "none"}, salvaged.Name)
	if len(id) >= 12 && !isCreatedAgain {
		u.name, u.foreign = salvaged.Name, salvaged.Options[optionKeep] != ""
		u.bridge = Device(&api.Network{ID: id, Options: salvaged.Options})
		u.subnets = append(subnetsOn(u.bridge), subnetsOf(&salvaged)...)
	}
	n.unreadable = append(n.unreadable, u)
}

// subnetsOn returns those of an interface, if it exists.
func subnetsOn(device string) (subnets []netip.Prefix) {
	link, err := netlink.LinkByName(device)
	if err != nil {
		return nil
	}
	addresses, _ := netlink.AddrList(link, netlink.FAMILY_ALL) // it may have gone since
	for _, a := range addresses {
		if subnet, err := netip.ParsePrefix(a.IPNet.String()); err == nil && a.IP.IsGlobalUnicast() {
			subnets = append(subnets, subnet.Masked())
		}
	}
	return subnets
}

// checkUnreadable refuses a new network that would take the name or the bridge of such a one.
func (n *Networks) checkUnreadable(ask api.CreateRequest) error {
	for _, u := range n.unreadable {
		takesBridge := u.bridge != "" && u.bridge == ask.Options[optionName] && ask.Name != "bridge"
		if u.name == ask.Name || takesBridge {
			return errdefs.ErrPermissionDenied.WithMessage("the name or bridge of " + ask.Name + " is taken: " + u.problem)
		}
	}
	return nil
}

// removeUnreadable returns notFound if there is none with that name, ID or short ID. The caller holds mu.
func (n *Networks) removeUnreadable(what string, notFound error) (*api.Network, error) {
	at := slices.IndexFunc(n.unreadable, func(u unreadable) bool {
		isShortID := len(what) >= 12 && strings.HasPrefix(u.id, what)
		return what == u.id || what == u.name || isShortID
	})
	if at < 0 {
		return nil, notFound
	}
	u := n.unreadable[at]
	for _, m := range n.members {
		if slices.Contains(m.unknown, u.id) {
			return nil, errdefs.ErrPermissionDenied.WithMessage(fmt.Sprintf("network %s has active endpoints; stop the container %s first", what, m.name))
		}
	}
	if link, err := netlink.LinkByName(u.bridge); err == nil && link.Type() == "bridge" && !u.foreign {
		if err := netlink.LinkDel(link); err != nil {
			return nil, fmt.Errorf("cannot remove the bridge of %s: %w", what, err)
		}
	}
	if err := n.forget(u.id); err != nil {
		return nil, err
	}
	n.unreadable = slices.Delete(n.unreadable, at, at+1)
	return &api.Network{ID: u.id, Name: u.name}, n.protect()
}

func (n *Networks) forget(id string) error {
	err := n.db.Update(func(tx *bbolt.Tx) error { return tx.Bucket(bucket).Delete([]byte(id)) })
	if err != nil {
		return fmt.Errorf("cannot delete the record of the network: %w", err)
	}
	return nil
}

// Warnings describes the records that Open could not decode.
func (n *Networks) Warnings() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	warnings := slices.Clone(n.warnings)
	for _, u := range n.unreadable {
		warnings = append(warnings, u.problem)
	}
	return warnings
}
