package takeover

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// This file looks into the operator's config, for what the live system does not try.

func (r Request) config() *config.Config {
	if r.Config == nil {
		return new(config.Config)
	}
	return config.Load("config", r.Config, config.Options{}, new(document.Report)) // the command has checked it
}

func (r Request) writes(file string) bool {
	return slices.ContainsFunc(r.config().Storage.Files, func(f types.File) bool { return f.Path == file })
}

// NamesCluster reports whether the config has the node start or join a cluster by itself.
func (r Request) NamesCluster() bool { return r.writes("/etc/corebox/cluster.conf") }

// setsUpDisks reports whether the config has plans of its own for any disk.
func (r Request) setsUpDisks() bool {
	c := r.config()
	return c.Mirror != nil || len(c.Storage.Disks)+len(c.Storage.Filesystems)+len(c.Storage.Raid)+len(c.Storage.Luks) > 0
}

// configDisks returns the whole disks that the config names.
func (r Request) configDisks() (devices []string) {
	c := r.config()
	for _, d := range c.Storage.Disks {
		if d.Device != config.BootDisk {
			devices = append(devices, d.Device)
		}
	}
	if c.Mirror != nil {
		for _, d := range c.Mirror.Disks {
			devices = append(devices, d.Device)
		}
	}
	return devices
}

// checkDeviceNames refuses names that another kernel may give to another disk.
func (r Request) checkDeviceNames() error {
	devices, storage := r.configDisks(), r.config().Storage
	for _, filesystem := range storage.Filesystems {
		devices = append(devices, filesystem.Device)
	}
	for _, array := range storage.Raid {
		for _, member := range array.Devices {
			devices = append(devices, string(member))
		}
	}
	for _, volume := range storage.Luks {
		if volume.Device != nil {
			devices = append(devices, *volume.Device)
		}
	}
	for _, device := range devices {
		for _, prefix := range []string{"/dev/sd", "/dev/vd", "/dev/nvme"} {
			if strings.HasPrefix(device, prefix) {
				return fmt.Errorf("the config names %s, which may be another disk after a reboot; use its link in /dev/disk/by-id or by-path", device)
			}
		}
	}
	return nil
}
