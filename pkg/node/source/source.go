//go:build !client

// Package source finds the config that a node was started with: on the kernel command line,
// in firmware, on a drive, or in a cloud's metadata service.
package source

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/internal/fetch"
	"github.com/corebox-os/corebox/pkg/node/internal/guestrpc"
	"github.com/corebox-os/corebox/pkg/node/internal/network"
)

// Network returns the network that the source describes, or nil.
func (d Data) Network(report *document.Report) *network.Config {
	if d.network == nil {
		return nil
	}
	return d.network(report)
}

// HasNetwork reports whether the source describes a network, rightly or not.
func (d Data) HasNetwork() bool { return d.network != nil }

// setNetwork stores a description in YAML or JSON, unless it is empty.
func (d *Data) setNetwork(name string, text []byte, read func(*document.Node, *document.Report) *network.Config) {
	if len(bytes.TrimSpace(text)) > 0 {
		d.network = func(report *document.Report) *network.Config {
			return read(document.ParseLastWins(name, document.Normalize(text), report), report)
		}
	}
}

// A Host is where to look.
type Host struct {
	Root        fs.FS                // has proc, sys and run
	Drives      func() (Data, error) // see the function Drives
	MetadataURL string               // without a trailing slash
	Client      fetch.Client

	// IPv6MetadataURLs returns where OpenStack's service is for a node without IPv4: one URL for each
	// card that is up. It may be nil.
	IPv6MetadataURLs func() []string

	// GuestInfo returns a setting of a VMware VM, or "". If nil, there is none.
	GuestInfo func(name string) (string, error)
	// AzureDisc returns Azure's ovf-env.xml, or nil; see the function AzureDisc. It may be nil.
	AzureDisc     func(context.Context) ([]byte, error)
	WireServerURL string // of Azure, without a trailing slash
}

// Find returns the first source that is present. One that is present and cannot be read is
// an error: the node must not come up as if it had no config.
func (h Host) Find(ctx context.Context) (Data, error) {
	data, err := h.find(ctx)
	if data.isCarried() && h.hasKeysOfState() { // the owner cannot take a revoked key out of the installer's seed
		data.Keys = nil
	}
	return data, err
}

func (h Host) find(ctx context.Context) (Data, error) {
	if url := h.Parameter("corebox.config.url", "ignition.config.url", "cloud-config-url"); url != "" {
		text, err := h.Client.Do(ctx, http.MethodGet, config.Request{URL: url, Limit: document.MaxSize})
		return Data{Name: "config.url", Config: text}, err
	}
	for _, s := range [][2]string{
		{"fw_cfg", "sys/firmware/qemu_fw_cfg/by_name/opt/com.coreos/config/raw"},
		{"fw_cfg", "sys/firmware/qemu_fw_cfg/by_name/opt/org.flatcar-linux/config/raw"},
		{"corebox.config", "run/credentials/@system/corebox.config"},
	} {
		if text, err := readOptional(h.Root, s[1]); text != nil || err != nil {
			return Data{Name: s[0], Config: text}, err
		}
	}
	var warnings []string
	if h.GuestInfo != nil && h.onVMware() {
		if data, err := h.Drives(); data.isCarried() { // guestinfo was written for the old system
			return data, err
		}
		data, err := h.guestInfo()
		if errors.Is(err, guestrpc.ErrUnavailable) { // the config may well be on a drive
			warnings = append(warnings, err.Error())
		} else if data.Name != "" || err != nil {
			return data, err
		}
		warnings = append(warnings, data.Warnings...)
	}
	data, err := h.Drives()
	if data.isCarried() { // the cloud may still list keys that the owner has long removed
		return data, err
	}
	if h.on("digitalocean") {
		data.Vendor = nil // as from its metadata service
	}
	if data.Name == "" && err == nil {
		data, err = h.noCloud(ctx)
	}
	if p := h.platform(); p != nil && data.Name == "" && err == nil {
		data, err = h.metadata(ctx, p)
	}
	if p := h.platform(); p != nil && path.Dir(data.Name) == installedLabel && err == nil {
		h.addCloudLogins(ctx, p, &data)
	}
	data.Warnings = append(warnings, data.Warnings...)
	return data, err
}

// Parameter returns the value of the last kernel parameter with one of the names.
func (h Host) Parameter(names ...string) (value string) {
	for word := range strings.FieldsSeq(h.line("proc/cmdline")) {
		for _, name := range names {
			if rest, ok := strings.CutPrefix(strings.ReplaceAll(word, `"`, ""), name+"="); ok {
				value = rest
			}
		}
	}
	return value
}

// line returns the text of a kernel file, or "" if this host has none.
func (h Host) line(name string) string {
	text, _ := fs.ReadFile(h.Root, name)
	return strings.TrimSpace(string(text))
}

// readOptional returns nil for a file that does not exist.
func readOptional(files fs.FS, name string) ([]byte, error) {
	f, err := files.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	text, err := config.ReadAll(f, document.MaxSize)
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", name, err)
	}
	return text, nil
}

// takeMetadata takes the host name and the keys, under the names of any platform.
func (d *Data) takeMetadata(root *document.Node) {
	for _, key := range []string{"hostname", "local-hostname"} {
		if n := root.Get(key); n != nil {
			d.Hostname = n.Value()
		}
	}
	d.addKeys(root.Get("public-keys"))
	d.addKeys(root.Get("public_keys"))
}

func parse(name string, text []byte) (*document.Node, error) {
	var report document.Report
	root := document.Parse(name, document.Normalize(text), &report)
	if report.Failed() {
		return nil, errors.New(strings.TrimSpace(report.String()))
	}
	return root, nil
}

// addKeys takes keys from a string, a list or a map.
func (d *Data) addKeys(n *document.Node) {
	if n == nil {
		return
	}
	d.Keys = append(d.Keys, Lines(n.Text)...)
	for _, child := range n.Children {
		d.addKeys(child)
	}
}
