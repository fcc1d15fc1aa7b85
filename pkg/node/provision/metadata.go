//go:build !client

package provision

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"unicode"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

const metadataDir = "/run/metadata/"

// WriteMetadata writes facts about the instance as environment files for units: afterburn with
// Fedora CoreOS's names, and flatcar and coreos with those of coreos-metadata.
func (n *Node) WriteMetadata(ctx context.Context) error {
	values, err := n.Host.Attributes(ctx)
	if err != nil {
		return fmt.Errorf("cannot read the cloud's metadata: %w", err)
	}
	if values == nil {
		values = n.ownAttributes(interfaceAddresses())
	}
	return n.writeMetadata(values)
}

// ownAttributes describes a node outside a cloud, with the names that Afterburn leaves to other
// providers. Its names for Proxmox are set on every such node, because only the cloud-init drive
// identifies Proxmox, and under OVMF that drive is not visible after the first boot.
func (n *Node) ownAttributes(addresses []netip.Addr) map[string]string {
	hostname, _ := os.ReadFile(n.path("/proc/sys/kernel/hostname")) // an attribute may be missing
	values := map[string]string{
		"CUSTOM_HOSTNAME": strings.TrimSpace(string(hostname)), "CUSTOM_PRIVATE_IPV4": choose(addresses, false), "CUSTOM_PUBLIC_IPV4": choose(addresses, true),
	}
	values["PROXMOXVE_HOSTNAME"] = values["CUSTOM_HOSTNAME"]
	values["PROXMOXVE_IPV4"] = values["CUSTOM_PRIVATE_IPV4"]
	return values
}

func (n *Node) writeMetadata(values map[string]string) error {
	var afterburn, coreOS strings.Builder
	olderNames := strings.NewReplacer("AWS_", "EC2_", "GCP_", "GCE_")
	for _, name := range slices.Sorted(maps.Keys(values)) {
		value := values[name]
		if strings.ContainsFunc(value, unicode.IsControl) {
			return fmt.Errorf("cannot use the cloud's metadata: %s has a control character", name)
		}
		if value != "" {
			afterburn.WriteString("AFTERBURN_" + name + "=" + quoteValue(value) + "\n")
			coreOS.WriteString("COREOS_" + olderNames.Replace(name) + "=" + quoteValue(value) + "\n")
		}
	}
	if err := os.MkdirAll(n.path(metadataDir), 0o755); err != nil {
		return fmt.Errorf("cannot write the metadata: %w", err)
	}
	for name, text := range map[string]string{"afterburn": afterburn.String(), "flatcar": coreOS.String(), "coreos": coreOS.String()} {
		if err := atomicfile.Write(n.path(metadataDir+name), []byte(text), 0o644); err != nil {
			return fmt.Errorf("cannot write the metadata: %w", err)
		}
	}
	return nil
}

// quoteValue quotes, where needed, in a way that both systemd and a shell read as plain text.
func quoteValue(value string) string {
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-:/", r)
	}
	if !strings.ContainsFunc(value, special) {
		return value
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", `\$`, "`", "\\`").Replace(value) + `"`
}
