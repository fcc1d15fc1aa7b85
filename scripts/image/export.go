package main

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	_ "embed"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/scripts/image/root"
)

// virtualSize is how large the disks of virtual machines say they are; STATE grows to it.
// They take the room of what is written.
const virtualSize = 16 << 30

//go:embed corebox.ovf
var ovf string

// export makes a disk image for virtual machines from corebox.raw, unless there is one
// already. The IDs that qemu-img draws by chance are replaced by some that come from the
// hash of the root.
func (b *builder) export(format string) error {
	if format == "ova" && b.arch != arch.AMD64 {
		return fmt.Errorf("cannot make an OVA for %s: the appliance describes an x86-64 VM", b.arch)
	}
	target := filepath.Join(b.out, "corebox."+format)
	if !newer(b.made(), target) {
		return nil
	}
	seed, err := os.ReadFile(filepath.Join(b.out, "slot/roothash"))
	if err != nil {
		return err
	}
	switch format {
	case "qcow2":
		err = b.writeQcow2(target)
	case "vdi":
		if err = b.convertTo(virtualSize, target, "vdi"); err == nil {
			err = patchVDI(target, seed)
		}
	case "ova":
		err = b.appliance(target, seed)
	case "vhd":
		err = b.writeVHD(target, cloudSize, seed)
	case "vhdx":
		err = b.writeVHDX(target, virtualSize, seed)
	case "gce.tar.gz":
		err = b.writeGoogle(target, cloudSize)
	default:
		return fmt.Errorf("unknown image format %q: use raw, qcow2, vdi, ova, vhd, vhdx, gce.tar.gz, iso or netboot", format)
	}
	if err != nil {
		return fmt.Errorf("cannot make %s: %w", target, err)
	}
	b.say("%s", target)
	return nil
}

// convertTo runs qemu-img over a grown view of corebox.raw.
func (b *builder) convertTo(size int64, target, format string, options ...string) error {
	view := target + ".view"
	defer os.Remove(view)
	create := []string{"create", "-q", "-f", "qcow2", "-F", "raw", "-b", filepath.Join(b.out, "corebox.raw"), view, fmt.Sprint(size)}
	convert := append([]string{"convert", "-m", "1", "-f", "qcow2", "-O", format}, append(options, view, target)...)
	for _, args := range [][]string{create, convert} {
		if out, err := exec.Command("qemu-img", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("qemu-img %s: %w\n%s", strings.Join(args, " "), err, out)
		}
	}
	return nil
}

// patchVDI sets the IDs of the image and of its last change, which stand in the header in
// Microsoft's order of bytes.
func patchVDI(name string, seed []byte) error {
	return edit(name, func(f *os.File) error {
		for at, purpose := range map[int64]string{0x188: "vdi", 0x198: "vdi change"} {
			id := layout.ID(seed, purpose)
			if _, err := f.WriteAt(swapped(id), at); err != nil {
				return err
			}
		}
		return nil
	})
}

func swapped(id gpt.GUID) []byte {
	b := binary.LittleEndian.AppendUint32(nil, binary.BigEndian.Uint32(id[:]))
	b = binary.LittleEndian.AppendUint16(b, binary.BigEndian.Uint16(id[4:]))
	b = binary.LittleEndian.AppendUint16(b, binary.BigEndian.Uint16(id[6:]))
	return append(b, id[8:]...)
}

// setContentID replaces the random CID in a VMDK's descriptor, which qemu-img writes without leading zeros.
func setContentID(vmdk, seed []byte) {
	const descriptorAt, descriptorSize = 512, 20 * 512
	descriptor, id := vmdk[descriptorAt:][:descriptorSize], layout.ID(seed, "vmdk")
	copy(descriptor, regexp.MustCompile(`(?m)^CID=.*$`).ReplaceAllLiteral(descriptor, fmt.Appendf(nil, "CID=%x", id[:4])))
}

// appliance packs a VMDK and the description of a machine for VirtualBox and VMware.
func (b *builder) appliance(target string, seed []byte) error {
	disk := filepath.Join(b.out, "corebox.vmdk")
	defer os.Remove(disk)
	if err := b.convertTo(virtualSize, disk, "vmdk", "-o", "subformat=streamOptimized"); err != nil {
		return err
	}
	data, err := os.ReadFile(disk)
	if err != nil {
		return err
	}
	setContentID(data, seed)
	machine := strings.NewReplacer("@VERSION@", b.version, "@FILESIZE@", fmt.Sprint(len(data)), "@CAPACITY@", fmt.Sprint(virtualSize),
		"@DISK@", layout.ID(seed, "vmdk").String(), "@MACHINE@", layout.ID(seed, "machine").String()).Replace(ovf)
	manifest := fmt.Sprintf("SHA256(corebox.ovf)= %x\nSHA256(corebox.vmdk)= %x\n", sha256.Sum256([]byte(machine)), sha256.Sum256(data))
	f, err := os.Create(target)
	if err != nil {
		return err
	}
	defer f.Close()
	archive := tar.NewWriter(f)
	for _, member := range []struct {
		name string
		data []byte
	}{{"corebox.ovf", []byte(machine)}, {"corebox.mf", []byte(manifest)}, {"corebox.vmdk", data}} {
		head := &tar.Header{Name: member.name, Mode: 0o644, Size: int64(len(member.data)), ModTime: root.Epoch, Format: tar.FormatUSTAR}
		if err := archive.WriteHeader(head); err != nil {
			return err
		}
		if _, err := io.Copy(archive, bytes.NewReader(member.data)); err != nil {
			return err
		}
	}
	if err := archive.Close(); err != nil {
		return err
	}
	return f.Close()
}
