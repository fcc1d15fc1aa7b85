package confine

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
)

// portsFile is written by noded and followed by boxd. It lasts for a boot without the store.
const portsFile = "/var/lib/corebox/confined-ports.json"

// A Port is one that a service has on a node.
type Port struct {
	Address netip.AddrPort `json:"address"`
	UDP     bool           `json:"udp,omitempty"`
}

// Ports has, for each confined application on a node, the ports of its services on all nodes.
type Ports map[string][]Port

// ReadPorts returns none, which allows the least, if the file is missing or damaged.
func ReadPorts(root string) Ports {
	var p Ports
	if jsonfile.Read(filepath.Join(root, portsFile), &p) != nil {
		return nil
	}
	return p
}

// Save replaces the file if it differs. Without applications there is none.
func (p Ports) Save(root string) (err error) {
	name := filepath.Join(root, portsFile)
	if len(p) == 0 {
		err = os.RemoveAll(name)
	} else {
		text, _ := json.Marshal(p) // addresses always encode
		err = atomicfile.Update(name, text, 0o644)
	}
	if err != nil {
		return fmt.Errorf("cannot store the ports of confined applications: %w", err)
	}
	return nil
}
