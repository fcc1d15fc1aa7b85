package config

import (
	"bytes"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// SplitVendorData undoes WithVendorData. Any other document is user data alone.
func SplitVendorData(text []byte) (user, vendor []byte) {
	firstLine, _, _ := bytes.Cut(text, []byte("\n"))
	_, boundary, _ := bytes.Cut(firstLine, []byte("boundary="))
	parts := bytes.Split(text, append([]byte("\n--"), boundary...))
	const count = 4 // the header, two parts, and the end
	if len(parts) != count || !bytes.Contains(parts[1], []byte(vendorHeader)) {
		return text, nil
	}
	_, vendor, _ = bytes.Cut(parts[1], []byte("\n\n"))
	_, user, _ = bytes.Cut(parts[2], []byte("\n\n"))
	return user, vendor
}

// A Scope is how much a document of user data or vendor data says.
type Scope int

// The scopes, each of which says more than the one before.
const (
	ScopeNothing   Scope = iota // blank, or a cloud-config without keys, which some platforms send instead
	ScopeLogin                  // a cloud-config for the default user's login and the host name
	ScopeGenerated              // that, as Proxmox generates it from a VM's Cloud-Init tab
	ScopeConfig
)

// ScopeOf returns ScopeConfig for what it cannot read.
func ScopeOf(text []byte) Scope {
	const loginKeys = "hostname fqdn manage_etc_hosts user users disable_root password chpasswd ssh_authorized_keys package_upgrade"
	text, err := unwrap(text)
	text = document.Normalize(text)
	if err == nil && len(bytes.TrimSpace(text)) == 0 {
		return ScopeNothing
	}
	if formatOf(text) != formatCloudConfig {
		return ScopeConfig
	}
	var report document.Report
	root := document.Parse("", text, &report)
	isOtherKey := func(n *node) bool { return !slices.Contains(strings.Fields(loginKeys), n.Name) }
	isOtherUser := func(n *node) bool { return n.Text != "default" }
	switch {
	case report.Failed():
		return ScopeConfig
	case root.Empty():
		return ScopeNothing
	case slices.ContainsFunc(root.Children, isOtherKey), slices.ContainsFunc(names(root.Get("users")), isOtherUser):
		return ScopeConfig
	case root.Get("hostname") != nil && root.Get("manage_etc_hosts") != nil:
		return ScopeGenerated
	}
	return ScopeLogin
}
