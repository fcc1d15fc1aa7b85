package boot

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/disk/owndisk"
)

// ownLinksRule makes the names in /dev/disk lead to the boot disk, also if another node's disk has
// partitions and file systems with the same labels.
const ownLinksRule = `SUBSYSTEM=="block", KERNELS=="%s", OPTIONS+="link_priority=10"` + "\n"

// adoptDisk gives the boot disk IDs of its own, and tells the running system which disk it is.
func (b *boot) adoptDisk(loader gpt.GUID) {
	if b.slot.doubt != nil {
		b.leave(esp.OriginFile, b.slot.doubt.Error()+"\n")
		return
	}
	home, hasLoader := b.slot.table.Find(loader)
	if owndisk.Shared(b.slot.table) {
		if err := b.renewIDs(); err != nil {
			b.say(problem, "cannot give %s IDs of its own: %v", b.slot.path, err)
		}
	}
	if state, _ := b.slot.table.FindType(gpt.Var); state.Attributes&live.Installed != 0 {
		b.leaseByMAC()
	}
	b.leave("/run/udev/rules.d/61-boot-disk.rules", fmt.Sprintf(ownLinksRule, filepath.Base(b.slot.path)))
	for _, p := range b.slot.table.Partitions {
		if hasLoader && p.Number == home.Number {
			b.leave(esp.OriginFile, fmt.Sprintln(p.ID, disk.Partition(b.slot.path, p.Number)))
		}
	}
}

// renewIDs leaves in b.slot the table that is on the disk, also after an error.
func (b *boot) renewIDs() error {
	dev, err := disk.Open(b.slot.path, os.O_RDWR)
	if err != nil {
		return err
	}
	defer func() { _ = dev.Close() }() // every write is synced
	renewErr := owndisk.Renew(dev, b.slot.table, os.DirFS(esp.Vars))
	table, err := dev.Table()
	if err == nil {
		b.slot.table = table
	}
	return errors.Join(renewErr, err)
}

// renewStateUUID gives the mounted file system of a clone an ID of its own.
func (b *boot) renewStateUUID() {
	const setUUID = 0x4008662c // EXT4_IOC_SETFSUUID
	request := struct {
		length, flags uint32
		uuid          gpt.GUID
	}{length: 16, uuid: gpt.RandomGUID()}
	dir, err := os.Open(varDir)
	if err == nil {
		defer func() { _ = dir.Close() }()
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, dir.Fd(), setUUID, uintptr(unsafe.Pointer(&request))); errno != 0 {
			err = errno
		}
	}
	if err != nil {
		b.say(problem, "cannot change the UUID of STATE: %v", err)
	}
}

// leaseByMAC makes networkd derive its DHCP client IDs from the cards' addresses, and not from the
// machine ID, which a live node makes at each boot. /etc/systemd/networkd.conf overrides it.
func (b *boot) leaseByMAC() {
	b.leave("/run/systemd/networkd.conf", "[DHCPv4]\nDUIDType=link-layer\n\n[DHCPv6]\nDUIDType=link-layer\n")
}
