package config

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/extension"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/rootfs"
)

// builtInPackages are the packages of other distributions whose work a node does already.
const builtInPackages = `acl apparmor apt-transport-https awk bash bind-utils bind9-dnsutils bsdextrautils bsdutils ca-certificates cloud-guest-utils
	cloud-utils-growpart containerd.io coreutils curl dash dbus debianutils diffutils dnsutils docker docker-buildx
	docker-buildx-plugin docker-ce docker-ce-cli docker-cli docker-compose-plugin docker-compose-v2 docker.io
	e2fsprogs etcd etcd-client etcd-server findutils gawk gettext-base grep gzip hostname iproute iproute2 iputils iputils-ping
	jq kmod less libc-bin login mawk mdadm moby-cli moby-engine mount net-tools nfs-common nfs-utils openssh-server
	openssh-sftp-server passwd procps procps-ng psmisc qemu-guest-agent runc sed shadow-utils sudo systemd systemd-networkd
	systemd-sysv systemd-timesyncd systemd-udev tar tzdata udev unzip util-linux vi vim-minimal vim-tiny wget which xfsprogs
	xxd xz xz-utils zstd`

// isInImage reports whether the image is built from a package of Debian, such as a library.
func isInImage(name string) bool {
	list, _ := rootfs.Files.ReadFile("files") // embedded
	return slices.Contains(regexp.MustCompile(`(?m)^[a-z]\S+`).FindAllString(string(list), -1), name)
}

// extensionWith returns the extension that has a package of Debian or of another distribution, or "".
func extensionWith(name string) string {
	otherNames := map[string]string{"iscsi-initiator-utils": "iscsi", "wireguard": "network", "zfs": "zfs", "zfs-dkms": "zfs"}
	return cmp.Or(otherNames[name], rootfs.ExtensionWith(name))
}

// takePackages names the extensions that have packages. It refuses the packages that are in none and
// not built in, and those with a version.
func (c cloud) takePackages(list *node) {
	if list == nil || list.Kind != document.List {
		c.refuse(list, noPackages)
		return
	}
	var missing, extensions []string
	for _, item := range withoutAptLists(list.Children) {
		provider := extensionWith(item.Text)
		switch {
		case len(item.Children) > 0:
			missing = append(missing, "a package with a version")
		case slices.Contains(strings.Fields(builtInPackages), item.Text):
		case provider == "" && isInImage(item.Text):
		case provider == "":
			missing = append(missing, item.Text)
		default:
			extensions = append(extensions, provider)
		}
	}
	// Each has a file of its own, so that the lists of a node and of its groups do not conflict.
	slices.Sort(extensions)
	for _, name := range slices.Compact(extensions) {
		addFile(c.out, list, "/"+extension.ConfigDir+"/cloud-config-"+name+".conf", name+"\n")
	}
	if len(missing) > 0 {
		c.Errorf(list.At, "not supported: packages that are not built in: %.200s; %s", strings.Join(missing, ", "), noPackages)
	}
}

// withoutAptLists replaces each item of the form {apt: [NAME...]} by its names.
func withoutAptLists(items []*node) (flat []*node) {
	for _, item := range items {
		if apt := item.Get("apt"); apt != nil && apt.Kind == document.List && len(item.Children) == 1 {
			flat = append(flat, apt.Children...)
		} else {
			flat = append(flat, item)
		}
	}
	return flat
}
