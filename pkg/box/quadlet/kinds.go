package quadlet

import (
	"cmp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/box/commandline"
)

const box = "/usr/bin/box"

// A kind is what files of one extension describe.
type kind struct {
	section string
	name    string   // the key that names what is made
	options []option // keys that are options of box, in the order in which they are given
	keys    string   // keys that make looks at, or that restrictions limits to what has no effect
	make    func(*draft)
}

// An option is a key that box has too. A flag that ends in "=" is joined with the value.
type option struct {
	key, flag string
	read      func(d *draft, key string) []line // nil for a boolean
}

func kinds() map[string]kind {
	one, each, arguments, pairs := (*draft).one, (*draft).each, (*draft).arguments, (*draft).pairs
	return map[string]kind{
		"container": {"Container", "ContainerName", containerOptions(), containerKeys, container},
		"volume": {"Volume", "VolumeName", []option{{"Driver", "--driver", one}, {"Label", "--label", pairs}},
			"Device Type Options Copy", volume},
		"network": {"Network", "NetworkName", []option{
			{"Driver", "--driver", one}, {"Subnet", "--subnet", each}, {"Gateway", "--gateway", each}, {"IPRange", "--ip-range", each},
			{"IPv6", "--ipv6", nil}, {"Internal", "--internal", nil}, {"Label", "--label", pairs},
		}, "IPAMDriver Options InterfaceName NetworkDeleteOnStop DisableDNS", network},
		"image": {"Image", "ImageTag", []option{{"AllTags", "--all-tags", nil}},
			"Image OS Arch Variant AuthFile Policy TLSVerify Retry RetryDelay", image},
		"build": {"Build", "ImageTag", []option{
			{"ImageTag", "--tag", each}, {"Target", "--target", one}, {"Label", "--label", pairs}, {"BuildArg", "--build-arg", pairs},
			{"Secret", "--secret", arguments}, {"Network", "--network", each}, {"ForceRM", "--force-rm", nil},
		}, "File SetWorkingDirectory OS Arch Variant Pull AuthFile TLSVerify Retry RetryDelay", build},
	}
}

func (k kind) has(key string) bool {
	others := append(strings.Fields(k.keys), k.name, "ServiceName", "PodmanArgs")
	return slices.Contains(others, key) || slices.ContainsFunc(k.options, func(o option) bool { return o.key == key })
}

// Extensions are those of the files that Convert takes.
var Extensions = []string{".build", ".container", ".image", ".network", ".volume"}

// Unsupported are the extensions of podman's other files, which Convert refuses.
var Unsupported = []string{".artifact", ".kube", ".pod"}

// add adds the options of a kind that the file sets.
func (d *draft) add(options []option) {
	for _, o := range options {
		if o.read == nil {
			if d.yes(o.key) {
				d.option(o.flag)
			}
			continue
		}
		for _, l := range o.read(d, o.key) {
			if strings.HasSuffix(o.flag, "=") {
				d.option(o.flag + l.value)
			} else {
				d.option(o.flag, l.value)
			}
		}
	}
}

// podmanArgs returns the words of PodmanArgs=, and warns of those that a verb of box lacks.
func (d *draft) podmanArgs(verb ...string) []line {
	for _, l := range d.all(d.section, "PodmanArgs") {
		if _, err := commandline.Parse("box", slices.Concat(verb, values(d.words(withEscapes, l)))); err != nil {
			d.warn(l, "PodmanArgs= will not work: %v", err)
		}
	}
	return d.arguments("PodmanArgs")
}

// create makes a volume or a network. As in podman, one that exists stays as it is: what counts
// is that it exists afterwards.
func (d *draft) create(noun, field string) {
	name := objectName(d.File)
	more := values(d.podmanArgs(noun, "create"))
	d.own = append(d.own, "Type=oneshot", "RemainAfterExit=yes", "SyslogIdentifier=%N")
	d.exec("ExecStartPre", slices.Concat([]string{"-" + box, noun, "create"}, d.options, more, []string{name})...)
	d.exec("ExecStart", box, noun, "inspect", "--format", "{{."+field+"}}", name)
}

