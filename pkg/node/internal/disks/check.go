// Package disks carries out storage.disks and storage.filesystems, on disks other than the
// boot disk. Survey decides everything before Apply writes anything, and both can be run
// again after a power cut.
package disks

import (
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// Check reports what cannot be carried out on any node.
func Check(c *config.Config, report *document.Report) {
	device := func(at document.Position, name string) {
		if lower := strings.ToLower(name); strings.Contains(lower, "coreos-boot-disk") || strings.HasSuffix(lower, "label/root") ||
			strings.HasSuffix(lower, "label/oem") || strings.HasSuffix(name, "label/STATE") {
			report.Errorf(at, "not supported: the boot disk has a fixed layout, in which /var takes the free space; use another disk")
		}
	}
	for i, d := range c.Storage.Disks {
		device(c.At("storage.disks.%d.device", i), d.Device)
		for j, p := range d.Partitions {
			if value(p.Resize) {
				report.Errorf(c.At("storage.disks.%d.partitions.%d.resize", i, j), "not supported: resizing partitions")
			}
			if start, size := value(p.StartMiB), value(p.SizeMiB); min(start, size) < 0 || max(start, size) > 1<<40 {
				report.Errorf(c.At("storage.disks.%d.partitions.%d", i, j), "the start or the size is out of range")
			}
		}
	}
	for i, f := range c.Storage.Filesystems {
		at := func(field string) document.Position { return c.At("storage.filesystems.%d.%s", i, field) }
		device(at("device"), f.Device)
		if format := value(f.Format); format != "ext4" && format != "swap" {
			report.Errorf(at("format"), "not supported: only ext4 and swap can be created; mount an existing filesystem with /etc/fstab")
		} else if format == "swap" && f.Path != nil {
			report.Errorf(at("path"), "swap has no mount point")
		}
		if len(f.Options) > 0 {
			report.Errorf(at("options"), "not supported: mkfs options; label and uuid have keys of their own")
		}
		if _, err := gpt.ParseGUID(value(f.UUID)); value(f.UUID) != "" && err != nil {
			report.Errorf(at("uuid"), "expected a UUID")
		}
	}
}
