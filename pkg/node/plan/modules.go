package plan

import (
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/rootfs"
)

// unlistedModules are those that configs name and that rootfs/modules does not: they are
// built into the kernel, come as dependencies, or are aliases.
const unlistedModules = `af_packet configfs cryptd dm_mod dns_resolver fat fuse gre ip6_udp_tunnel ip_conntrack ipmi_msghandler ipv6 kvm libceph
libiscsi* llc lockd md_mod netkit nf_defrag_ipv* nf_reject_ipv* nf_socket_ipv* nf_tproxy_ipv* nvme_core nvme_fabrics scsi_mod scsi_transport_*
stp sunrpc tap tls tunnel4 tunnel6 udp_tunnel usbcore vhost virtio virtio_console virtio_pci virtiofs vsock xfrm_algo`

// hasModule reports whether the default image can load a kernel module.
func hasModule(name string) bool {
	patterns := strings.Fields(unlistedModules)
	list, _ := rootfs.Files.ReadFile("modules") // embedded
	for line := range strings.Lines(string(list)) {
		line, _, _ = strings.Cut(line, "#")
		line, _, _ = strings.Cut(line, " [") // a config may be for either architecture
		patterns = append(patterns, strings.Fields(strings.TrimPrefix(line, "early "))...)
	}
	name = strings.ReplaceAll(name, "-", "_")
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		ok, _ := path.Match(pattern, name) // the image's build checks the patterns
		return ok
	})
}

// lintModules checks a file of modules-load.d.
func (p *planner) lintModules(at position, e change.Entry) {
	const most = 256 // lines, to bound the work
	lines := strings.SplitN(string(e.Data), "\n", most+1)
	for _, line := range lines[:min(len(lines), most)] {
		name := strings.TrimSpace(line)
		if name == "" || name[0] == '#' || name[0] == ';' || hasModule(name) {
			continue
		}
		provider := "modules"
		if name == "zfs" || name == "spl" {
			provider = "zfs"
		}
		if !p.mayGetFrom(provider) {
			p.Warnf(at, "the default image has no kernel module %.80s; the extension %s may have it", name, provider)
		}
	}
}