func volume(d *draft) {
	fileSystem, device, options := d.last(d.section, "Type"), d.last(d.section, "Device"), d.last(d.section, "Options")
	isBind := slices.ContainsFunc(strings.Split(options.value, ","), among("bind", "rbind"))
	if fileSystem.value == "bind" {
		d.awaitMount(device.value)
		if !isBind {
			options.value = strings.TrimSuffix("bind,"+options.value, ",")
		}
	}
	switch {
	case device.value == "" && fileSystem.value != "":
		d.warn(fileSystem, "podman would refuse Type= without Device=")
	case device.value == "" && options.value != "":
		d.warn(options, "the volume cannot be created: Options= needs Device= and Type=")
	case device.value != "" && fileSystem.value == "" && !isBind:
		d.warn(device, "the volume cannot be created: Device= needs Type=, or Options=bind")
	}
	for _, setting := range []string{"type=" + fileSystem.value, "device=" + device.value, "o=" + options.value} {
		if _, value, _ := strings.Cut(setting, "="); value != "" {
			d.option("--opt", setting)
		}
	}
	d.create("volume", "Name")
}

func network(d *draft) {
	subnets := len(d.each("Subnet"))
	for _, key := range []string{"Gateway", "IPRange"} {
		if lines := d.each(key); len(lines) > subnets {
			d.fail(lines[subnets], "each %s= needs a Subnet=", key)
		}
	}
	for _, l := range d.pairs("Options") {
		d.driverOptions(l)
	}
	if name := d.value("InterfaceName"); name != "" && d.value("Driver") == "macvlan" {
		d.option("--opt", "parent="+name)
	} else if name != "" {
		d.option("--opt", "com.docker.network.bridge.name="+name)
	}
	d.create("network", "ID")
	if d.yes("NetworkDeleteOnStop") {
		d.exec("ExecStopPost", box, "network", "rm", objectName(d.File))
	}
}

// driverOptions translates Options= of a network from podman's names to Docker's.
func (d *draft) driverOptions(l line) {
	for option := range strings.SplitSeq(l.value, ",") {
		key, value, _ := strings.Cut(option, "=")
		switch {
		case option == "", option == "isolate", option == "isolate=true", option == "isolate=strict": // networks always are
			continue
		case key == "mtu":
			option = "com.docker.network.driver.mtu=" + value
		case key == "mode" && d.value("Driver") == "macvlan":
			option = "macvlan_mode=" + value
		case option == "mode=managed": // bridges always are
			continue
		case key != "parent" && key != "macvlan_mode" && !strings.HasPrefix(key, "com.docker.network."):
			d.fail(l, "cannot use Options=%s: use mtu, mode and parent for macvlan, or one of Docker's options", option)
		}
		d.option("--opt", option)
	}
}

// platform is --platform, from OS, Arch and Variant.
func (d *draft) platform() {
	system, arch, variant := d.value("OS"), d.value("Arch"), d.last(d.section, "Variant")
	if arch == "" && variant.value != "" {
		d.warn(variant, "Variant= is ignored without Arch=")
		variant.value = ""
	}
	if system != "" || arch != "" {
		d.option("--platform", strings.TrimRight(cmp.Or(system, "linux")+"/"+arch+"/"+variant.value, "/"))
	}
}

func image(d *draft) {
	name := imageName(d.required("Image").value)
	d.platform()
	more := values(d.podmanArgs("pull"))
	d.own = append(d.own, "Type=oneshot", "RemainAfterExit=yes", "SyslogIdentifier=%N")
	d.exec("ExecStart", slices.Concat(d.client(), []string{"pull"}, d.options, more, []string{name})...)
	if tag := d.value("ImageTag"); tag != "" {
		d.exec("ExecStart", box, "tag", name, tag)
	}
}

// imageName removes podman's name for the transport from a registry.
func imageName(value string) string { return strings.TrimPrefix(value, "docker://") }

func (d *draft) required(key string) line {
	l := d.last(d.section, key)
	if l.value == "" {
		d.fail(l, "%s= is missing", key)
	}
	return l
}
