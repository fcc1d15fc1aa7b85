package hostnet

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// NodesFile has the addresses of the cluster's nodes, one a line. It lasts for a boot without the store.
const NodesFile = "/var/lib/corebox/cluster/node-addresses"

// Nodes returns the addresses that a node admits, which are those of IPv4.
func Nodes(root string) []netip.Addr { return slices.DeleteFunc(AllNodes(root), netip.Addr.Is6) }

// AllNodes returns the addresses in NodesFile. If it cannot be read, there are none.
func AllNodes(root string) (all []netip.Addr) {
	text, _ := os.ReadFile(filepath.Join(root, NodesFile))
	for line := range strings.FieldsSeq(string(text)) {
		if address, err := netip.ParseAddr(line); err == nil {
			all = append(all, address)
		}
	}
	return all
}

// SetNodes replaces the file if it differs.
func SetNodes(root string, addresses []netip.Addr) error {
	var text []byte
	for _, address := range slices.SortedFunc(slices.Values(addresses), netip.Addr.Compare) {
		if address.IsValid() {
			text = fmt.Appendln(text, address)
		}
	}
	file := filepath.Join(root, NodesFile)
	if err := atomicfile.Update(file, text, 0o644); err != nil {
		return fmt.Errorf("cannot store which addresses may connect to private ports: %w", err)
	}
	return nil
}
