// Package live holds what the parts of a live boot agree on: the names of its files and kernel
// parameters, and the manifest in the initramfs. Package liveimage writes them, init reads them,
// and the rest of the node asks whether it is live. See docs/adr/0058-live-boot.md.
package live

import (
	"crypto/sha256"
	"fmt"
	"os"
)

// Dir exists on a live node and on no other. It holds Root, Tree, UKI and Manifest's file, and
// Config if the ISO has one. Units have conditions on it.
const Dir = "/run/corebox/live"

// The names of files: in Dir, on the ISO, and for the first three on a boot server.
const (
	Root         = "root.erofs"
	Tree         = "root.verity"
	UKI          = "corebox.efi" // the release's own, which the installer needs
	Config       = "config"
	MediumID     = "medium" // holds what follows FromISO
	ManifestName = "manifest"
)

// Files of the live image's initramfs. The lists of modules are written like /etc/modules.
const (
	ManifestFile   = "/etc/live"
	RootModules    = "/etc/live-modules"
	NetworkModules = "/etc/live-network-modules"
)

// Kernel parameters.
const (
	SourceParameter  = "corebox.live" // an http URL, FromDHCP, or FromISO and an ID
	CardParameter    = "BOOTIF"       // as PXELINUX writes it
	InstallParameter = "corebox.install"
	ReportParameter  = "corebox.install.report"
)

// Values of SourceParameter.
const (
	FromDHCP = "dhcp"
	FromISO  = "iso:"
	// FromInitramfs is for `nodectl install`, whose initramfs has files for /run below CarriedDir.
	FromInitramfs = "initramfs"
)

// The directories of a boot with FromInitramfs. ESPDir has the seed of both the live node and the one that it installs.
const (
	CarriedDir = "/carried"
	ESPDir     = Dir + "/esp"
)

// Label is the volume ID of the ISO.
const Label = "COREBOX_LIVE"

// Notice is what a live node tells the people who use it.
const Notice = "This is a live node. It runs from memory, nothing persists, and it does not update."

// Active reports whether this host is a live node.
func Active() bool {
	_, err := os.Stat(Dir)
	return err == nil
}

// A Manifest describes the files that a live image needs. The root hash is not part of it, but
// on the kernel command line, as in every boot.
type Manifest struct {
	Version  string
	RootSize int64
	UKISize  int64
	UKISum   [sha256.Size]byte
}

const manifestFormat = "version %s\nroot %d\nuki %d %x\n"

// Encode returns the text of ManifestFile.
func (m Manifest) Encode() []byte {
	return fmt.Appendf(nil, manifestFormat, m.Version, m.RootSize, m.UKISize, m.UKISum)
}

// ReadManifest reads a file that Encode wrote.
func ReadManifest(path string) (Manifest, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return Manifest{}, err
	}
	var m Manifest
	var sum []byte
	_, err = fmt.Sscanf(string(text), manifestFormat, &m.Version, &m.RootSize, &m.UKISize, &sum)
	if err != nil || len(sum) != sha256.Size {
		return Manifest{}, fmt.Errorf("cannot read %s: it is not the manifest of a live image", path)
	}
	m.UKISum = [sha256.Size]byte(sum)
	return m, nil
}

// Installed is an attribute bit of STATE's partition. It says that a live node has written the
// disk, and that the installed node keeps that one's DHCP client ID.
const Installed = 1 << 49
