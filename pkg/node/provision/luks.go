//go:build !client

package provision

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	systemdunit "github.com/coreos/go-systemd/v22/unit"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/node/internal/disks"
)

const (
	volumesFile = stateDir + "/luks.json" // corebox-luks.service has a condition on it
	keysDir     = stateDir + "/luks"
	// lockedFile says why encrypted volumes are not open. Every user may read it.
	lockedFile = "/run/corebox/luks-locked"
)

// UnlockVolumes opens the encrypted volumes that the first boot set up.
func (n *Node) UnlockVolumes(ctx context.Context) (err error) {
	defer func() { n.noteLocked(err) }()
	var volumes []disks.Encrypted
	if err := jsonfile.Read(n.path(volumesFile), &volumes); err != nil {
		return fmt.Errorf("cannot read %s: %w", volumesFile, err)
	}
	if n.undoLog().Touches(volumesFile) { // the first boot starts again, and needs the disks unused
		for _, v := range volumes {
			n.stopWaitingFor(v)
		}
		return nil
	}
	n.settle()
	waiting, cancel := context.WithTimeout(ctx, diskWait)
	defer cancel()
	var failures []error // one volume's failure does not stop the others
	for _, v := range volumes {
		if v.IsOpen() {
			continue
		}
		var present []string
		poll(waiting, diskWait, func() bool {
			present = v.Present()
			return len(present) > 0
		})
		if err := n.disks().Unlock(v, present); err != nil {
			failures = append(failures, fmt.Errorf("cannot open the encrypted volume %s: %w", v.Name, err))
			n.stopWaitingFor(v)
		}
	}
	return errors.Join(failures...)
}

// stopWaitingFor cancels the jobs that need a volume, which would hold up sshd for minutes.
func (n *Node) stopWaitingFor(v disks.Encrypted) {
	command := []string{"systemctl", "--no-block", "stop", "--"}
	for _, link := range v.Links() {
		command = append(command, systemdunit.UnitNamePathEscape(link)+".device")
	}
	n.warn(n.Run(command...))
}

// noteLocked leaves a reason for LockedVolumes, or removes it.
func (n *Node) noteLocked(reason error) {
	if reason == nil {
		n.warn(os.RemoveAll(n.path(lockedFile)))
		return
	}
	n.warn(n.writeFile(lockedFile, reason.Error()+"\n"))
}

// LockedVolumes returns, for each encrypted volume that this boot could not open, the reason.
// It needs no privileges.
func (n *Node) LockedVolumes() []string {
	text, _ := os.ReadFile(n.path(lockedFile)) // absent if all are open
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
}
