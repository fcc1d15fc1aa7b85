package boot

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/kmod"
)

// aliasList has a line for each driver of the initramfs: the modules to load in this order, a
// tab, and the patterns of the devices that it drives.
const aliasList = "/etc/modules.alias"

// A coldplug finds the drivers of the storage controllers that the host has. All of them are
// loaded before a disk is chosen, because any of them may have a copy of the boot disk.
type coldplug struct {
	sys     string // the mount point of sysfs
	aliases string // the text of aliasList
	seen    map[string]bool
}

// next returns the modules for the devices that have appeared since the last call.
func (c *coldplug) next() (modules []string) {
	var devices []string
	for _, bus := range []string{"pci", "virtio", "scsi", "vmbus", "xen"} {
		dir := filepath.Join(c.sys, "bus", bus, "devices")
		entries, _ := os.ReadDir(dir) // a bus may come with a driver
		for _, entry := range entries {
			file := filepath.Join(dir, entry.Name(), "modalias")
			if c.seen[file] {
				continue
			}
			c.seen[file] = true
			if alias, err := os.ReadFile(file); err == nil {
				devices = append(devices, strings.TrimSpace(string(alias)))
			}
		}
	}
	for line := range strings.Lines(c.aliases) {
		files, patterns, _ := strings.Cut(line, "\t")
		if len(devices) > 0 && matchesAny(patterns, devices) {
			modules = append(modules, strings.Fields(files)...)
		}
	}
	return modules
}

func matchesAny(patterns string, devices []string) bool {
	for pattern := range strings.FieldsSeq(patterns) {
		if slices.ContainsFunc(devices, func(device string) bool { return kmod.Match(pattern, device) }) {
			return true
		}
	}
	return false
}

// loadPresent loads drivers until none brings a device that needs another.
func (b *boot) loadPresent(c *coldplug) {
	for modules := c.next(); len(modules) > 0; modules = c.next() {
		for _, module := range modules {
			if i := slices.Index(b.drivers, module); i >= 0 {
				b.drivers = slices.Delete(b.drivers, i, i+1)
				b.loadModule(module)
			}
		}
	}
}
