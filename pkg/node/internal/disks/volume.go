//go:build !client

package disks

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/mkfs"
)

// A volume is an entry of storage.filesystems.
type volume struct {
	types.Filesystem       // with Device resolved, unless that appears later
	size             int64 // 0 until the device appears
	create           bool
}

func (w *Work) surveyVolume(f types.Filesystem) error {
	if name, later := w.appearsLater(f.Device); later {
		w.volumes = append(w.volumes, volume{Filesystem: f})
		return w.claimOnce(name)
	}
	e, err := w.claim(f.Device)
	if err != nil {
		return err
	}
	f.Device = e.device
	v := volume{Filesystem: f, size: e.size}
	if err := v.decide(e); err != nil {
		return err
	}
	w.volumes = append(w.volumes, v)
	return nil
}

// appearsLater reports whether a device is an array or an encrypted volume of the config, which
// can be read only once Apply has started it. It returns the same name for all links to it.
func (w *Work) appearsLater(device string) (string, bool) {
	for _, v := range w.encrypted {
		if links := mappedNames(v.Name); slices.Contains(links, device) {
			return links[0], true
		}
	}
	return device, slices.ContainsFunc(w.arrays, func(a array) bool { return arrayDir+a.Name == device })
}

// decide sets whether the volume is formatted.
func (v *volume) decide(e extent) error {
	var held contents
	var err error
	if !value(v.WipeFilesystem) {
		held, err = e.examine()
		if err != nil {
			return err
		}
	}
	v.create, err = needsFormat(held, v.Filesystem)
	if err != nil {
		return err
	}
	least := map[string]int64{"xfs": 300 << 20}[*v.Format]
	switch {
	case v.create && !canCreate(*v.Format):
		return fmt.Errorf("holds no %s, and that cannot be created; use ext4 or xfs", *v.Format)
	case v.create && e.size < least:
		return fmt.Errorf("%s needs at least %d MiB", *v.Format, least>>20)
	case !v.create && held.size > e.size:
		return fmt.Errorf("holds %s of %d MiB, which does not fit into %d; make the partition larger, or set wipe_filesystem to erase it",
			held.Type, (held.size+1<<20-1)>>20, e.size>>20)
	}
	return nil
}

// needsFormat keeps a filesystem that matches, and refuses to erase one that does not.
func needsFormat(held contents, f types.Filesystem) (bool, error) {
	sameLabel := cmp.Or(value(f.Label), held.Label) == held.Label
	sameUUID := strings.EqualFold(cmp.Or(value(f.UUID), held.UUID), held.UUID)
	switch {
	case value(f.WipeFilesystem), held.unfinished, held.blank():
		return true, nil
	case held.Type == *f.Format && sameLabel && sameUUID:
		return false, nil
	case held.Type == "":
		return false, fmt.Errorf("holds %s; set wipe_filesystem to erase it", held.kind())
	}
	return false, fmt.Errorf("holds %s with label %q and UUID %q; set wipe_filesystem to erase it", held.Type, held.Label, held.UUID)
}

// wipe erases the signatures at both ends of a device.
func wipe(device string) error {
	return with(device, os.O_RDWR, func(d *disk.Disk) error {
		if err := layout.Wipe(d, d.Size); err != nil {
			return err
		}
		return d.Sync()
	})
}

func (w *Work) format(ctx context.Context, v volume) error {
	id := mkfs.Options{Label: value(v.Label), UUID: guidOr(v.UUID, gpt.RandomGUID())}
	fitsTemplate := len(v.Options) == 0 && v.size >= ext4.Size
	switch {
	case *v.Format == "swap":
		return with(v.Device, os.O_RDWR, func(d *disk.Disk) error { return mkfs.Swap(d.File, d.Size, id) })
	case *v.Format == "ext4" && fitsTemplate:
		return mkfs.Ext4(v.Device, id)
	}
	if err := wipe(v.Device); err != nil {
		return err
	}
	if *v.Format == "none" {
		return nil
	}
	tool, args := mkfsCommand(v.Filesystem)
	return w.host.Tool(ctx, tool, args...)
}

func mkfsCommand(f types.Filesystem) (tool string, args []string) {
	uuid := guidOr(f.UUID, gpt.GUID{}).String()
	var setUUID []string
	if *f.Format == "xfs" {
		tool, args, setUUID = "mkfs.xfs", []string{"-q", "-f"}, []string{"-m", "uuid=" + uuid}
	} else {
		tool, args, setUUID = "mke2fs", []string{"-q", "-F", "-t", "ext4"}, []string{"-U", uuid}
	}
	for _, option := range f.Options {
		args = append(args, string(option))
	}
	if value(f.UUID) != "" {
		args = append(args, setUUID...)
	}
	if value(f.Label) != "" {
		args = append(args, "-L", *f.Label)
	}
	return tool, append(args, f.Device)
}
