package succession

import "github.com/corebox-os/corebox/pkg/cluster/registry"

// A Probe is an address of a context that has been tried.
type Probe struct {
	Address, Host string
	// NodeID is of the node that has responded, or "".
	NodeID string
}

// A Reach says where the addresses of a context lead.
type Reach struct {
	// Old are those that lead to the old node, and that the context loses.
	Old []string
	// HasNew says that one leads to the new node, and HasOther that one leads to any node but the old one.
	HasNew, HasOther bool
}

// ReachOf goes by the host's name or address where nothing responds.
func ReachOf(probes []Probe, old, successor registry.Node) (r Reach) {
	for _, p := range probes {
		namesOld := p.Host == old.Address.String() || p.Host == old.Name
		switch {
		case p.NodeID == old.ID, p.NodeID == "" && namesOld:
			r.Old = append(r.Old, p.Address)
		case p.NodeID != "":
			r.HasOther = true
			r.HasNew = r.HasNew || p.NodeID == successor.ID
		}
	}
	return r
}
