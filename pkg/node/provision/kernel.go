//go:build !client

package provision

import (
	"github.com/corebox-os/corebox/pkg/disk/kargs"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/slots"
)

// stageArguments is Node.StageArguments for the running node.
func stageArguments() (staged bool, err error) {
	a, err := slots.ApplyArguments(false)
	return a.Status == bootdisk.Staged, err
}

// rebootForArguments reboots a node that was just provisioned if its config has new kernel
// arguments, so that no service starts without them. The next boot is still the first one for
// units, but it does not provision again, and so it cannot reboot again.
func (b *boot) rebootForArguments() (rebooting bool) {
	if b.StageArguments == nil || !b.exists(kargs.Dir) {
		return false
	}
	staged, err := b.StageArguments()
	if err == nil && staged {
		b.logf("rebooting to use the kernel arguments of the config")
		err = b.shutDown("reboot.target")
	}
	if err != nil {
		b.logf("warning: the kernel arguments of the config are not in effect: %v", err)
		return false
	}
	return staged
}
