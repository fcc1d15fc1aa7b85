package plan

import (
	"encoding/base64"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/change"
)

// isVirtual reports whether an interface has a name that no card gets.
func isVirtual(name string) bool {
	stem := strings.TrimRight(name, "0123456789")
	return slices.Contains([]string{"bond", "br", "vlan", "wg", "team", "dummy", "vxlan"}, stem) || strings.HasSuffix(stem, ".")
}

// lintDeviceNames warns of the virtual devices that a .network file names and nothing creates.
func (p *planner) lintDeviceNames(f networkFile, kinds map[string]string) {
	for _, device := range f.devices(masterKeys + " " + stackKeys) {
		if _, defined := kinds[device]; !defined {
			p.Warnf(f.at, "nothing creates the device %.40s that %s names; add a .netdev file with that Name=", device, f.name)
		}
	}
	for _, key := range []string{"Bond", "Bridge", "VLAN"} {
		for _, device := range f.devices(key) {
			if kind := kinds[device]; kind != "" && kind != strings.ToLower(key) {
				p.Warnf(f.at, "%s=%.40s has no effect: that device is a %s", key, device, kind)
			}
		}
	}
	for _, name := range f.Words("Match", "Name") {
		_, defined := kinds[name]
		if isVirtual(name) && !defined && !p.mentions(name, networkDir) {
			p.Warnf(f.at, "%s has no effect: nothing creates the device %.40s; add a .netdev file with that Name=", f.name, name)
		}
	}
}

// lintNetdev warns of a device that will not exist, or that takes cards and is not configured.
func (p *planner) lintNetdev(f networkFile, networks []networkFile, used bool) {
	name, kind := f.Last("NetDev", "Name"), f.Last("NetDev", "Kind")
	configured := slices.ContainsFunc(networks, func(n networkFile) bool { return n.configures(name, kind) })
	switch {
	case name == "": // see lintWholeNetwork
	case !used && slices.Contains([]string{"vlan", "macvlan", "macvtap", "ipvlan", "ipvtap"}, kind):
		p.Warnf(f.at, "%.40s will not be created: no .network file of a card has %s=%.40s", name, strings.ToUpper(kind), name)
	case !used && kind == "bond" && !p.mentions(name, networkDir):
		p.Warnf(f.at, "%.40s stays down: no .network file of a card has Bond=%.40s", name, name)
	case used && !configured && !p.mentions(name, networkDir):
		p.Warnf(f.at, "%.40s stays down and gets no address: no .network file matches it", name)
	}
}

// lintNetdevSettings warns of a device that networkd will refuse to create.
func (p *planner) lintNetdevSettings(f networkFile) {
	key, keyFile := f.Last("WireGuard", "PrivateKey"), f.Last("WireGuard", "PrivateKeyFile")
	decoded, _ := base64.StdEncoding.DecodeString(key) // its length says it
	const keySize = 32
	isCredential := strings.HasPrefix(key, "@")
	_, isWritten := p.origin[keyFile]
	switch kind := f.Last("NetDev", "Kind"); {
	case kind == "vlan" && f.Last("VLAN", "Id") == "":
		p.Warnf(f.at, "%s has no effect without Id= in [VLAN]", f.name)
	case kind != "wireguard":
	case key != "" && !isCredential && len(decoded) != keySize:
		p.Warnf(f.at, "%s has no effect: its PrivateKey= is not a key as 'wg genkey' prints it", f.name)
	case isWritten && p.wanted[keyFile].Kind == change.File && !p.permits("systemd-network", p.wanted[keyFile], mayRead):
		p.Warnf(f.at, "systemd-networkd cannot read %s; give it mode 0640 and the group systemd-network", keyFile)
	case keyFile != "" && p.seesAll() && p.lookup(f.at, keyFile).Kind == change.Absent && !p.mentions(keyFile, networkDir):
		p.Warnf(f.at, "%s has no effect: nothing creates %.80s", f.name, keyFile)
	}
}
