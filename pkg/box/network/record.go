package network

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	api "github.com/moby/moby/api/types/network"

	"github.com/corebox-os/corebox/pkg/internal/box/recorddb"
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
		n.warnings = append(n.warnings, fmt.Sprintf("cannot read the record of network %s: %v", id, err))
		// A predefined network has no such settings, and would be created a second time.
		one = recorddb.Salvage[api.Network](data)
		bridge := one.Name == "bridge" && len(one.IPAM.Config) > 0 && one.Options[optionName] != ""
		if predefined := bridge || one.Name == "host" || one.Name == "none"; !predefined || one.ID != id || one.Driver == "" {
			n.seal(id, one)
			return
		}
	}
	n.all[id] = &one
}

// seal gives the bridge of an unreadable network the strictest firewall rules, not none.
func (n *Networks) seal(id string, salvaged api.Network) {
	if len(id) >= 12 && salvaged.Name != "bridge" {
		name := Device(&api.Network{ID: id, Options: salvaged.Options})
		n.sealed = append(n.sealed, bridge{name: name, internal: true, isolated: true})
	}
}

// Warnings describes the records that Open could not decode.
func (n *Networks) Warnings() []string { return slices.Clone(n.warnings) }
