package config

import (
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// builtInPackages are the packages of other distributions whose work a node does already.
const builtInPackages = `apt-transport-https bash bind-utils bind9-dnsutils ca-certificates cloud-guest-utils cloud-utils-growpart coreutils curl
	diffutils dnsutils docker docker-buildx docker-buildx-plugin docker-ce docker-ce-cli docker-cli docker-compose-plugin docker-compose-v2
	docker.io etcd-client findutils gawk grep gzip hostname iproute iproute2 iputils iputils-ping jq kmod less mawk moby-engine nfs-common
	nfs-utils openssh-server procps procps-ng qemu-guest-agent runc sed sudo systemd systemd-timesyncd tar tzdata udev wget
	xxd xz xz-utils zstd`

// takePackages refuses the packages that are not built in, and those with a version.
func (c cloud) takePackages(list *node) {
	if list == nil || list.Kind != document.List {
		c.refuse(list, noPackages)
		return
	}
	var missing []string
	for _, item := range list.Children {
		switch {
		case len(item.Children) > 0:
			missing = append(missing, "a package with a version")
		case !slices.Contains(strings.Fields(builtInPackages), item.Text):
			missing = append(missing, item.Text)
		}
	}
	if len(missing) > 0 {
		c.Errorf(list.At, "not supported: packages that are not built in: %.200s; %s", strings.Join(missing, ", "), noPackages)
	}
}
