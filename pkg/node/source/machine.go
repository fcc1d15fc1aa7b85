//go:build !client

package source

import (
	"slices"
	"strings"
)

// MachineUUID returns the UUID that SMBIOS gives the VM or the server, or "" if it has none of its
// own. Hypervisors keep it for the life of a VM, and give a clone another.
func (h Host) MachineUUID() string {
	const placeholder = "03000200-0400-0500-0006-000700080009" // of many mainboards
	id := strings.ToLower(h.dmi("product_uuid"))
	fields := strings.Split(id, "-")
	if len(fields) != 5 || id == placeholder || strings.Trim(id, "0-") == "" || strings.Trim(id, "f-") == "" {
		return ""
	}
	// The byte order of the first three fields depends on the firmware's version of SMBIOS.
	for i, field := range fields[:3] {
		var pairs []string
		for pair := range slices.Chunk([]byte(field), 2) {
			pairs = append(pairs, string(pair))
		}
		slices.Reverse(pairs)
		fields[i] = strings.Join(pairs, "")
	}
	return min(id, strings.Join(fields, "-"))
}

// NamesMachine reports whether an instance is a cloud's, whose ID stays with one VM. The ID on a
// drive may be a hash of the drive's files, or new at every start.
func NamesMachine(instance string) bool { return strings.HasPrefix(instance, byCloud) }

// TimeServers returns the NTP servers that the cloud documents, separated by spaces, or "".
// corebox-time-source.service has conditions for the same clouds.
func (h Host) TimeServers() string {
	switch {
	case h.on("aws"):
		return "169.254.169.123 fd00:ec2::123"
	case h.on("gcp"):
		return "metadata.google.internal"
	case h.on("azure"): // corebox-host-clock.socket, and the pool while the host gives no time
		return "127.0.0.123 0.debian.pool.ntp.org 1.debian.pool.ntp.org"
	case h.on("hetzner"):
		return "ntp1.hetzner.de ntp2.hetzner.com ntp3.hetzner.net"
	}
	return ""
}
