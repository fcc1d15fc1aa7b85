package plan

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/systemdconf"
)

const (
	defaultNetwork = "80-ethernet.network"
	netplanPrefix  = "60-netplan-"
	// masterKeys make an interface a port of a device, and stackKeys create one on top of it.
	masterKeys = "Bond Bridge VRF BatmanAdvanced"
	stackKeys  = "VLAN MACVLAN MACVTAP IPVLAN IPVTAP VXLAN Tunnel MACsec IPoIB Xfrm"
)

// A networkFile is a .network, .netdev or .link file together with its drop-ins.
type networkFile struct {
	name string
	at   position
	systemdconf.Settings
}

func (f networkFile) devices(keys string) []string {
	return lists.FlatMap(strings.Fields(keys), func(key string) []string { return f.Words("Network", key) })
}

func (f networkFile) givesAddress() bool {
	on := func(key string) bool {
		value := f.Last("Network", key)
		return value != "" && value != "none" && !systemdconf.IsNo(value)
	}
	static := f.Last("Network", "Address") != "" || f.Last("Address", "Address") != ""
	advertised := on("IPv6AcceptRA") && !strings.HasPrefix(f.name, netplanPrefix) // there it is a default, and dhcp6 the request
	usable := !f.staysDown() && f.Last("Network", "Bond") == ""
	return usable && slices.Contains([]bool{static, on("DHCP"), advertised, on("DHCPPrefixDelegation"), on("KeepConfiguration")}, true)
}

func (f networkFile) staysDown() bool {
	unmanaged := f.Last("Link", "Unmanaged")
	if unmanaged != "" && !systemdconf.IsNo(unmanaged) {
		return true
	}
	return slices.Contains([]string{"down", "always-down", "manual"}, f.Last("Link", "ActivationPolicy"))
}

// explainsItself reports whether a file shows that its interface is meant to have no address.
func (f networkFile) explainsItself() bool {
	said := f.Last("Network", "DHCP") + f.Last("Network", "LinkLocalAddressing") + f.Last("Network", "KeepMaster")
	return said != "" || f.staysDown() || len(f.devices(masterKeys+" "+stackKeys)) > 0
}

// matchesName ignores the file's other conditions.
func (f networkFile) matchesName(name string) bool {
	list, negated := strings.CutPrefix(strings.Join(f.Words("Match", "Name"), " "), "!")
	listed := slices.ContainsFunc(strings.Fields(list), func(pattern string) bool {
		ok, _ := path.Match(pattern, name) // an invalid pattern matches nothing
		return ok
	})
	return list == "" || listed != negated
}

// configures reports whether a file is meant for a virtual device.
func (f networkFile) configures(name, kind string) bool {
	byName := f.Last("Match", "Name") != "" && f.matchesName(name)
	return byName || f.Last("Match", "Kind") == kind || f.Last("Match", "Type") == kind
}

// takesFirstCard reports whether a file applies to the first card of any node. eth0 is that card's alias.
func (f networkFile) takesFirstCard() bool {
	narrows := slices.ContainsFunc(f.Settings, func(s systemdconf.Setting) bool {
		general := s.Key == "Name" || slices.Contains([]string{"Type=ether", "Kind=!*"}, s.Key+"="+s.Value)
		return s.Section == "Match" && !general
	})
	anyName := f.matchesName("ens3") && f.matchesName("enp1s0")
	first := anyName || f.matchesName("eth0")
	return f.Has("Match") && !narrows && first
}

// networkFiles returns the config's files by their suffix. ok is false if it cannot read them all.
func (p *planner) networkFiles() (files map[string][]networkFile, ok bool) {
	phrases := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(p.origin)) {
		if !within(name, networkDir) || readerOf(name) == "" {
			continue
		}
		e := p.wanted[name]
		misspelt := e.Kind == change.File && len(systemdconf.Check(readerOf(name), systemdconf.Parse(e.Data), nil)) > 0
		if misspelt || p.isUnfetched(name) || p.FailedAt(p.origin[name]) {
			return nil, false
		}
		if e.Kind == change.File || isMask(e) {
			phrases[configuredBy(name)] = append(phrases[configuredBy(name)], name)
		}
	}
	files = map[string][]networkFile{}
	for _, main := range slices.Sorted(maps.Keys(phrases)) {
		f := networkFile{name: path.Base(main), at: p.origin[phrases[main][0]]}
		isDropIn := phrases[main][0] != main
		masked := !isDropIn && len(p.wanted[main].Data) == 0
		masked = masked || isMask(p.wanted[main])
		switch {
		case f.name == defaultNetwork && masked:
			f.Settings = systemdconf.Parse([]byte("[Match]\nType=ether\n[Link]\nUnmanaged=yes"))
		case f.name == defaultNetwork && isDropIn:
			f.Settings = append(systemdconf.Parse([]byte("[Match]\nType=ether\n[Network]\nDHCP=yes")), p.settingsOf(f.at, phrases[main]...)...)
		case isDropIn && p.seesAll() && p.lookup(f.at, "/usr/lib/systemd/network/"+f.name).Kind == change.Absent:
			p.Warnf(f.at, "this drop-in has no effect, because there is no %s; the default for cards is %s", f.name, defaultNetwork)
			continue
		case masked, isDropIn:
			continue
		default:
			f.Settings = p.settingsOf(f.at, phrases[main]...)
		}
		files[path.Ext(main)] = append(files[path.Ext(main)], f)
	}
	return files, !p.config.Partial
}

