package installer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/disk/blkid"
	"github.com/corebox-os/corebox/pkg/disk/block"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
)

// A use is what a disk is good for in an unattended installation.
type use int

const (
	unusable   use = iota // never written to
	unreadable            // may hold anything
	occupied              // holds data
	blank                 // holds nothing
	unfinished            // holds an installation that was interrupted
	unbooted              // holds an installation without STATE
	installed             // holds an installation that has booted
	wanted                // holds the installation with the rule's ID
)

func (u use) holdsCorebox() bool { return u == unbooted || u == installed || u == wanted }

func (u use) holdsData() bool { return u == occupied || u == installed }

// A Disk is one of this host's, with what it holds. A disk on USB counts as removable.
type Disk struct {
	block.Device
	use   use
	holds string
	half  *mirror.Half // nil unless it is a disk of a mirror
}

// String gives all that a rule can ask about.
func (d Disk) String() string {
	text := d.Name + " (" + size.Human(uint64(d.Size))
	if d.Model != "" {
		text += fmt.Sprintf(", model %q", d.Model)
	}
	if d.Serial != "" {
		text += fmt.Sprintf(", serial %q", d.Serial)
	}
	if d.Removable {
		text += ", removable"
	}
	return text + "): " + d.holds
}

// Survey reads this host's disks.
func (r Rule) Survey() ([]Disk, error) {
	devices, err := block.Host().Devices()
	if err != nil {
		return nil, fmt.Errorf("cannot list the disks: %w", err)
	}
	var disks []Disk
	for _, device := range devices {
		place, err := filepath.EvalSymlinks(filepath.Join("/sys/class/block", device.Name, "device"))
		isHardware := err == nil
		if device.Kind != "disk" || device.Size == 0 || !isHardware {
			continue
		}
		device.Removable = device.Removable || strings.Contains(place, "/usb")
		d := Disk{Device: device}
		d.use, d.holds, err = r.examineDevice(device)
		if err != nil {
			d.use, d.holds = unreadable, err.Error()
		}
		if d.use.holdsCorebox() {
			d.half = halfOn(d.Path)
		}
		disks = append(disks, d)
	}
	return disks, nil
}

func (r Rule) examineDevice(device block.Device) (use, string, error) {
	if device.ReadOnly {
		return unusable, "read-only", nil
	}
	f, err := openDisk(device.Path, os.O_RDONLY)
	if err != nil {
		return unreadable, "", err
	}
	defer func() { _ = f.Close() }()
	if hasConfigPartition(device) {
		return unusable, "a config drive", nil
	}
	return r.examine(f, f.Size, f.Sector)
}

func isConfigDrive(c blkid.Content) bool {
	return slices.Contains([]string{"cidata", "config-2"}, strings.ToLower(c.Label))
}

func hasConfigPartition(device block.Device) bool {
	all, _ := block.Host().Devices() // Survey has just listed them
	return slices.ContainsFunc(all, func(d block.Device) bool {
		if !slices.Contains(d.Parents, device.Name) {
			return false
		}
		content, err := d.Content()
		return err == nil && isConfigDrive(content)
	})
}

// examine says what a disk holds. Data of an unknown kind is data too.
func (r Rule) examine(device io.ReaderAt, bytes int64, sector int) (use, string, error) {
	if _, err := live.ReadISO(device); err == nil {
		return unusable, "a live ISO", nil
	}
	content, err := blkid.Probe(io.NewSectionReader(device, 0, bytes))
	ambiguous := errors.Is(err, blkid.ErrAmbiguous)
	switch {
	case err != nil && !ambiguous:
		return unreadable, "", err
	case isConfigDrive(content):
		return unusable, "a config drive", nil
	case bytes < layout.MinDisk:
		return unusable, "too small", nil
	case ambiguous:
		return occupied, "several filesystem signatures", nil
	case content.Type != "":
		return occupied, content.Type, nil
	}
	ends := make([]byte, 2*gpt.Align)
	for i, at := range []int64{0, bytes - gpt.Align} {
		if _, err := device.ReadAt(ends[i*gpt.Align:][:gpt.Align], at); err != nil {
			return unreadable, "", err
		}
	}
	if [mbrSize]byte(ends) == unfinishedMark() {
		return unfinished, "an unfinished installation", nil
	}
	if isErased(ends) {
		return blank, "blank", nil
	}
	if content.Table == "" {
		return occupied, "unrecognised data", nil
	}
	table, err := gpt.Read(device, bytes, sector)
	if err != nil || !isCorebox(table) {
		return occupied, "a partition table (" + content.Table + ")", nil
	}
	return r.examineInstallation(device, table), "corebox", nil
}

// isErased holds for zeros, and for the ones that some flash memory returns instead.
func isErased(data []byte) bool {
	return bytes.Count(data, []byte{0}) == len(data) || bytes.Count(data, []byte{0xff}) == len(data)
}

func isCorebox(table *gpt.Table) bool {
	_, hasESP := table.FindType(gpt.ESP)
	state, hasState := table.FindType(gpt.Var)
	hasSlot := slices.ContainsFunc(table.Partitions, func(p gpt.Partition) bool { return p.Type.IsRoot() && p.Name == "ROOT-A" })
	return hasESP && hasSlot && hasState && state.Name == "STATE"
}

// examineInstallation takes one that cannot be read for one that has booted.
func (r Rule) examineInstallation(device io.ReaderAt, table *gpt.Table) use {
	if r.Reinstall == "" {
		return installed
	}
	boot, _ := table.FindType(gpt.ESP) // isCorebox has found both
	state, _ := table.FindType(gpt.Var)
	files, err := fat.Open(readOnly{io.NewSectionReader(device, boot.Start, boot.Size)}, boot.Size)
	if err != nil {
		return installed
	}
	if _, err := files.Stat(r.IDFile()); err == nil {
		return wanted
	}
	// A reset empties STATE, and keeps the partitions that a config has added.
	if slices.ContainsFunc(table.Partitions, isDataPartition) {
		return installed
	}
	empty, err := ext4.Empty(io.NewSectionReader(device, state.Start, state.Size), state.Size)
	if err == nil && empty {
		return unbooted
	}
	return installed
}

func isDataPartition(p gpt.Partition) bool {
	inSlot := p.Type.IsRoot() || p.Type.IsVerity()
	return !inSlot && p.Type != gpt.ESP && p.Type != gpt.Var
}

type readOnly struct{ io.ReaderAt }

func (readOnly) WriteAt([]byte, int64) (int, error) { return 0, fs.ErrPermission }
func (readOnly) Sync() error                        { return nil }
