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
	"path/filepath"
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/boot/firstboot"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/internal/disks"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/source"
)

const (
	cloneFile  = "/var/" + firstboot.CloneMark
	hostKeyDir = "/var/lib/corebox/ssh"
	memberFile = "/var/lib/corebox/cluster/state.json"
)

// MakeTemplate powers the node off. Its next boot, and that of each copy of its disk, is the first
// one of a new node with the same data.
func (n *Node) MakeTemplate() error {
	if err := n.checkClonable(); err != nil {
		return fmt.Errorf("cannot make a template: %w", err)
	}
	if err := n.locked(n.settleLogins); err != nil {
		return err
	}
	if err := n.requestIdentity(false); err != nil {
		return err
	}
	return n.shutDown("poweroff.target")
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

// requestIdentity makes the next boot renew the machine ID, the host keys and the disk's IDs. Unless
// it is for a copy, that boot also starts over with the config that it is given.
func (n *Node) requestIdentity(isCopy bool) error {
	if err := n.markCopy(isCopy); err != nil {
		return err
	}
	if n.grow != nil { // a node in a directory has no disk
		if err := (disks.Host{State: n.path("/var")}).ShareIDs(); err != nil {
			return err
		}
	}
	keptHostKeys, _ := filepath.Glob(n.path(replacedDir + "/*" + hostKeyDir)) // the pattern is valid
	for _, dir := range keptHostKeys {
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
	}
	return n.state().RequestIdentity()
}

func (n *Node) markCopy(isCopy bool) error {
	if isCopy {
		return atomicfile.Write(n.path(copyFile), nil, 0o600)
	}
	for _, name := range []string{manualCleanFile, copyFile} {
		if !n.exists(name) {
			continue
		}
		if err := os.Remove(n.path(name)); err != nil {
			return err
		}
		if err := atomicfile.SyncDir(filepath.Dir(n.path(name))); err != nil {
			return err
		}
	}
	return nil
}

func (n *Node) shutDown(target string) error {
	return n.Run("systemctl", "--no-block", "--job-mode=replace-irreversibly", "start", target)
}

// completeCopy is all the first boot of a copy, which has taken the platform's changes before it
// rebooted. Units see no first boot, because they would set up again what is in use.
func (b *boot) completeCopy(ctx context.Context) error {
	b.tellPlatform(ctx, nil)
	b.growState()
	if err := os.RemoveAll(b.path(cloneFile)); err != nil {
		return err
	}
	if err := b.state().Complete(); err != nil {
		return err
	}
	return os.Remove(b.path(copyFile))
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
		isReplaced := slices.ContainsFunc(c.Systemd.Units, func(u types.Unit) bool { return u.Name == path.Base(file) })
		return isMountUnit(file) && !isReplaced
	})
}

// keepsDisks reports whether this is a clone whose original has set up disks. Doing that again
// could wipe them.
func (n *Node) keepsDisks() bool {
	if !n.exists(cloneFile) {
		return false
	}
	state, _, err := n.applied()
	return err != nil || state.hasDisks()
}

func (a applied) hasDisks() bool {
	none, _ := json.Marshal(types.Storage{}) // always marshals
	return a.Storage != "" && a.Storage != string(none)
}
