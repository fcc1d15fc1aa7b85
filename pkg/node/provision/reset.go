//go:build !client

package provision

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/encryption"
	"github.com/corebox-os/corebox/pkg/node/internal/disks"
)

// Reset reboots into a first boot, which erases STATE. Call CheckReset first. A forced one goes on if STATE is
// too full or damaged for the note of removed SSH keys.
func (n *Node) Reset(isForced bool) error {
	if err := mirror.Node(n.Root).Status().CheckReachesAll(); err != nil {
		return fmt.Errorf("cannot reset: %w", err)
	}
	n.WarnOfDetachedDisk()
	if n.exists(handover.PartitionLink) {
		return n.resetEncrypted()
	}
	if n.exists(stateLost) {
		return fmt.Errorf("cannot reset: STATE is not mounted; see %s", stateLost)
	}
	if err := n.leaveKeyNote(); err != nil {
		if !isForced {
			return fmt.Errorf("cannot reset without --force, because SSH keys that were removed here may come back: %w", err)
		}
		n.logf("warning: SSH keys that were removed here may come back: %v", err)
	}
	if err := n.state().RequestReset(); err != nil {
		return err
	}
	return n.shutDown("reboot.target")
}

// resetEncrypted destroys the keys, which leaves an empty partition for the next boot.
func (n *Node) resetEncrypted() error {
	if err := n.encrypter.Destroy(); err != nil {
		return fmt.Errorf("cannot destroy the keys of STATE: %w", err)
	}
	return n.shutDown("reboot.target")
}

// CheckReset returns the harm that a reset would do besides erasing STATE, one sentence each. On an encrypted node it
// first gives the installer's seed the present administrators.
func (n *Node) CheckReset(ctx context.Context) (harms []string, err error) {
	if n.exists(stateLost) {
		return n.checkLockedReset(ctx)
	}
	storage, err := n.appliedStorage()
	if err != nil {
		return nil, err
	}
	harms = lostDisks(storage)
	if !n.exists(handover.PartitionLink) {
		return harms, nil
	}
	returning, err := n.keysThatReturn(ctx)
	return append(harms, describeReturning(returning)...), err
}

func describeReturning(keys []string) []string {
	const harm = "an SSH key that was removed here comes back, unless you remove it from the config source too: "
	return lists.Map(keys, func(line string) string { return harm + line })
}

// checkLockedReset cannot read STATE. It takes the disks from the config source, and any key that the header lacks for a removed one.
func (n *Node) checkLockedReset(ctx context.Context) (harms []string, err error) {
	if !n.exists(handover.PartitionLink) { // Reset refuses
		return nil, nil
	}
	data, err := n.Host.Find(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot read the config source: %w", err)
	}
	c := loadOffline(config.WithVendorData(data.Config, data.Vendor))
	harms = lostDisks(c.Storage)
	present := n.headerKeys()
	if len(present) == 0 { // the reset is then the way back in
		return harms, nil
	}
	isRemoved := func(key string) bool {
		return !slices.ContainsFunc(present, func(line string) bool { return keyOf(line) == key })
	}
	returning, err := n.offeredKeys(ctx, isRemoved)
	if err == nil && len(returning) > 0 {
		access := encryption.Access{Keys: strings.Join(present, "\n"), Network: encryption.PublicNetwork(os.DirFS(n.path(n.headerFile("/etc/systemd/network"))))}
		if err := n.renewSeed(access, c); err != nil {
			return harms, err
		}
		returning, err = n.offeredKeys(ctx, isRemoved)
	}
	return append(harms, describeReturning(returning)...), err
}

// lostDisks names what a second first boot loses of the disks that the first has set up.
func lostDisks(s types.Storage) (harms []string) {
	isSet := func(flag *bool) bool { return flag != nil && *flag }
	for _, d := range s.Disks {
		if isSet(d.WipeTable) {
			harms = append(harms, "the config's wipe_table erases "+d.Device+" again")
		}
	}
	for _, v := range s.Luks {
		switch {
		case isSet(v.WipeVolume):
			harms = append(harms, "the config's wipe_volume erases the encrypted volume "+v.Name+" again")
		case !disks.HasKeyFile(v):
			harms = append(harms, fmt.Sprintf("the encrypted volume %s is lost with its key, unless you have a copy of %s/%[1]s", v.Name, keysDir))
		}
	}
	for _, f := range s.Filesystems {
		isSwap := f.Format != nil && *f.Format == "swap"
		if isSet(f.WipeFilesystem) && !isSwap {
			harms = append(harms, "the config's wipe_filesystem erases "+f.Device+" again")
		}
	}
	return harms
}

// keysThatReturn is for an encrypted STATE, on which no note outlasts a reset.
func (n *Node) keysThatReturn(ctx context.Context) ([]string, error) {
	note, err := n.makeKeyNote()
	if err != nil || len(note.Removed) == 0 {
		return nil, err
	}
	access, err := n.encrypter.ReadAccess()
	if err != nil {
		return nil, err
	}
	if strings.TrimSpace(access.Keys) != "" {
		if err := n.renewSeed(access, n.appliedConfig()); err != nil {
			return nil, err
		}
	}
	return n.offeredKeys(ctx, func(key string) bool { return slices.Contains(note.Removed, key) })
}

// renewSeed gives the installer's seed, if there is one, the present administrators.
func (n *Node) renewSeed(access encryption.Access, c *config.Config) error {
	if err := n.replaceSeed(seedFor(access, c.Encryption != nil && c.Encryption.Discard)); err != nil {
		return fmt.Errorf("cannot update the config on the ESP: %w", err)
	}
	return nil
}

// offeredKeys returns some of the lines that the config source gives to administrators. isWanted takes a result of keyOf.
func (n *Node) offeredKeys(ctx context.Context, isWanted func(key string) bool) ([]string, error) {
	offered, err := n.Host.AdminKeys(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot read the config source: %w", err)
	}
	return slices.DeleteFunc(offered, func(line string) bool { return !isWanted(keyOf(line)) }), nil
}
