package quadlet

import (
	"slices"
	"strings"
)

// networks attaches the container. Each network gets the aliases: box would give --network-alias only to the first.
func (d *draft) networks() {
	aliases := d.each("NetworkAlias")
	hasOwnNetwork := false
	for _, l := range d.each("Network") {
		name, rest, _ := strings.Cut(l.value, ":")
		switch {
		case name == "container":
			d.option("--network", l.value)
			continue
		case strings.HasSuffix(name, ".container") && rest == "":
			d.option("--network", "container:"+d.object(l, name, "container"))
			continue
		case strings.HasSuffix(name, ".container"):
			d.fail(l, "Network=%s cannot have options", name)
		case among("pasta", "slirp4netns", "private", "ns")(name):
			d.fail(l, "Network=%s is not supported: use host, none, bridge or the name of a network", l.value)
		case name == "podman": // its default network
			name = "bridge"
		}
		name = d.object(l, name, "network")
		options := d.networkOptions(l, rest)
		if !among("bridge", "default", "host", "none")(name) {
			hasOwnNetwork = true
			for _, alias := range aliases {
				options = append(options, "alias="+alias.value)
			}
		} else if len(options) > 0 {
			d.warn(l, "the network %s has no aliases or fixed addresses; use a .network file", name)
		}
		if len(options) > 0 {
			name = "name=" + name + "," + strings.Join(options, ",")
		}
		d.option("--network", name)
	}
	if !hasOwnNetwork {
		d.withoutOwnNetwork(aliases)
	}
}

func (d *draft) withoutOwnNetwork(aliases []line) {
	inArguments := slices.ContainsFunc(d.arguments("PodmanArgs"), func(l line) bool { return strings.HasPrefix(l.value, "--net") })
	if inArguments {
		for _, l := range aliases {
			d.option("--network-alias", l.value)
		}
		return
	}
	for _, l := range aliases {
		d.warn(l, "NetworkAlias= is ignored: it needs a network with DNS, such as that of a .network file")
	}
	for _, l := range slices.Concat(d.one("IP"), d.one("IP6")) {
		d.warn(l, "the container will not start: %s= needs a network with Subnet=, from a .network file", l.key)
	}
}

// networkOptions translates podman's options of a network attachment, such as ip=10.0.0.2,alias=db.
func (d *draft) networkOptions(l line, text string) (options []string) {
	for option := range strings.SplitSeq(text, ",") {
		switch key, value, _ := strings.Cut(option, "="); key {
		case "":
		case "ip", "ip6", "alias", "mac-address", "link-local-ip", "driver-opt", "gw-priority":
			options = append(options, option)
		case "mac":
			options = append(options, "mac-address="+value)
		case "interface_name":
			options = append(options, "driver-opt=com.docker.network.endpoint.ifname="+value)
		default:
			d.fail(l, "Network=%s is not supported: the options are ip, ip6, mac, alias and interface_name", l.value)
		}
	}
	return options
}

// hosts fills /etc/hosts, which under podman also has two names for the node.
func (d *draft) hosts() {
	for _, l := range d.each("AddHost") {
		names, address, hasAddress := strings.Cut(l.value, ":")
		if !hasAddress || strings.Contains(names, "=") { // a variable, or Docker's NAME=ADDRESS
			d.option("--add-host", l.value)
			continue
		}
		for name := range strings.SplitSeq(names, ";") {
			d.option("--add-host", name+":"+address)
		}
	}
	hasNoOwnHosts := func(network string) bool { return network == "none" || strings.HasPrefix(network, "container:") }
	if slices.ContainsFunc(d.given("--network", "--net"), hasNoOwnHosts) {
		return
	}
	for _, name := range []string{"host.containers.internal", "host.docker.internal"} {
		isSet := func(entry string) bool {
			return strings.HasPrefix(entry, name+":") || strings.HasPrefix(entry, name+"=")
		}
		if !slices.ContainsFunc(d.given("--add-host"), isSet) {
			d.option("--add-host", name+":host-gateway")
		}
	}
}