// lintNetwork checks the files for systemd-networkd as a whole: that the node gets an address,
// and that each device is both created and used.
func (p *planner) lintNetwork() {
	files, ok := p.networkFiles()
	if !ok {
		return
	}
	networks := slices.DeleteFunc(files[".network"], func(f networkFile) bool { return !f.Has("Match") }) // see lintWholeNetwork
	p.networks = networks
	kinds := map[string]string{}
	for _, f := range files[".netdev"] {
		kinds[f.Last("NetDev", "Name")] = f.Last("NetDev", "Kind")
	}
	for _, f := range files[".link"] {
		kinds[f.Last("Link", "Name")] = "card"
	}
	seesAll := p.seesAll()
	isTunnel := func(f networkFile) bool {
		names := f.Words("Match", "Name")
		return len(names) == 1 && !slices.Contains([]string{"", "card", "bond", "bridge", "vlan", "macvlan", "ipvlan"}, kinds[names[0]])
	}
	addressed := !seesAll || slices.ContainsFunc(networks, func(f networkFile) bool { return f.givesAddress() && !isTunnel(f) })
	lacksDevice := func(f networkFile) bool { // which has a warning of its own
		return slices.ContainsFunc(f.devices(masterKeys+" "+stackKeys), func(device string) bool {
			return kinds[device] == "" || !slices.ContainsFunc(networks, func(n networkFile) bool { return n.configures(device, kinds[device]) })
		})
	}
	used := map[string]bool{}
	for _, f := range networks {
		byKind := !slices.Contains([]string{"", "!*"}, f.Last("Match", "Kind"))
		ofOthers := byKind || slices.Contains([]string{"veth", "dummy", "bridge", "tun"}, f.Last("Match", "Driver"))
		needsNone := f.explainsItself() || ofOthers || isTunnel(f)
		switch {
		case f.givesAddress():
		case !needsNone:
			p.Warnf(f.at, "%s gives no address to what it matches, and the default of DHCP does not apply beside it; add DHCP=yes or Address=, or DHCP=no if that is intended", f.name)
		case !addressed && f.takesFirstCard() && !lacksDevice(f):
			p.Lockoutf(f.at, "nobody can log in: %s leaves the first card without an address, and no other file gives one", f.name)
		case f.Last("Network", "Gateway") != "" && !f.staysDown():
			p.Warnf(f.at, "%s has a gateway, and gives no address to what it matches", f.name)
		}
		for _, device := range f.devices(masterKeys + " " + stackKeys) {
			used[device] = true
		}
		if seesAll {
			p.lintDeviceNames(f, kinds)
			p.lintShadowed(f, networks)
		}
	}
	for _, f := range files[".netdev"] {
		if seesAll {
			p.lintNetdev(f, networks, used[f.Last("NetDev", "Name")])
		}
		p.lintNetdevSettings(f)
	}
}

// seesAll reports whether the node has no other config, which may have the rest.
func (p *planner) seesAll() bool { return p.Group == "" && len(p.Others) == 0 }

// lintShadowed warns of a file whose cards an earlier one takes by name alone.
func (p *planner) lintShadowed(f networkFile, networks []networkFile) {
	names := f.Words("Match", "Name")
	if len(names) == 0 || strings.ContainsAny(strings.Join(names, ""), "*?[!") {
		return
	}
	for _, earlier := range networks {
		byNameAlone := !slices.ContainsFunc(earlier.Settings, func(s systemdconf.Setting) bool { return s.Section == "Match" && s.Key != "Name" })
		takesAll := !slices.ContainsFunc(names, func(name string) bool { return !earlier.matchesName(name) })
		if earlier.name < f.name && byNameAlone && takesAll {
			p.Warnf(f.at, "%s has no effect: only the first file that matches a card applies, and that is %s", f.name, earlier.name)
			return
		}
	}
}
