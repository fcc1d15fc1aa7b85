//go:build !client

package source

import (
	"bytes"
	"compress/gzip"
	"encoding/xml"
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/internal/network"
)

func (h Host) onVMware() bool {
	if given := h.Parameter("ignition.platform.id"); given != "" {
		return given == "vmware"
	}
	return strings.HasPrefix(h.dmi("sys_vendor"), "VMware")
}

// A guestInfo reads a VM's settings until the first error.
type guestInfo struct {
	lookup func(name string) (string, error)
	ovf    map[string]string // properties of an appliance, for what the VM does not set itself
	err    error
}

func (g *guestInfo) get(name string) string {
	if g.err != nil {
		return ""
	}
	var value string
	value, g.err = g.lookup("guestinfo." + name)
	value = strings.TrimSpace(value)
	if value == "" || value == "---" { // a setting cannot be deleted, so cloud-init writes this
		return g.ovf["guestinfo."+name]
	}
	return value
}

// decoded returns a setting that may have a second one for its encoding.
func (g *guestInfo) decoded(name string) (data []byte) {
	text := g.get(name)
	if text == "" {
		return nil
	}
	encoding := g.get(name + ".encoding")
	if g.err == nil {
		data, g.err = decode("guestinfo."+name, text, encoding)
	}
	return data
}

func decode(what, text, encoding string) ([]byte, error) {
	switch encoding {
	case "":
		return []byte(text), nil
	case "b64", "base64":
		return fromBase64(what, text)
	case "gz+b64", "gz+base64", "gzip+b64", "gzip+base64":
		compressed, err := fromBase64(what, text)
		if err != nil {
			return nil, err
		}
		r, err := gzip.NewReader(bytes.NewReader(compressed))
		if err != nil {
			return nil, fmt.Errorf("cannot decompress %s: %w", what, err)
		}
		data, err := config.ReadAll(r, document.MaxSize)
		if err != nil {
			return nil, fmt.Errorf("cannot decompress %s: %w", what, err)
		}
		return data, nil
	}
	return nil, fmt.Errorf("cannot decode %s: unknown encoding %.40q; use base64 or gzip+base64", what, encoding)
}

func ovfProperties(text string) (map[string]string, error) {
	var environment struct {
		Properties []struct {
			Key   string `xml:"key,attr"`
			Value string `xml:"value,attr"`
		} `xml:"PropertySection>Property"`
	}
	if err := xml.Unmarshal([]byte(text), &environment); err != nil {
		return nil, fmt.Errorf("cannot read guestinfo.ovfEnv: %w", err)
	}
	properties := map[string]string{}
	for _, p := range environment.Properties {
		properties[p.Key] = strings.TrimSpace(p.Value)
	}
	return properties, nil
}

// guestInfo reads the settings that Ignition, coreos-cloudinit and cloud-init know. The result
// has no name if the VM has none of them.
func (h Host) guestInfo() (Data, error) {
	g := &guestInfo{lookup: h.GuestInfo}
	if text := g.get("ovfEnv"); text != "" {
		g.ovf, g.err = ovfProperties(text)
	}
	var data Data
	for _, name := range []string{"ignition.config.data", "coreos.config.data", "userdata"} {
		if text := g.decoded(name); text != nil {
			data.Name, data.Config = "guestinfo/"+name, text
			break
		}
	}
	if url := g.get("ignition.config.url"); url != "" && data.Name == "" {
		data.Name, data.Config = "guestinfo/ignition.config.url", []byte("#include\n"+url+"\n")
	}
	data.Vendor = g.decoded("vendordata")
	metadata := g.decoded("metadata")
	for _, name := range []string{"afterburn.initrd.network-kargs", "interface.0.ip.0.address"} {
		if g.get(name) != "" {
			data.Warnings = append(data.Warnings, "guestinfo."+name+" is not supported and was not applied; describe the network in guestinfo.metadata or in the config")
		}
	}
	if g.err != nil {
		return Data{}, g.err
	}
	if data.Name == "" && len(metadata)+len(data.Vendor) > 0 {
		data.Name = "guestinfo/userdata"
	}
	return data, data.readVMwareMetadata(metadata)
}

func (d *Data) readVMwareMetadata(text []byte) error {
	root, err := parse("guestinfo/metadata", text)
	if err != nil {
		return err
	}
	d.takeMetadata(root)
	d.instance = instanceIn(byGuestInfo, root)
	for _, key := range []string{"public-keys-data", "public_keys_data"} {
		d.addKeys(root.Get(key))
	}
	switch described := root.Get("network"); {
	case described == nil:
	case described.Kind == document.Map:
		d.network = func(report *document.Report) *network.Config { return network.FromCloudInit(described, report) }
	default:
		d.network = func(report *document.Report) *network.Config {
			text, err := decode("the network", described.Text, root.Get("network.encoding").Value())
			if err != nil {
				report.Errorf(described.At, "%v", err)
			}
			return network.FromCloudInit(document.ParseLastWins("guestinfo/metadata[network]", document.Normalize(text), report), report)
		}
	}
	return nil
}
