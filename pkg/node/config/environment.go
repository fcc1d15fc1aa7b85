package config

import (
	"bytes"
	"net/netip"
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/node/internal/network"
	"github.com/corebox-os/corebox/pkg/node/internal/systemdconf"
)

// EnvironmentFile has the node's addresses on Flatcar.
const EnvironmentFile = "/etc/environment"

// An AddressVariable is a line for EnvironmentFile.
type AddressVariable struct {
	Name, Value string
	Err         error // why there is no Value: many cloud servers have no private address
	Used        bool  // the config names the variable
	Required    bool  // the config is to be refused without it
}

// addressVariables returns the variables if the config names one, or if a unit reads the file
// and the config does not write it.
func (l *loader) addressVariables(c *Config) []AddressVariable {
	variables := []AddressVariable{{Name: "COREOS_PRIVATE_IPV4"}, {Name: "COREOS_PUBLIC_IPV4"}}
	texts := c.texts()
	mentions := func(text string) bool {
		return slices.ContainsFunc(texts, func(data []byte) bool { return bytes.Contains(data, []byte(text)) })
	}
	_, writesFile := c.Contents[EnvironmentFile]
	wanted := !writesFile && mentions("EnvironmentFile="+EnvironmentFile+"\n")
	for i, v := range variables {
		variables[i].Used = mentions(v.Name)
		variables[i].Required = variables[i].Used && l.hasCloudConfig
		wanted = wanted || variables[i].Used
	}
	if !wanted {
		return nil
	}
	static := c.staticAddresses()
	for i := range variables {
		v, public := &variables[i], i == 1
		fitting := slices.IndexFunc(static, func(a netip.Addr) bool { return a.IsPrivate() != public })
		switch {
		case len(static) > 0 && !l.hasCloudConfig:
			v.Value = static[max(fitting, 0)].String()
		case l.Address == nil || l.Failed():
			v.Value = placeholder
		default:
			v.Value, v.Err = l.Address(public)
		}
	}
	return variables
}

// texts returns the config's units, drop-ins and small files, but for EnvironmentFile.
func (c *Config) texts() (texts [][]byte) {
	const maxText = 1 << 20
	add := func(text *string) {
		if text != nil {
			texts = append(texts, []byte(*text+"\n"))
		}
	}
	for _, u := range c.Systemd.Units {
		add(u.Contents)
		for _, dropIn := range u.Dropins {
			add(dropIn.Contents)
		}
	}
	for _, f := range c.Storage.Files {
		if f.Path != EnvironmentFile && len(c.Contents[f.Path])+len(c.Appended[f.Path]) <= maxText {
			add(new(string(c.Contents[f.Path]) + string(c.Appended[f.Path])))
		}
	}
	return texts
}

// staticAddresses returns the IPv4 addresses that the config gives to a card with a gateway. At the
// first boot the node does not have those yet, and may have a lease that it will give up.
func (c *Config) staticAddresses() (addresses []netip.Addr) {
	for _, f := range c.Storage.Files {
		if path.Dir(f.Path)+"/" != network.Dir || path.Ext(f.Path) != ".network" {
			continue
		}
		all := systemdconf.Parse(c.Contents[f.Path])
		if all.Last("Network", "Gateway")+all.Last("Route", "Gateway") == "" {
			continue
		}
		for _, value := range slices.Concat(all.Values("Network", "Address"), all.Values("Address", "Address")) {
			if prefix, err := netip.ParsePrefix(value); err == nil && prefix.Addr().Is4() {
				addresses = append(addresses, prefix.Addr())
			}
		}
	}
	return addresses
}
