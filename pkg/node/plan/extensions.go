package plan

import (
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/extension"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/rootfs"
)

const extensionsDir = "/" + extension.ConfigDir

// lintExtensions checks a file of extensionsDir. Only the node knows which ones its release offers.
func (p *planner) lintExtensions(at position, file string, e change.Entry) {
	if path.Ext(file) != ".conf" {
		p.Warnf(at, "nothing reads %s; its name must end in .conf", file)
		return
	}
	names, err := extension.ParseNames(string(e.Data))
	if err != nil {
		p.Errorf(at, "%v", err)
	}
	known := rootfs.Extensions()
	for _, name := range names {
		if slices.Contains(known, name) {
			continue
		}
		if provider := rootfs.ExtensionWith(name); provider != "" {
			p.Warnf(at, "%s is a package; name the extension %s, which has it", name, provider)
		} else {
			p.Warnf(at, "corebox has no extension %s, only %s", name, strings.Join(known, ", "))
		}
		return
	}
}

// extensionContents has patterns of the programs and units in each of the project's extensions.
func extensionContents() map[string]string {
	return map[string]string{
		"iscsi":   "iscsiadm iscsid iscsi-iname dmsetup dmstats lv?* pv?* vg?* iscsid.service iscsid.socket open-iscsi.service",
		"modules": "",
		"network": "iptables ip6tables ip*tables-save ip*tables-restore ip*tables-nft* nft openssl wg",
		"zfs":     "zfs zpool zdb zstream zgenhostid mount.zfs zfs.target zfs-import.target zfs-import-cache.service zfs-load-module.service zfs-mount.service zfs-scrub* zfs-trim*",
	}
}

// extensionWith returns the extension that has a program or a unit, or "".
func extensionWith(name string) string {
	for provider, patterns := range extensionContents() {
		for pattern := range strings.FieldsSeq(patterns) {
			if matches, _ := path.Match(pattern, path.Base(name)); matches { // the patterns are valid
				return provider
			}
		}
	}
	return ""
}

func nameExtensionHint(name string) string {
	return "name the extension " + name + " in " + extensionsDir + "/" + name + ".conf"
}

// mayGetFrom reports whether the config names an extension, which may be "", or one whose contents
// a check cannot see.
func (p *planner) mayGetFrom(provider string) bool {
	key := [2]string{"names the extension", provider}
	found, known := p.mentioned[key]
	if known {
		return found
	}
	contents := extensionContents()
	for file := range p.origin {
		if path.Dir(file) != extensionsDir || path.Ext(file) != ".conf" {
			continue
		}
		names, _ := extension.ParseNames(string(p.wanted[file].Data)) // lintExtensions reports the errors
		for _, name := range names {
			_, isKnown := contents[name]
			found = found || name == provider || !isKnown
		}
	}
	p.mentioned[key] = found
	return found
}

// isForExtension reports whether the programs of an extension may read a path.
func (p *planner) isForExtension(name string) bool {
	return within(name, "/etc/iscsi", "/etc/lvm") && p.mayGetFrom("iscsi")
}
