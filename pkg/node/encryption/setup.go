package encryption

import (
	"fmt"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/luks"
	"github.com/corebox-os/corebox/pkg/disk/sealed"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
)

// plainLink is init's symlink to the partition of a plain STATE.
const plainLink = "/run/corebox/state-device"

// Host has the steps that provisioning takes on the running node.
type Host struct{}

// Request GIVES UP the plain STATE, and has the next boot make an encrypted one. If that cannot
// work, it changes nothing.
func (Host) Request(discard bool) error {
	if _, err := currentPolicy(); err != nil {
		return err
	}
	return withPartition(plainLink, func(d *disk.Disk) error {
		if least := int64(luks.DataOffset + ext4.Size); d.Size < least {
			return fmt.Errorf("it has %d MiB, and needs %d", d.Size>>20, least>>20)
		}
		return handover.Request(d, discard)
	})
}

// Use keeps later boots from making the new volume again.
func (Host) Use() error { return withVolume((*sealed.Volume).Use) }

// SetRecoveryKey replaces the generated recovery key.
func (Host) SetRecoveryKey(key []byte) error {
	policy, err := currentPolicy()
	if err != nil {
		return err
	}
	return withVolume(func(v *sealed.Volume) error { return v.SetRecoveryKey(policy, key) })
}

// Destroy overwrites every key of STATE, which may be locked. An open volume works until the reboot.
func (Host) Destroy() error {
	return withPartition(handover.PartitionLink, func(d *disk.Disk) error { return sealed.Destroy(d) })
}
