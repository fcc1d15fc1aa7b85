package config

import (
	"path"
	"slices"
	"strconv"
	"strings"

	kvconfig "github.com/corebox-os/corebox/pkg/kv/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

func (c cloud) coreOSSection(n *node) {
	c.refuse(n.Take("fleet"), "corebox has no scheduler")
	c.refuse(n.Take("flannel"), "corebox has no overlay network; run flannel in a container")
	if oem := n.Take("oem"); oem != nil {
		c.Warnf(oem.At, "has no effect: nothing reads /etc/oem-release")
	}
	if !c.section(n, "units", "etcd", "etcd2", "update", "locksmith") {
		return
	}
	for _, unit := range c.Items(n.Get("units")) {
		c.unit(unit)
	}
	c.etcd(n.Get("etcd"))
	c.etcd(n.Get("etcd2"))
	c.updateSettings(n.Get("update"), "", "reboot_strategy", "group", "server")
	c.updateSettings(n.Get("locksmith"), "LOCKSMITHD_", "window_start", "window_length", "group")
}

// updateSettings writes keys to CoreOS's update.conf, which package plan translates.
func (c cloud) updateSettings(n *node, prefix string, keys ...string) {
	if !c.section(n, keys...) {
		return
	}
	for _, key := range keys {
		if value := n.Get(key); value != nil {
			name := prefix + strings.Replace(strings.ToUpper(key), "WINDOW", "REBOOT_WINDOW", 1)
			c.file(n.NewScalar("/etc/coreos/update.conf")).Append("append", inline(value, name+"="+strconv.Quote(c.Text(value))+"\n"))
		}
	}
}

// unit translates an entry of coreos.units. coreos-cloudinit ran at every boot, so a
// runtime unit and a start command both amount to something permanent.
func (c cloud) unit(n *node) {
	if !c.section(n, "name", "content", "drop_ins", "command", "enable", "mask", "runtime") || !c.require(n, "name") {
		return
	}
	c.Bool(n.Get("runtime"))
	name := n.Get("name").Text
	if slices.Contains([]string{".network", ".netdev", ".link"}, path.Ext(name)) {
		c.networkUnit(c.out, n, "content", "drop_ins")
		if c.Bool(n.Get("mask")) {
			addLink(c.out, n, "/etc/systemd/network/"+name, "/dev/null")
		}
		return
	}
	unit := findOrAdd(c.out, "systemd.units", "name", n.Get("name")).Set("contents", n.Get("content")).Set("mask", n.Get("mask"))
	for _, dropin := range c.Items(n.Get("drop_ins")) {
		if c.section(dropin, "name", "content") {
			unit.Append("dropins", dropin.NewMap().Set("name", dropin.Get("name")).Set("contents", dropin.Get("content")))
		}
	}
	if c.Bool(n.Get("enable")) {
		unit.Set("enabled", n.Get("enable"))
	}
	switch command := n.Get("command"); c.Text(command) {
	case "", "reload", "try-restart", "reload-or-try-restart": // units start with their config in place
	case "start", "restart", "reload-or-restart":
		if unit.Get("enabled").Value() == "false" { // stopped by an earlier entry
			unit.Take("enabled")
		}
		addLink(c.out, n.Get("name"), "/etc/systemd/system/multi-user.target.wants/"+name, "../"+name)
	case "stop":
		unit.Set("enabled", command.NewScalar("false"))
	default:
		c.Errorf(command.At, "unknown command; use start, stop or restart")
	}
}

// etcd turns etcd's options into a drop-in for kvd, whose own parser checks them.
func (c cloud) etcd(n *node) {
	if !c.Expect(n, document.Map) {
		return
	}
	c.underscores(n)
	for _, old := range [][3]string{ // of etcd 0.4, which listened on all addresses
		{"addr", "advertise_client_urls", "listen_client_urls"},
		{"peer_addr", "initial_advertise_peer_urls", "listen_peer_urls"},
	} {
		address := n.Take(old[0])
		if address != nil {
			port := address.Text[strings.LastIndexByte(address.Text, ':')+1:]
			n.Set(old[1], address.NewScalar("http://"+c.Text(address)))
			if n.Get(old[2]) == nil {
				n.Set(old[2], address.NewScalar("http://0.0.0.0:"+port))
			}
		}
	}
	// etcd2.service's defaults. Those of kvd.service suit a cluster of one.
	text := "[Service]\nEnvironment=KVD_NAME=%m KVD_INITIAL_CLUSTER_TOKEN=etcd-cluster\n"
	options := kvconfig.Options()
	for _, value := range n.Children {
		i := slices.IndexFunc(options, func(o kvconfig.Option) bool { return o.Name == strings.ReplaceAll(value.Name, "_", "-") })
		switch {
		case i < 0:
			c.Errorf(value.At, "kvd has no such option; see 'kvd --help'")
		case value.Empty():
		case value.Name == "data_dir" || value.Name == "wal_dir":
			c.refuse(value, "kvd can write only to /var/lib/kvd")
		case options[i].Moot != "":
			c.Warnf(value.At, "has no effect: %s", options[i].Moot)
		default:
			if err := options[i].Set(c.Text(value)); err != nil {
				c.Errorf(value.At, "%v", err)
			}
			// %H and %m stay specifiers, as they were on CoreOS.
			escaped := strings.NewReplacer("%H", "%H", "%m", "%m", "%", "%%").Replace(value.Text)
			text += "Environment=" + strconv.Quote("KVD_"+strings.ToUpper(value.Name)+"="+escaped) + "\n"
		}
	}
	addFile(c.out, n, "/etc/systemd/system/kvd.service.d/20-cloudinit.conf", text)
}
