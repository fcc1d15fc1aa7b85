//go:build !client

package provision

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/atomicfile"
	"github.com/corebox-os/corebox/pkg/internal/disk/mirror"
	"github.com/corebox-os/corebox/pkg/internal/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/firstboot"
	"github.com/corebox-os/corebox/pkg/node/internal/disks"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/source"
)

const (
	// instanceFile has source.Data.Instance. corebox-instance.service has a condition on it.
	instanceFile = stateDir + "/instance-id"
	cloneFile    = "/var/" + firstboot.CloneMark
	memberFile   = "/var/lib/corebox/cluster/state.json"
)

// MakeTemplate powers the node off. Its next boot, and that of each copy of its disk, is the first
// one of a new node with the same data.
func (n *Node) MakeTemplate() error {
	if err := n.checkClonable(); err != nil {
		return fmt.Errorf("cannot make a template: %w", err)
	}
	return n.renewAfter("poweroff.target")
}

func (n *Node) checkClonable() error {
	switch {
	case n.exists(stateLost), !n.exists(stateDevice):
		return errors.New("STATE is not mounted")
	case n.exists(handover.PartitionLink):
		return errors.New("STATE is encrypted, and all copies would have the same key")
	case n.exists(mirror.Dir):
		return errors.New("the boot disk is mirrored, and all copies would be halves of one array")
	case n.exists(memberFile):
		return errors.New("this node is a member of a cluster; run 'sudo nodectl leave' first")
	case n.undoLog().Open():
		return errOnTrial
	}
	return nil
}

func (n *Node) renewAfter(target string) error {
	if n.grow != nil { // a node in a directory has no disk
		if err := (disks.Host{State: n.path("/var")}).ShareIDs(); err != nil {
			return err
		}
	}
	if err := n.state().RequestIdentity(); err != nil {
		return err
	}
	return n.Run("systemctl", "--no-block", "--job-mode=replace-irreversibly", "start", target)
}

// CheckInstance reboots into a new identity if the config drive or the cloud names another
// instance than the one that was provisioned.
func (n *Node) CheckInstance(ctx context.Context) error {
	earlier, err := os.ReadFile(n.path(instanceFile))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, bootLimit)
	defer cancel()
	n.settle()
	current, cloned, err := n.Host.CurrentInstance(ctx, string(earlier))
	switch {
	case err != nil:
		n.logf("warning: cannot read the instance ID: %v", err) // the node works without its source
		return nil
	case current == string(earlier):
		return nil
	case !cloned:
		return atomicfile.Write(n.path(instanceFile), []byte(current), 0o600)
	}
	err = n.checkClonable()
	if n.exists(cloneFile) { // its source could not be read early in this boot, and a reboot would not help
		err = errors.New("its first boot as a clone has failed")
	}
	if err != nil {
		n.logf("warning: the instance ID has changed, but the node keeps its identity and its config: %v", err)
		return nil
	}
	n.logf("the instance ID has changed from %q to %q: rebooting as a new node with the same data", earlier, current)
	return n.renewAfter("reboot.target")
}

// recordInstance comes before anything that may fail, or a clone would reboot for ever.
func (n *Node) recordInstance(data source.Data) error {
	if data.Instance() == "" || !n.exists(stateDevice) || n.exists(stateLost) {
		return os.RemoveAll(n.path(instanceFile))
	}
	return atomicfile.Write(n.path(instanceFile), []byte(data.Instance()), 0o600)
}

// lostPlatformChanges restores a clone's host name and keys, if undoing the original's config has reverted them.
func (n *Node) lostPlatformChanges(c *config.Config, data source.Data) []change.Change {
	if !n.exists(cloneFile) {
		return nil
	}
	return slices.DeleteFunc(n.platformChanges(data), func(made change.Change) bool {
		return slices.ContainsFunc(c.Storage.Files, func(f types.File) bool { return strings.HasSuffix(made.Path, f.Path) }) // /home is /var/home
	})
}

// leaveMounts makes the original's mount units a clone's own files, if its config says nothing of disks.
// They would otherwise go with the original's config, and the data behind them with them.
func (n *Node) leaveMounts(c *config.Config, original plan.Record) {
	if !n.keepsDisks() || usesDisks(c) {
		return
	}
	maps.DeleteFunc(original.Original, func(file string, _ change.Entry) bool {
		isMount := path.Ext(file) == ".mount" || path.Ext(file) == ".swap"
		isReplaced := slices.ContainsFunc(c.Systemd.Units, func(u types.Unit) bool { return u.Name == path.Base(file) })
		return strings.HasPrefix(file, "/etc/systemd/system/") && isMount && !isReplaced
	})
}

// keepsDisks reports whether this is a clone whose original has set up disks. Doing that again
// could wipe them.
func (n *Node) keepsDisks() bool {
	if !n.exists(cloneFile) {
		return false
	}
	state, _, err := n.applied()
	none, _ := json.Marshal(types.Storage{}) // always marshals
	hasDisks := state.Storage != "" && state.Storage != string(none)
	return err != nil || hasDisks
}
